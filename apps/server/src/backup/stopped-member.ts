import { presentMembers, readStoredMember } from '@caskade/cluster'
import type { EncryptionOptions } from '@caskade/engine'
import { countPartitionsHeld } from './local-replica-backup.js'

/** What a copy of the records of a stopped member lacks, as parts of a sentence. */
export interface MemberGaps {
  readonly missingKeys: readonly string[]
  readonly caveats: readonly string[]
}

/** `directory`: `cluster` in its data directory. */
export async function examineMember(directory: string, encryption?: EncryptionOptions): Promise<MemberGaps> {
  // Its records may be sound where its state is damaged.
  const stored = await readStoredMember(directory, encryption).catch(() => undefined)
  if (stored === undefined) return { missingKeys: ['it cannot tell which partitions it has'], caveats: [] }
  const { topology, member } = stored
  const [missingKeys, caveats]: [string[], string[]] = [[], []]
  const heldCount = countPartitionsHeld(topology, member)
  if (heldCount < topology.partitions)
    missingKeys.push(`it has only ${heldCount} of the ${topology.partitions} partitions`)
  for (const { prefix, multiMaster } of topology.prefixes ?? [])
    if (multiMaster === '') caveats.push(`the settings of the bucket ${prefix} are left out`)
    else missingKeys.push(`the multi-master bucket ${prefix} is left out`)
  if (presentMembers(topology).size > 1) caveats.push('the other members may have later writes')
  return { missingKeys, caveats }
}
