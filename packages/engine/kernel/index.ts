// Entry point of the WebAssembly kernel, which runs the per-record loops of flushes, compactions, ingests and log
// replay. `npm run build` compiles this AssemblyScript to src/kernel/kernel-code.ts, and src/kernel/kernel.ts declares
// the TypeScript types of these exports. See docs/internals/engine/kernel.md.
export { addBatchRecords } from './batch-records'
export { isWellFormed } from './block-reader'
export { crc32 } from './checksum'
export { buildFilter } from './filter'
export { checkFrames } from './frames'
export { allocate, reset } from './memory'
export { addRun, beginMerge, merge, setBlocks, setTable } from './merge'
export { addSegmentRecords } from './segment-records'
export { beginSort, sortGroups, tiedGroups } from './sort'
export { beginOutput, endOutput, setCut, setDictionary } from './table-writer'
export { decompress } from './value-decoder'
export { addDeletedRange, beginVersions } from './versions'
