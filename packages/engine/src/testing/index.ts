/*
 * Entry point of `@caskade/engine/testing`, for the tests and benchmarks of other packages in this repository. It
 * exports the engine on a storage that simulates power losses, and internals that are benchmarked in isolation. Not
 * published.
 */
export { Keydir } from '../bitcask/keydir/keydir.js'
export { takeBrokenInvariants } from './broken-invariants.js'
export { callsPerTurnMax } from './calls-per-turn.js'
export { canMount } from './can-mount.js'
export { holdWarmup } from './held-warmup.js'
export { openInlineBitcask } from './inline-bitcask.js'
export { openInlineRecordLog } from './inline-record-log.js'
export { openInline, storeDirectory } from './inline-store.js'
export { Lender, lendingLog } from './lender.js'
export { memoryDirectory } from './memory-directory.js'
export { canEvict, diskCost, evictFiles } from './page-cache.js'
export { type PowerCutOptions, PowerCutStorage } from './power-cut-storage.js'
export { beyondCi, ciCases, rounds } from './rounds.js'
export { SeededRandom } from './seeded-random.js'
export { simulatedCompactions, simulatedRewrites } from './simulated-rewrites.js'
export { SimulatedRuntime } from './simulated-runtime.js'
export { SlowDisk } from './slow-disk.js'
export { tableDataEnd } from './table-data-end.js'
