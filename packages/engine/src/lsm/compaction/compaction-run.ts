import { hashKey } from '../../bytes/key-hash.js'
import { CaskadeError, CorruptionError } from '../../errors/errors.js'
import { invariant } from '../../errors/invariant.js'
import type { Storage } from '../../io/storage.js'
import { kindDelete, kindPut, type RecordFields } from '../../log/record.js'
import type { CompactJob, WrittenTable } from '../lsm-jobs.js'
import { MergeCursor } from '../merge/merge-cursor.js'
import { digestMismatchMessage, openTable } from '../open-table.js'
import { RangeTombstones } from '../range/range-tombstones.js'
import { BlockCache } from '../table/block-cache.js'
import { type DamageGuard, type TableContents, TableCursor } from '../table/table-cursor.js'
import type { TableReader } from '../table/table-reader.js'
import { checkOutputs } from './compaction-invariants.js'
import { shareDictionaries } from './input-dictionaries.js'
import { LastKey } from './last-key.js'
import { isAtOrAfter, TableOutput } from './table-output.js'
import { VisibleVersions } from './visible-versions.js'

/** The state of a running compaction job, with its input tables open. */
export interface Compaction {
  readonly job: CompactJob
  readonly tables: readonly TableContents[]
  /** The merged range tombstones of the input tables. */
  readonly rangeTombstones: RangeTombstones
  readonly maySkipDamaged: DamageGuard
  /** Tombstones and expired records with a sequence up to this value are dropped. */
  readonly droppableSequenceMax: number
  readonly throwIfAborted: () => void
}

/**
 * Runs a compaction job: merges the inputs into new tables, keeping the newest record of each key and any older
 * versions visible to snapshots.
 *
 * A bottommost compaction drops point tombstones, range tombstones and expired records, unless an older snapshot is
 * open. Any other compaction turns an expired record into a tombstone, so that older versions below it stay hidden.
 */
export function runCompaction(
  storage: Storage,
  job: CompactJob,
  stopping?: Int32Array,
  write: (compaction: Compaction, output: TableOutput) => void = writeMerged,
): WrittenTable[] {
  invariant(
    job.snapshots.every((sequence, i) => i === 0 || job.snapshots[i - 1]! <= sequence),
    'the snapshots of a compaction must be in ascending order',
  )
  const readers: TableReader[] = []
  let output: TableOutput | undefined
  try {
    const cache = new BlockCache(1 << 20)
    for (const { path, number, sequenceShift, digest } of job.inputs) {
      const reader = openTable(storage, path, number, cache, sequenceShift)
      readers.push(reader)
      if (digest !== undefined && reader.summary.digest !== digest)
        throw new CorruptionError(path, 0, digestMismatchMessage)
    }
    const rangeTombstones = RangeTombstones.merged(
      readers.map((reader) => reader.rangeTombstones),
      job.snapshots,
    )
    const allRangeTombstones = RangeTombstones.merged(
      [rangeTombstones, new RangeTombstones(job.overlappingRangeTombstones)],
      job.snapshots,
    )
    const { tables, dictionaries } = shareDictionaries(readers.map((reader) => reader.contents))
    const droppableSequenceMax = job.isBottommost ? (job.snapshots[0] ?? Infinity) : 0
    output = new TableOutput(
      storage,
      job.outputs,
      job.tableBytes,
      job.tables,
      rangeTombstones.withoutUpTo(droppableSequenceMax).within(job.from, job.to),
      {
        dictionaries: job.rebuildsDictionaries === true ? [] : dictionaries,
        buildsIndexes: job.buildsIndexes,
        splitKeys: job.splitKeys,
      },
    )
    const maySkipDamaged: DamageGuard = (block) => allRangeTombstones.coversBlock(block, job.snapshots)
    const throwIfAborted = (): void => {
      if (isSet(job.aborted) || isSet(stopping)) throw new CaskadeError('CASKADE_ABORTED', 'the compaction was aborted')
    }
    write({ job, tables, rangeTombstones, maySkipDamaged, droppableSequenceMax, throwIfAborted }, output)
    const written = output.finish()
    const summaries = readers.map(({ summary }) => summary)
    checkOutputs(summaries, written, job, () => {
      for (const reader of readers) reader.verify()
    })
    return written
  } catch (error) {
    output?.abandon()
    throw error
  } finally {
    for (const reader of readers) reader.close()
  }
}

/** Merges the inputs in JavaScript. This is the fallback for the WebAssembly version, `mergeInKernel`. */
function writeMerged(
  { job, tables, rangeTombstones, maySkipDamaged, droppableSequenceMax, throwIfAborted }: Compaction,
  output: TableOutput,
): void {
  const merge = new MergeCursor(
    tables.map((table) => new TableCursor(table, 'once', maySkipDamaged)),
    'forward',
  )
  const versions = new VisibleVersions(rangeTombstones, job.snapshots)
  const lastKey = new LastKey()
  for (merge.start(job.from); merge.current !== undefined; merge.next()) {
    const record = merge.current
    if (job.to !== undefined && isAtOrAfter(record, job.to)) break
    throwIfAborted()
    if (versions.isHidden(record)) continue
    const expired = record.kind === kindPut && record.expiresAt !== 0 && record.expiresAt <= job.now
    if (record.sequence <= droppableSequenceMax && (expired || record.kind === kindDelete)) continue
    if (lastKey.advanceTo(record)) output.splitIfFull(record)
    const hash = hashKey(record.keyBytes, record.keyStart, record.keyEnd)
    if (expired) output.add(tombstoneOf(record), hash)
    else output.addFrom(record, hash)
  }
}

const isSet = (flag: Int32Array | undefined) => flag !== undefined && Atomics.load(flag, 0) !== 0

function tombstoneOf({ keyBytes, keyStart, keyEnd, sequence }: RecordFields): RecordFields {
  return {
    keyBytes,
    keyStart,
    keyEnd,
    valueBytes: keyBytes,
    valueStart: 0,
    valueEnd: 0,
    sequence,
    kind: kindDelete,
    expiresAt: 0,
    tag: 0,
    stamp: 0,
  }
}
