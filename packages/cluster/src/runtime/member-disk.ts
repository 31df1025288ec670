import { rename, rm } from 'node:fs/promises'
import type { MemberNumber } from '../port/identity.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Topology } from '../port/topology.js'
import type { StoreLoss } from '../strong/journal/store-loss.js'
import type { StrongDiskDeps, StrongDiskOptions } from './open-strong-disk.js'

/**
 * Returns how a restarted member may recover from corruption that it finds at startup. `topology` is its stored
 * topology.
 */
export function memberDiskDeps(
  journalDirectory: string,
  topology: Topology,
  self: MemberNumber,
): Pick<StrongDiskDeps, 'wasMember' | 'hasOtherCopies' | 'setLogAside'> {
  const isSoleReplica = topology.rows.flat().some(({ owners }) => owners.length === 1 && owners[0] === self)
  const aside = `${journalDirectory}.damaged`
  return {
    wasMember: true,
    hasOtherCopies: !isSoleReplica,
    async setLogAside() {
      await rm(aside, { recursive: true, force: true })
      await rename(journalDirectory, aside)
    },
  }
}

const lossMessages: Record<StoreLoss, string> = {
  tail: 'the store has lost its newest writes: they are applied again from the journal',
  records:
    'the store was repaired, or has lost synced writes: its records are compared with the other replicas, if there are any',
}

/** Returns callbacks that log the damage found by `openStrongDisk` as node events. */
export function damageEvents(
  event: NodeSink['event'],
): Pick<StrongDiskOptions, 'onDamage' | 'onStoreLoss' | 'onDiscardFailed'> {
  return {
    onDamage: ({ message }) => event('journal-damaged', { message }),
    onStoreLoss: (loss) => event(loss === 'tail' ? 'store-behind' : 'store-damaged', { message: lossMessages[loss] }),
    onDiscardFailed: (error) => event('damage-not-removed', { message: String(error) }),
  }
}
