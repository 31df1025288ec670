/** The first byte of every message. All numbers are assigned here, and none is reused within a version of frames. */
export const messageType = {
  get: 1,
  replicate: 2,
  forward: 3,
  ping: 4,
  reply: 5,
  promise: 49,
  accepted: 51,
  pull: 75,
  pulled: 76,
  repairReport: 77,
  // 32-47 membership, 48-63 coordination, 80-95 rebalance, 96-111 strong partitions, 112-119 health, 120-121 relay.
  // Each of these has its own list in its *-format.ts.
} as const

/** The first type of each module that registers its own messages. */
export const messageTypeBase = {
  membership: 32,
  coordination: 48,
  rebalance: 80,
  strong: 96,
  health: 112,
  relay: 120,
} as const

const durableTypes: ReadonlySet<number> = new Set([
  messageType.promise,
  messageType.accepted,
  messageType.pulled,
  messageType.repairReport,
])

/** Messages of these types tell what their sender has stored. They leave only when all its writes so far are durable. */
export const waitsForSync = (type: number): boolean => durableTypes.has(type)
