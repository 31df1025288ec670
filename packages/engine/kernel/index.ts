// The kernel: AssemblyScript, which `npm run build` compiles to src/kernel/kernel-code.ts. See docs/engine/kernel.md.
// src/kernel/kernel.ts has the types of these functions.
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
