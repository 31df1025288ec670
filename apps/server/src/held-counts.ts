import type { HeldCounts } from '@caskade/engine/internal'
import type { Router } from './routing/router.js'

/**
 * The counts of `StrongPartitions.held` that background work keeps above zero for seconds after the last request. The
 * tests of strong partitions check them in simulated time.
 */
const background = new Set([
  ...['outcomes', 'openBlocks', 'ringEntries', 'backlogBytes', 'inFlightBytes', 'repairs'],
  ...['outgoingSnapshots', 'incomingSnapshots', 'chunkSlots', 'storePassReaders'],
])

/** The leases, locks and budgets that each running node holds for requests, for `leakCheck`. */
export const heldByNode = new WeakMap<object, HeldCounts>()

export function heldByRequests({ localMember, strong, env }: Router): ReturnType<HeldCounts> {
  const held = Object.entries(localMember?.node.strong?.held ?? {}).filter(([name]) => !background.has(name))
  return {
    ...Object.fromEntries(held),
    clearLeases: strong?.clientClears.running ?? 0,
    subtaskLeases: env.cluster?.jobs.runningSubtasks ?? 0,
  }
}
