/**
 * The type byte with which every message begins. All numbers and ranges are assigned here, and none is reused within a
 * frame format version.
 */
export const messageType = {
  get: 1,
  replicate: 2,
  forward: 3,
  ping: 4,
  reply: 5,
  readBlock: 6,
  writeBlock: 7,
  blockReply: 8,
  promise: 49,
  accepted: 51,
  pull: 75,
  pulled: 76,
  repairReport: 77,
  generation: 78,
  // Reserved ranges: 32-47 membership, 48-63 coordination, 80-95 rebalance, 96-111 strong partitions, 112-119 health,
  // 120-121 relay, 122-125 changes. Each module lists its types in its own *-format.ts.
} as const

/** The first message type number of the range that is reserved for each module. */
export const messageTypeBase = {
  membership: 32,
  coordination: 48,
  rebalance: 80,
  strong: 96,
  health: 112,
  relay: 120,
  changes: 122,
} as const

const durableTypes: ReadonlySet<number> = new Set([
  messageType.promise,
  messageType.accepted,
  messageType.pulled,
  messageType.repairReport,
  messageType.generation,
])

/**
 * Whether a message of this type is held back until all of the sender's earlier writes are durable. That applies to the
 * types that report the sender's stored state.
 */
export const waitsForSync = (type: number): boolean => durableTypes.has(type)
