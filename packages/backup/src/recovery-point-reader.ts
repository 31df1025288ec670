import { Buffer } from 'node:buffer'
import { hkdfSync } from 'node:crypto'
import { decodeRecords } from './backup-record-format.js'
import { isMultiMasterKey, noSiblings, type SiblingFilter, withBucketOfKey } from './bucket-layout.js'
import { type Chain, piecesBetween } from './chain-policy.js'
import { ChangeRunReader } from './change-run-reader.js'
import { ChangeRuns } from './change-runs.js'
import type { PieceChanges } from './change-sort.js'
import type { RecoveryPoint } from './coverage-policy.js'
import type { JobPool } from './job-pool.js'
import { readAhead } from './read-ahead.js'
import type { MergeWindow } from './record-merge.js'
import {
  type BasePart,
  type BaseSummary,
  type DatabaseSettings,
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
 * and a last one for all keys after those.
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
  readonly siblingFilter: SiblingFilter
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
async function firstSettings(
  repository: Repository,
  pieces: Chain['pieces'],
): Promise<{ settings: DatabaseSettings; to: number } | undefined> {
  for (const { name, to, isTruncated } of pieces) {
    if (isTruncated) continue
    const first = decodeRecords((await repository.read(name)).subarray(1)).next().value
    if (first?.kind === 'settings') return { settings: JSON.parse(Buffer.from(first.value).toString()), to }
  }
  return undefined
}

/**
 * Returns the last database settings stored up to the recovery point, or else those of the base backup.
 *
 * Only strong keys have changes. So if a multi-master key was written after these settings, its bucket had changed by
 * then, and the next stored settings tell how.
 */
export async function settingsAt(
  repository: Repository,
  { base, chain, time }: RecoveryPoint,
  summary: DatabaseSettings,
): Promise<DatabaseSettings> {
  const ended = piecesBetween(chain, base.from, time).filter(({ to }) => to <= time)
  const { settings = summary, to: from = base.from } = (await firstSettings(repository, ended.reverse())) ?? {}
  if (multiMasterPrefixes(settings).length === 0) return settings
  let { buckets } = settings
  let next: DatabaseSettings | undefined
  for (const { name, to } of piecesBetween(chain, from, time))
    for (const { kind, key, time: writtenAt } of decodeRecords((await repository.read(name)).subarray(1))) {
      if (kind !== 'put' || writtenAt <= from || writtenAt > Math.min(time, to) || !isMultiMasterKey(buckets, key))
        continue
      next ??= (await firstSettings(repository, piecesBetween(chain, time, chain.to)))?.settings ?? settings
      if (!isMultiMasterKey(next.buckets, key)) buckets = withBucketOfKey(buckets, next.buckets, key)
    }
  return { ...settings, buckets }
}

/**
 * Sorts the changes since the base backup into sorted run files. Also returns the number of incremental backup objects
 * that hold these changes.
 */
async function sortedChanges(options: RecoveryPointOptions): Promise<{ runs: ChangeRuns; pieces: number }> {
  const { repository, recoveryPoint, summary, pool, directory, secret = 'none', signal, onProgress } = options
  const { base, chain, time } = recoveryPoint
  const salt = `${repository.databaseId}/${base.name}/${time}`
  const key = new Uint8Array(hkdfSync('sha256', secret, salt, 'caskade change run', 32))
  const runs = new ChangeRuns({ directory, key, pool, jobBytes, fanIn, signal })
  const pieces = piecesBetween(chain, base.from, time)
  async function* changesAfter(start: number): AsyncGenerator<PieceChanges, undefined> {
    const left = pieces.filter(({ to }) => Math.min(time, to) > start)
    let [from, done] = [start, pieces.length - left.length]
    for await (const piece of readAhead(left, pool.size + 3, ({ name }) => repository.readInJob(pool, name))) {
      const to = Math.min(time, pieces[done++]!.to)
      yield { records: piece.subarray(1), from, to }
      from = to
      onProgress?.({ done, total: pieces.length + summary.parts.length + 1, records: 0 })
    }
  }
  await runs.add(changesAfter(await runs.resume(base.from)))
  return { runs, pieces: pieces.length }
}

/**
 * Yields the records of a recovery point as merge inputs (`MergeWindow`) for consecutive key ranges, beginning at
 * `start`. Each holds one data object of the base backup, and the later changes in that key range.
 */
export async function* recoveryPointWindows(
  options: RecoveryPointOptions,
  start: RestorePosition,
): AsyncGenerator<RecoveryPointWindow, undefined> {
  const { repository, summary, pool, siblingFilter, signal } = options
  const slices = [...summary.parts, undefined]
  if (start.slices >= slices.length) return
  const { runs, pieces } = await sortedChanges(options)
  await using changes = new ChangeRunReader()
  await runs.openReader(changes, Buffer.from(start.after ?? slices[start.slices - 1]?.lastKey ?? '', 'base64'))
  const total = pieces + slices.length
  let done = start.slices
  const read = async (part: BasePart | undefined) => ({
    records: part ? await repository.readInJob(pool, part.name, part.sha256) : noKey,
    limit: part && Buffer.from(part.lastKey, 'base64'),
  })
  for await (const { records, limit } of readAhead(slices.slice(done), 2 + (pool.size >> 1), read))
    for (let isSliceDone = false; !isSliceDone; ) {
      signal?.throwIfAborted()
      const { layers, after, last } = await changes.take(jobBytes, limit)
      isSliceDone = last === limit
      if (isSliceDone) done++
      const merged = (done * jobBytes + changes.bytesRead) / (slices.length * jobBytes + changes.bytes)
      yield {
        // A data object of the base backup may be merged in several batches, each for a part of its key range. Its
        // multi-master values are not filtered by key range, so include them only in the last batch, or they would be
        // written repeatedly.
        window: {
          layers: [{ lists: [records] }, ...layers],
          after,
          last,
          siblingFilter: isSliceDone ? siblingFilter : noSiblings,
        },
        position: { slices: done, after: isSliceDone ? undefined : Buffer.from(last!).toString('base64') },
        progress: { done: pieces + done, total, fraction: (pieces + merged * slices.length) / total },
      }
    }
}
