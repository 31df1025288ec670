import { presentMembers, readStoredMember } from '@caskade/cluster'
import type { EncryptionOptions } from '@caskade/engine'
import { partitionsHeld } from '../routing/strong/local-replicas.js'

/** Describes what a copy of a stopped member's records is missing, as clauses for a message to the user. */
export interface MemberGaps {
  readonly missingKeys: readonly string[]
  readonly caveats: readonly string[]
}

/**
 * Determines what a copy of a stopped member's records would be missing. `directory` is the `cluster` subdirectory of
 * the member's data directory.
 */
export async function examineMember(directory: string, encryption?: EncryptionOptions): Promise<MemberGaps> {
  // The member's records may be intact even if its cluster state is corrupt.
  const stored = await readStoredMember(directory, encryption).catch(() => undefined)
  if (stored === undefined) return { missingKeys: ['it cannot tell which partitions it has'], caveats: [] }
  const { topology, member } = stored
  const [missingKeys, caveats]: [string[], string[]] = [[], []]
  const heldCount = partitionsHeld(topology, member).length
  if (heldCount < topology.partitions)
    missingKeys.push(`it has only ${heldCount} of the ${topology.partitions} partitions`)
  for (const { prefix, multiMaster } of topology.prefixes ?? [])
    if (multiMaster === '') caveats.push(`the settings of the bucket ${prefix || '(default)'} are left out`)
    else missingKeys.push(`the multi-master bucket ${prefix || '(default)'} is left out`)
  if (presentMembers(topology).size > 1) caveats.push('the other members may have later writes')
  return { missingKeys, caveats }
}
