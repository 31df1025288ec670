import { Buffer } from 'node:buffer'
import { hash, randomBytes } from 'node:crypto'
import { slotCount, slotOfKey, wallMsOf } from '@caskade/engine'
import { indexDefinitionsIn } from '@caskade/engine/internal'
import type { BackupEvent, BackupOptions, BackupTuning } from './backup-options.js'
import { type BucketProgress, compareToPrefix, scanWindows } from './base-listing.js'
import { hasEnclosingBucket, isSameBucket } from './bucket-layout.js'
import { endOfMs } from './coverage-policy.js'
import { codeOf } from './errors.js'
import { JobPool } from './job-pool.js'
import {
  type Base,
  baseName,
  noSettingsHash,
  partName,
  strongOnlyName,
  type TimelinePoint,
} from './object-name-format.js'
import { OrderedTasks } from './ordered-tasks.js'
import { Pace } from './pace.js'
import { bytesOfWindow, type MergeWindow } from './record-merge.js'
import {
  type BasePart,
  type BaseSummary,
  type DatabaseSettings,
  formats,
  isMoving,
  multiMasterPrefixes,
  type Repository,
} from './repository.js'
import type { Source } from './source.js'
import { RestartRun, type SourceLineage } from './source-lineage.js'

export interface BaseOptions extends BackupTuning, Pick<BackupOptions, 'onEvent'> {
  readonly signal: AbortSignal
}

/**
 * Saved progress of a base backup. Unlike the backup's data, it can be decrypted with the write key, so that a later
 * run can resume the base backup.
 */
export interface BaseProgress {
  readonly from: number
  readonly settingsHash: string
  readonly parts: readonly BasePart[]
  /** Key after which the scan resumes, in base64. */
  readonly after: string
  readonly bucket?: BucketProgress | undefined
  /**
   * The database's latest commit timestamp when this progress was saved. No uploaded record is newer. Absent in
   * progress files from older releases.
   */
  readonly latest?: TimelinePoint
}

/**
 * A base backup whose data objects are all uploaded. Its summary object, which commits it, may be written once the
 * changes up to `base.to` are uploaded too.
 */
export interface ScannedBase {
  readonly base: Base
  readonly summary: BaseSummary
}

const leaderBytesPerSecond = 32 << 20
/**
 * Maximum number of a base backup's data objects being uploaded, in addition to those that worker threads are
 * preparing.
 */
const uploadsMax = 2
const estimateEveryMs = 500

/**
 * Default interval between saves of a base backup's progress. Each save lists all uploaded objects (`parts`), so the
 * interval grows with their number.
 */
const defaultProgressEveryMs = (parts: number): number => Math.min(60_000, 1000 + 20 * parts)

export function settingsHashOf({ catalog, buckets, moves = [] }: DatabaseSettings): string {
  return hash('sha256', JSON.stringify([buckets, ...indexDefinitionsIn(catalog), ...moves])).slice(0, 8)
}

/**
 * Returns the last saved progress of the newest base backup, if that backup can be resumed: it began at or after
 * `fromMin`, it holds no writes from a clone or from before a rollback, its settings match, and all its uploaded
 * objects exist.
 */
export async function unfinishedBase(
  repository: Repository,
  lineage: SourceLineage,
  fromMin: number,
  settingsHash: string,
): Promise<BaseProgress | undefined> {
  const names = new Set(await repository.target.list('parts'))
  const name = [...names]
    .filter((each) => each.endsWith('.progress'))
    .sort()
    .at(-1)
  if (name === undefined || Number(name.split('/')[1]) < fromMin) return undefined
  try {
    const progress: BaseProgress = JSON.parse((await repository.read(name)).toString())
    const isUsable =
      progress.settingsHash === settingsHash &&
      (progress.latest === undefined || lineage.mayContain(progress.latest)) &&
      progress.parts.every((part) => names.has(part.name))
    return isUsable ? progress : undefined
  } catch (error) {
    if (codeOf(error) === 'CASKADE_CORRUPTION') return undefined
    throw error
  }
}

const base64Of = (key: Uint8Array): string => key.toBase64()

/** Position at which a scan resumes. */
interface ScanPosition {
  readonly after: Uint8Array | undefined
  readonly bucket?: BucketProgress | undefined
}

type Estimate = Pick<Extract<BackupEvent, { type: 'progress' }>, 'fraction' | 'bucket'>

/** The beginning and the end of a move change the order of a scan. */
function checkMoves(scanned: DatabaseSettings, { moves }: DatabaseSettings): void {
  if (JSON.stringify(scanned.moves) !== JSON.stringify(moves)) throw new RestartRun()
}

/** Among nested buckets, a scan position means something else once a bucket has been created or deleted. */
function checkLayout({ buckets: scanned }: DatabaseSettings, { buckets }: DatabaseSettings): void {
  const isSame = scanned.length === buckets.length && scanned.every((each, i) => isSameBucket(each, buckets[i]))
  if (!isSame && [scanned, buckets].some(hasEnclosingBucket)) throw new RestartRun()
}

/** Returns a function that estimates, from a scan position, how much of the scan is done. */
function estimator(source: Source, settings: DatabaseSettings): (position: ScanPosition) => Promise<Estimate> {
  const buckets = isMoving(settings) ? [] : settings.buckets
  let fraction: number | undefined
  let dueMs = 0
  const isNested = hasEnclosingBucket(buckets)
  return async ({ after, bucket: progress }) => {
    if (after === undefined) return { fraction: 1 }
    if (
      progress !== undefined &&
      (isNested ? after.length === 0 : compareToPrefix(after, Buffer.from(progress.prefix)) <= 0)
    ) {
      const { prefix, cursors } = progress
      return { bucket: prefix, fraction: cursors.filter((cursor) => cursor === null).length / cursors.length }
    }
    const bucket = buckets.find(
      ({ kind, prefix }) => !isNested && kind === 'multi-master' && compareToPrefix(after, Buffer.from(prefix)) === 0,
    )
    // Before cluster protocol version 9, a multi-master bucket is scanned one partition at a time, so the key's hash
    // slot shows the progress.
    if (bucket !== undefined) return { bucket: bucket.prefix, fraction: slotOfKey(after, 0, after.length) / slotCount }
    if (performance.now() >= dueMs) {
      const reported = await source.fractionAt(after)
      if (reported !== undefined) fraction = Math.max(reported, fraction ?? 0)
      dueMs = performance.now() + estimateEveryMs
    }
    return fraction === undefined ? {} : { fraction }
  }
}

/**
 * Scans the database and uploads its records as the data objects ("parts") of a base backup. `resumeFrom.from` is the
 * base backup's start time. All commits up to that time must have been visible before the first record was read.
 */
export async function scanBase(
  source: Source,
  lineage: SourceLineage,
  repository: Repository,
  settings: DatabaseSettings,
  resumeFrom: BaseProgress,
  { partBytes, bytesPerSecond, progressEveryMs, jobs, signal, onEvent }: BaseOptions,
): Promise<ScannedBase> {
  const { from, settingsHash } = resumeFrom
  const parts = [...resumeFrom.parts]
  await repository.raiseFormatFor(settings)
  // Include a random id in the object names, because another backup process may be writing the same base backup.
  const runId = randomBytes(6).toString('hex')
  const nameOf = (number: number) => partName(from, number, runId)
  const latestTime = async () => {
    const { latest } = await source.history.read({ signal })
    const current = await lineage.revalidate()
    checkMoves(settings, current)
    checkLayout(settings, current)
    return latest
  }
  const limiter = new Pace(bytesPerSecond ?? leaderBytesPerSecond)
  const pace = (bytes: number, leaders: number) =>
    limiter.throttle(bytesPerSecond === undefined ? bytes / leaders : bytes, signal)
  const estimate = estimator(source, settings)
  let total = parts.reduce((sum, { records }) => sum + records, 0)
  let savedAtMs = Number.NEGATIVE_INFINITY
  const saveProgressIfDue = async (after: Uint8Array, bucket: BucketProgress | undefined) => {
    if (performance.now() - savedAtMs < (progressEveryMs ?? defaultProgressEveryMs(parts.length))) return
    const latest = lineage.pointAt(await latestTime())
    const progress: BaseProgress = { from, settingsHash, parts, after: base64Of(after), bucket, latest }
    await repository.write(`${nameOf(parts.length)}.progress`, Buffer.from(JSON.stringify(progress)))
    savedAtMs = performance.now()
  }
  await using pool = new JobPool(jobs)
  await using uploads = new OrderedTasks(jobs + uploadsMax)
  const upload = (name: string, windows: MergeWindow[], inputBytes: number, position: ScanPosition) =>
    uploads.add(
      async () => {
        const { bytes, ...part } = await pool.run(
          'sealPart',
          { windows, binding: repository.serializedBindingOf(name) },
          inputBytes,
        )
        if (part.hasRedo) await repository.raiseFormat(formats.redoRecords)
        await repository.target.put(name, bytes)
        return part
      },
      async ({ sha256, records, lastKey }) => {
        parts.push({ name, records, lastKey: lastKey ? base64Of(lastKey) : (parts.at(-1)?.lastKey ?? ''), sha256 })
        total += records
        if (position.after !== undefined) await saveProgressIfDue(position.after, position.bucket)
        onEvent?.({ type: 'progress', records: total, ...(await estimate(position)) })
        signal.throwIfAborted()
      },
    )
  const start = Buffer.from(resumeFrom.after, 'base64')
  const windows: MergeWindow[] = []
  let [number, bytes] = [parts.length, 0]
  const options = { ...settings, bucket: resumeFrom.bucket, windowBytes: partBytes, pace }
  async function* scanned(): ReturnType<typeof scanWindows> {
    try {
      yield* scanWindows(source, start, options)
    } catch (error) {
      if (!signal.aborted) checkMoves(settings, await lineage.revalidate())
      throw error
    }
  }
  for await (const { window, ...position } of scanned()) {
    const added = bytesOfWindow(window)
    if (added > 0) windows.push(window)
    bytes += added
    // Upload a data object as soon as half of `partBytes` has accumulated. The scan yields batches of about
    // `partBytes`, so waiting for the full size would often put two batches into one object.
    if (bytes < partBytes / 2 && position.after !== undefined) continue
    await upload(nameOf(number++), windows.splice(0), bytes, position)
    bytes = 0
  }
  await uploads.finish()
  // `listBackup` has no key to read the settings with.
  if (settingsHash !== noSettingsHash && multiMasterPrefixes(settings).length === 0)
    await repository.write(strongOnlyName(from), new Uint8Array())
  // The base backup's end time is the database's latest timestamp, which can be ahead of the system clock. Round it up
  // to the end of a millisecond, because recovery points have millisecond resolution.
  const to = endOfMs(wallMsOf(Math.max(from + 1, await latestTime())))
  const { timeline } = lineage.pointAt(to)
  const name = baseName(from, to, settingsHash, timeline, parts.length)
  return { base: { name, from, to, timeline, settingsHash, isComplete: true }, summary: { ...settings, parts } }
}
