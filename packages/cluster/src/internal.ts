// What the server needs of the cluster. This entry promises nothing: any release may change it.

export { firstIndex } from './port/first-index.js'
export { evictionProtocol, handBackProtocol, largeCommandProtocol, redisCommandsProtocol } from './port/protocol.js'
export type { LargeJob, LargeNews, LargeRun, LargeRunner, Supply, Wants } from './strong/commands/large-run.js'
export { runLarge, storedKeys } from './strong/commands/large-store.js'
export { defaultWriteSizes } from './strong/commands/large-writes.js'
export { handOver, sharedVersionOf } from './strong/journal/command-view.js'
