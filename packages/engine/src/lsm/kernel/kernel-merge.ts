import { compareBytes } from '../../bytes/bytes.js'
import type { Kernel } from '../../kernel/kernel.js'
import type { Compaction } from '../compaction/compaction-run.js'
import type { TableOutput } from '../compaction/table-output.js'
import type { TableContents } from '../table/table-cursor.js'
import { KernelOutput } from './kernel-output.js'
import { TableRun } from './table-run.js'

/**
 * Number of records to merge per kernel call. The merge must return regularly, because V8 switches to optimised
 * WebAssembly code only on a function's next call.
 */
const recordsPerCall = 4096

/** Merges a compaction's inputs into `output` in the WebAssembly kernel. */
export function mergeInKernel(kernel: Kernel, compaction: Compaction, output: TableOutput): void {
  const { job, rangeTombstones, droppableSequenceMax } = compaction
  const { code } = kernel
  const host = new KernelOutput(kernel, output, job.tables, {
    snapshots: job.snapshots,
    rangeTombstones,
    now: job.now,
    droppableSequenceMax,
  })
  const runs = sortedRuns(compaction.tables)
  code.beginMerge(runs.length, ...kernel.copyIn(job.from), ...kernel.copyIn(job.to))
  for (const [run, tables] of runs.entries()) {
    host.inputs.push(new TableRun(kernel, compaction, tables, (dictionary) => host.dictionaryId(dictionary)))
    code.addRun(run)
  }
  while (code.merge(recordsPerCall)) compaction.throwIfAborted()
  code.endOutput()
}

/**
 * Chains non-overlapping tables into as few sorted runs as possible, so that an entire level needs only the memory and
 * key comparisons of one table.
 */
function sortedRuns(tables: readonly TableContents[]): TableContents[][] {
  const smallest = ({ sections }: TableContents): Uint8Array => sections.properties.smallestKey
  const runs: TableContents[][] = []
  for (const table of tables.toSorted((a, b) => compareBytes(smallest(a), smallest(b)))) {
    const run = runs.find((each) => compareBytes(each.at(-1)!.sections.properties.largestKey, smallest(table)) < 0)
    if (run === undefined) runs.push([table])
    else run.push(table)
  }
  return runs
}
