import { Buffer } from 'node:buffer'
import { hkdfSync } from 'node:crypto'
import { decodeRecords } from './backup-record-format.js'
import { piecesBetween } from './chain-policy.js'
import { ChangeRunReader } from './change-run-reader.js'
import { ChangeRuns } from './change-runs.js'
import type { PieceChanges } from './change-sort.js'
import type { RecoveryPoint } from './coverage-policy.js'
import type { JobPool } from './job-pool.js'
import { readAhead } from './read-ahead.js'
import type { MergeWindow } from './record-merge.js'
import type { BasePart, BaseSummary, DatabaseSettings, Repository } from './repository.js'

export interface RestoreProgress {
  /** Objects that are read, of all that are needed. */
  readonly done: number
  readonly total: number
  readonly records: number
  /** As `done / total`, but it also counts the bytes of changes that are merged with the base. */
  readonly fraction?: number
}

/** How far the records of a moment are read. A slice is the key range of a part, or the keys after all parts. */
export interface RestorePosition {
  /** So many slices are complete. */
  readonly slices: number
  /** In base64: so is the next one up to this key. */
  readonly after?: string | undefined
}

export interface RecoveryPointOptions {
  readonly repository: Repository
  readonly recoveryPoint: RecoveryPoint
  readonly summary: BaseSummary
  readonly pool: JobPool
  /** For the sorted changes. The caller removes it. */
  readonly directory: string
  /** The key of the files there is derived from it. */
  readonly secret: string | Uint8Array | undefined
  /** Siblings with these prefixes are left out. */
  readonly omittedBuckets: readonly Uint8Array[]
  readonly signal: AbortSignal | undefined
  readonly onProgress: ((progress: RestoreProgress) => void) | undefined
}

interface RecoveryPointWindow {
  readonly window: MergeWindow
  /** These two hold when the window is written. */
  readonly position: RestorePosition
  readonly progress: Omit<RestoreProgress, 'records'>
}

const jobBytes = 8 << 20
const fanIn = 32
const noKey = new Uint8Array()
/** For `omittedBuckets`. */
export const allBuckets: readonly Uint8Array[] = [noKey]

/** The last that a runner has noted up to the moment. `undefined`: none since its base began. */
export async function settingsAt(
  repository: Repository,
  { base, chain, time }: RecoveryPoint,
): Promise<DatabaseSettings | undefined> {
  for (const { name, to, isTruncated } of piecesBetween(chain, base.from, time).toReversed()) {
    if (to > time || isTruncated) continue
    const first = decodeRecords((await repository.read(name)).subarray(1)).next().value
    if (first?.kind === 'settings') return JSON.parse(Buffer.from(first.value).toString())
  }
  return undefined
}

/** Sorts the changes since the base. `pieces`: how many have them. */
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

/** The records of a moment from `start` on, as consecutive key ranges. Each has a part of the base and the changes to it. */
export async function* recoveryPointWindows(
  options: RecoveryPointOptions,
  start: RestorePosition,
): AsyncGenerator<RecoveryPointWindow, undefined> {
  const { repository, summary, pool, omittedBuckets, signal } = options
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
        // The siblings of a part go with its last window.
        window: {
          layers: [{ lists: [records] }, ...layers],
          after,
          last,
          omittedBuckets: isSliceDone ? omittedBuckets : allBuckets,
        },
        position: { slices: done, after: isSliceDone ? undefined : Buffer.from(last!).toString('base64') },
        progress: { done: pieces + done, total, fraction: (pieces + merged * slices.length) / total },
      }
    }
}
