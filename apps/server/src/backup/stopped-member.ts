import { presentMembers, readStoredMember } from '@caskade/cluster/internal'
import { type EncryptionOptions, openStore } from '@caskade/engine'
import { BucketTable, isMultiMaster } from '../keyspace/bucket-table.js'
import { rangeUnder } from '../keyspace/keys.js'
import { partitionsHeld } from '../routing/strong/local-replicas.js'
import { settingsOfBuckets } from './raw-listing.js'

/** Describes what a copy of a stopped member's records is missing, as clauses for a message to the user. */
export interface MemberGaps {
  readonly missingKeys: readonly string[]
  readonly caveats: readonly string[]
  /** The settings that a copy can keep without any multi-master records. */
  readonly strongBuckets: readonly object[]
  /** Set during a move. Deletes from a copy of the strong store the records that belong to a multi-master bucket. */
  readonly sweep?: ((copy: string) => Promise<void>) | undefined
}

/**
 * Determines what a copy of a stopped member's records would be missing. `directory` is the `cluster` subdirectory of
 * the member's data directory.
 */
export async function examineMember(directory: string, encryption?: EncryptionOptions): Promise<MemberGaps> {
  // The member's records may be intact even if its cluster state is corrupt.
  const stored = await readStoredMember(directory, encryption).catch(() => undefined)
  if (stored === undefined)
    return { missingKeys: ['it cannot tell which partitions it has'], caveats: [], strongBuckets: [] }
  const { topology, member } = stored
  const [missingKeys, caveats]: [string[], string[]] = [[], []]
  const heldCount = partitionsHeld(topology, member).length
  if (heldCount < topology.partitions)
    missingKeys.push(`it has only ${heldCount} of the ${topology.partitions} partitions`)
  for (const { prefix, multiMaster } of topology.prefixes ?? [])
    if (multiMaster !== '') missingKeys.push(`the multi-master bucket ${prefix || '(default)'} is left out`)
  if (presentMembers(topology).size > 1) caveats.push('the other members may have later writes')
  const table = new BucketTable(topology)
  const strongBuckets = settingsOfBuckets(table).filter(({ kind }) => kind === 'strong')
  return { missingKeys, caveats, strongBuckets, sweep: table.move && ((copy) => sweep(copy, table, encryption)) }
}

async function sweep(directory: string, table: BucketTable, encryption: EncryptionOptions | undefined): Promise<void> {
  await using store = await openStore(directory, { encryption })
  for (const { gte, lt, bucket } of table.spansIn(rangeUnder(Buffer.from(table.move!.prefix))))
    if (isMultiMaster(bucket))
      for await (const { key } of store.scan({ gte, ...(lt && { lt }) })) await store.delete(key)
  await store.flush()
}
