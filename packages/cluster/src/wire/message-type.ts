/** The first byte of every message. All numbers are assigned here, and none is reused within a version of frames. */
export const messageType = {
  get: 1,
  replicate: 2,
  forward: 3,
  ping: 4,
  reply: 5,
  // 32-47 membership, 48-63 coordination, 64-79 convergence, 80-95 rebalance, 96-111 strong partitions. Each of these has
  // its own list in its *-format.ts.
} as const

/** The first type of each module that registers its own messages. */
export const messageTypeBase = { membership: 32, coordination: 48, convergence: 64, rebalance: 80, strong: 96 } as const
