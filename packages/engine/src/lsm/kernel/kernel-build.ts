import { viewOf } from '../../bytes/bytes.js'
import type { Kernel } from '../../kernel/kernel.js'
import type { TableOutput } from '../compaction/table-output.js'
import { batchRecordBytes, sharedAlignment } from '../ingest/record-batch.js'
import type { BuildJob } from '../lsm-jobs.js'
import { noRangeTombstones } from '../range/range-tombstones.js'
import { largeValueBytesMin } from '../table/table-builder.js'
import { KernelOutput } from './kernel-output.js'

/**
 * An ingest batch is copied into WebAssembly memory in pieces. Each piece consists of the next unprocessed record and
 * up to this many bytes after it.
 */
const windowBytes = 64 << 10
/**
 * Upper bound on the size of a record whose value is below `largeValueBytesMin`. Larger values are not copied into
 * WebAssembly memory in full.
 */
const recordBytesMax = largeValueBytesMin + (128 << 10)

/**
 * Writes an ingest batch as a table, using the WebAssembly kernel. The batch is copied into WebAssembly memory piece by
 * piece.
 */
export function buildInKernel(kernel: Kernel, { records, tables }: BuildJob, output: TableOutput): void {
  const { code } = kernel
  const host = new KernelOutput(kernel, output, tables, {
    snapshots: [],
    rangeTombstones: noRangeTombstones,
    now: 0,
    droppableSequenceMax: -1,
  })
  const window = code.allocate(sharedAlignment + recordBytesMax + windowBytes)
  const view = viewOf(records)
  /**
   * The batch offset from which bytes were last copied into WebAssembly memory. That copy starts at address `window`.
   */
  let start = 0
  host.inputs.push({
    readBlocks: () => false,
    longValue: (at, size) => records.subarray(start + at - window, start + at - window + size),
    damaged: (_, reason) => new RangeError(reason),
  })
  for (let next = 0; next < records.length;) {
    start = next - (next % sharedAlignment)
    const end = Math.min(records.length, next + Math.min(batchRecordBytes(view, next), recordBytesMax) + windowBytes)
    kernel.bytes.set(records.subarray(start, end), window)
    next += code.addBatchRecords(window + next - start, end - next)
  }
  code.endOutput()
}
