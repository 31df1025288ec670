import { Buffer } from 'node:buffer'
import { hkdfSync } from 'node:crypto'
import {
  type BackupRecord,
  laterSettingsKey,
  type RecordCursor,
  settingsTextIn,
  splitRecords,
} from './backup-record-format.js'
import {
  isMultiMasterKey,
  noSiblings,
  type SiblingFilter,
  survivingSiblings,
  withBucketOfKey,
} from './bucket-layout.js'
import { type Chain, piecesBetween } from './chain-policy.js'
import { ChangeRunReader } from './change-run-reader.js'
import { ChangeRuns, type RunOptions } from './change-runs.js'
import type { PieceChanges } from './change-sort.js'
import type { RecoveryPoint } from './coverage-policy.js'
import type { JobPool } from './job-pool.js'
import { bucketsOfMovedKeys, changesWithin, movedKeyTest, withMovedChanges } from './moved-keys.js'
import { MultiMasterMerge } from './multi-master-merge.js'
import type { MultiMasterPoint } from './multi-master-policy.js'
import type { NamedSpan } from './object-name-format.js'
import { readAhead } from './read-ahead.js'
import type { MergeWindow } from './record-merge.js'
import {
  type BasePart,
  type BaseSummary,
  type DatabaseSettings,
  type Move,
  movesAfter,
  multiMasterPrefixes,
  type Repository,
} from './repository.js'

/** Progress of a restore or verification, as passed to `onProgress`. */
export interface RestoreProgress {
  /** Number of backup objects processed so far, out of `total`. */
  readonly done: number
  /** Total number of backup objects to process. */
  readonly total: number
  /** Number of records restored or verified so far. */
  readonly records: number
  /**
   * Estimated progress from 0 to 1. It is more accurate than `done / total`, because it also counts the bytes of
   * changes merged into the base backup. Absent before the merge begins.
   */
  readonly fraction?: number
}

/**
 * How far a restore has read. The key space is divided into slices: one key range per data object of the base backup,
 * and one for all keys after those. The changed multi-master keys and the moved keys, if any, are a last slice.
 */
export interface RestorePosition {
  /** Number of completely restored key ranges, one per data object of the base backup. */
  readonly slices: number
  /** If a key range is only partly restored, the key up to which it is complete, in base64. */
  readonly after?: string | undefined
}

export interface RecoveryPointOptions {
  readonly repository: Repository
  readonly recoveryPoint: RecoveryPoint
  readonly summary: BaseSummary
  readonly pool: JobPool
  /** Work directory for the sorted changes. The caller deletes it. */
  readonly directory: string
  /** Secret from which the restore derives the key that encrypts its temporary sort files. */
  readonly secret: string | Uint8Array | undefined
  readonly multiMaster: MultiMasterPoint
  /** The result of `settingsAt`. */
  readonly settings: DatabaseSettings
  /** Whether to read the keys of its multi-master buckets. */
  readonly hasMultiMaster: boolean
  readonly signal: AbortSignal | undefined
  readonly onProgress: ((progress: RestoreProgress) => void) | undefined
}

interface RecoveryPointWindow {
  readonly window: MergeWindow
  /**
   * The point from which an interrupted restore can resume. Save it, and report `progress`, once this batch of records
   * (`window`) has been written to the destination.
   */
  readonly position: RestorePosition
  readonly progress: Omit<RestoreProgress, 'records'>
}

const jobBytes = 8 << 20
const fanIn = 32
const noKey = new Uint8Array()

/** Returns the first database settings that one of the incremental backups stores, and that backup's end. */
export async function firstSettings(
  repository: Repository,
  pieces: Chain['pieces'],
): Promise<{ settings: DatabaseSettings; to: number } | undefined> {
  for (const { name, to, isTruncated } of pieces) {
    if (isTruncated) continue
    const text = settingsTextIn((await repository.read(name)).subarray(1))
    if (text !== undefined) return { settings: JSON.parse(text), to }
  }
  return undefined
}

/** Yields the changes of these pieces in (`from`, `to`]. */
async function* changesOf(
  repository: Repository,
  pieces: readonly NamedSpan[],
  from: number,
  to: number,
): AsyncGenerator<PieceChanges, undefined> {
  for (const piece of pieces.filter((each) => each.to > from)) {
    yield { records: (await repository.read(piece.name)).subarray(1), from, to: Math.min(to, piece.to) }
    from = piece.to
  }
}

async function* putsIn(pieces: AsyncIterable<PieceChanges>): AsyncGenerator<BackupRecord, undefined> {
  for await (const piece of pieces) yield* changesWithin(piece).filter(({ kind }) => kind === 'put')
}

/**
 * Returns the last database settings stored up to the recovery point, or else those of the base backup. Their `moves`
 * are those that may have run between the base's start and the recovery point.
 *
 * If a key was written after these settings as another kind than they give it, strong or multi-master, its bucket had
 * changed by then, and the next stored settings tell how.
 */
export async function settingsAt(
  repository: Repository,
  { base, chain, time }: RecoveryPoint,
  summary: DatabaseSettings,
  multiMaster: MultiMasterPoint,
): Promise<DatabaseSettings> {
  const pieces = piecesBetween(chain, base.from, time)
  const ended = pieces.filter(({ to }) => to <= time).reverse()
  const { settings = summary, to: from = base.from } = (await firstSettings(repository, ended)) ?? {}
  const laterText = settingsTextIn((await repository.read(pieces.at(-1)!.name)).subarray(1), laterSettingsKey)
  const later: DatabaseSettings = laterText === undefined ? settings : JSON.parse(laterText)
  const moves = movesAfter(later, base.from)
  const isMoved = movedKeyTest(moves)
  const multiMasterChanges = (after: number) => changesOf(repository, multiMaster.pieces, after, multiMaster.changesTo)
  const strongChanges = (after: number) => changesOf(repository, pieces, after, time)
  let { buckets } = settings
  let next: DatabaseSettings | undefined
  async function admit(changes: AsyncIterable<PieceChanges>, isMultiMaster: boolean): Promise<void> {
    for await (const { key } of putsIn(changes)) {
      if (isMultiMasterKey(buckets, key) === isMultiMaster || isMoved(key)) continue
      next ??= (await firstSettings(repository, piecesBetween(chain, time, chain.to)))?.settings ?? settings
      if (isMultiMasterKey(next.buckets, key) === isMultiMaster) buckets = withBucketOfKey(buckets, next.buckets, key)
    }
  }
  await admit(multiMasterChanges(from), true)
  if (multiMasterPrefixes({ ...settings, buckets }).length > 0) await admit(strongChanges(from), false)
  if (moves.length === 0) return { ...settings, buckets, moves }
  // Settings are read before the changes of their piece, so a move may have begun since that piece's start.
  const start = Math.max(base.from, ended.find(({ to }) => to === from)?.from ?? 0)
  const puts = putsIn(withMovedChanges(multiMasterChanges(start), strongChanges(start), moves))
  return { ...settings, buckets: await bucketsOfMovedKeys({ ...settings, buckets }, later, puts, time), moves }
}

/**
 * Yields the records of a recovery point as merge inputs (`MergeWindow`), slice by slice. The slice of a data object of
 * the base backup holds its records, and the later changes in its range of strong keys.
 */
export class RecoveryPointReader {
  readonly #options: RecoveryPointOptions
  readonly #runOptions: RunOptions
  /** The pieces with the changes of strong keys. */
  readonly #pieces: readonly NamedSpan[]
  readonly #siblingFilter: SiblingFilter
  readonly #moves: readonly Move[]
  /** Absent without moves. */
  readonly #isMoved: ((key: Uint8Array) => boolean) | undefined
  /** Absent if there are no moved keys, and no changes of multi-master keys to apply. */
  readonly #merge: MultiMasterMerge | undefined
  /** Number of pieces of both kinds. */
  readonly #pieceCount: number
  readonly #sliceCount: number
  #sortedPieces = 0

  constructor(options: RecoveryPointOptions) {
    const {
      repository,
      recoveryPoint,
      summary,
      multiMaster,
      settings,
      hasMultiMaster,
      pool,
      directory,
      secret = 'none',
      signal,
    } = options
    const { base, chain, time } = recoveryPoint
    const salt = `${repository.databaseId}/${base.name}/${time}`
    const key = new Uint8Array(hkdfSync('sha256', secret, salt, 'caskade change run', 32))
    this.#options = options
    this.#runOptions = { directory, key, pool, jobBytes, fanIn, signal }
    this.#pieces = piecesBetween(chain, base.from, time)
    this.#siblingFilter = hasMultiMaster ? survivingSiblings(summary.buckets, settings.buckets) : noSiblings
    this.#moves = settings.moves ?? []
    this.#isMoved = this.#moves.length > 0 ? movedKeyTest(this.#moves) : undefined
    const merges = this.#isMoved !== undefined || (hasMultiMaster && multiMaster.pieces.length > 0)
    this.#merge = merges ? new MultiMasterMerge(this.#runOptions, this.#isMoved) : undefined
    // With moves, the pieces of strong keys are read twice.
    this.#pieceCount = (this.#isMoved ? 2 : 1) * this.#pieces.length + (merges ? multiMaster.pieces.length : 0)
    this.#sliceCount = summary.parts.length + (this.#merge ? 2 : 1)
  }

  /** Yields the windows from `start` on. Call it only once. */
  async *windows(start: RestorePosition): AsyncGenerator<RecoveryPointWindow, undefined> {
    if (start.slices >= this.#sliceCount) return
    const { parts } = this.#options.summary
    await this.#sortMultiMaster(start)
    const isInParts = start.slices <= parts.length
    const bytes = isInParts ? yield* this.#partWindows(start) : 0
    if (this.#merge === undefined) return
    const { settings, hasMultiMaster } = this.#options
    const strongKeys = survivingSiblings(settings.buckets, settings.buckets)
    const filters = {
      siblingFilter: hasMultiMaster ? strongKeys : noSiblings,
      moved: this.#isMoved && { moves: this.#moves, strongKeys },
    }
    const after = Buffer.from((!isInParts && start.after) || '', 'base64')
    for await (const { window, fraction } of this.#merge.windows(after, filters)) {
      const slices = parts.length + (window.last === undefined ? 2 : 1)
      yield this.#windowAt(window, slices, bytes + fraction * this.#merge.bytes, bytes + this.#merge.bytes)
    }
  }

  /** Sorts the changes of multi-master keys, and sets aside their keys in the parts that were restored before `start`. */
  async #sortMultiMaster(start: RestorePosition): Promise<void> {
    const merge = this.#merge
    if (merge === undefined) return
    const { recoveryPoint, summary, multiMaster } = this.#options
    await merge.sort(recoveryPoint.base.from, (from) => {
      const changes = this.#changesIn(multiMaster.pieces, from, multiMaster.changesTo)
      if (this.#isMoved === undefined) return changes
      return withMovedChanges(changes, this.#changesIn(this.#pieces, from, recoveryPoint.time), this.#moves)
    })
    for await (const { records } of this.#read(summary.parts.slice(merge.partsDone, start.slices)))
      await merge.withoutChanged(merge.partsDone, records, this.#siblingFilter)
  }

  /** Yields the changes in (`from`, `end`] from those of the pieces that have any. */
  async *#changesIn(pieces: readonly NamedSpan[], from: number, end: number): AsyncGenerator<PieceChanges, undefined> {
    const { repository, pool, onProgress } = this.#options
    const left = pieces.filter(({ to }) => Math.min(end, to) > from)
    this.#sortedPieces += pieces.length - left.length
    const read = async ({ name, to }: NamedSpan) => ({ to, piece: await repository.readInJob(pool, name) })
    for await (const { to, piece } of readAhead(left, pool.size + 3, read)) {
      yield { records: piece.subarray(1), from, to: Math.min(end, to) }
      from = to
      onProgress?.({ done: ++this.#sortedPieces, total: this.#pieceCount + this.#sliceCount, records: 0 })
    }
  }

  async *#unmovedChangesAfter(from: number): AsyncGenerator<PieceChanges, undefined> {
    const isMoved = this.#isMoved
    const isKept = ({ kind, key }: RecordCursor): boolean => kind === 'deleteRange' || !isMoved!(key)
    for await (const piece of this.#changesIn(this.#pieces, from, this.#options.recoveryPoint.time))
      yield isMoved === undefined ? piece : { ...piece, records: splitRecords(piece.records, isKept)[0] }
  }

  #read(
    parts: readonly (BasePart | undefined)[],
  ): AsyncIterable<{ records: Uint8Array; limit?: Uint8Array | undefined }> {
    const { repository, pool } = this.#options
    return readAhead(parts, 2 + (pool.size >> 1), async (part) => ({
      records: part ? await repository.readInJob(pool, part.name, part.sha256) : noKey,
      limit: part && Buffer.from(part.lastKey, 'base64'),
    }))
  }

  /** Yields the slices of the parts and the one after them. Returns the size of the sorted changes of strong keys. */
  async *#partWindows(start: RestorePosition): AsyncGenerator<RecoveryPointWindow, number> {
    const { recoveryPoint, summary, signal } = this.#options
    const slices = [...summary.parts, undefined]
    const runs = new ChangeRuns(this.#runOptions)
    await runs.add(this.#unmovedChangesAfter(await runs.resume(recoveryPoint.base.from)))
    await using changes = new ChangeRunReader()
    await runs.openReader(changes, Buffer.from(start.after ?? slices[start.slices - 1]?.lastKey ?? '', 'base64'))
    let done = start.slices
    for await (const { records: part, limit } of this.#read(slices.slice(done))) {
      const records = (await this.#merge?.withoutChanged(done, part, this.#siblingFilter)) ?? part
      for (let isSliceDone = false; !isSliceDone;) {
        signal?.throwIfAborted()
        const { layers, after, last } = await changes.take(jobBytes, limit)
        isSliceDone = last === limit
        if (isSliceDone) done++
        // A data object of the base backup may be merged in several batches, each for a part of its key range. Its
        // multi-master values are not filtered by key range, so include them only in the last batch, or they would be
        // written repeatedly.
        const siblingFilter = isSliceDone ? this.#siblingFilter : noSiblings
        const window = { layers: [{ lists: [records] }, ...layers], after, last, siblingFilter }
        const bytes = changes.bytes + (this.#merge?.bytes ?? 0)
        yield this.#windowAt(window, done, changes.bytesRead, bytes, isSliceDone)
      }
    }
    return changes.bytes
  }

  /** Adds the position and the progress to a window, after which `slices` are done and `bytesRead` of changes are read. */
  #windowAt(
    window: MergeWindow,
    slices: number,
    bytesRead: number,
    bytes: number,
    isSliceDone: boolean = window.last === undefined,
  ): RecoveryPointWindow {
    const total = this.#pieceCount + this.#sliceCount
    const merged = (slices * jobBytes + bytesRead) / (this.#sliceCount * jobBytes + bytes)
    return {
      window,
      position: { slices, after: isSliceDone ? undefined : window.last!.toBase64() },
      progress: {
        done: this.#pieceCount + slices,
        total,
        fraction: (this.#pieceCount + merged * this.#sliceCount) / total,
      },
    }
  }
}
