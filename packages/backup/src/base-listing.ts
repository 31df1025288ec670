import { Buffer } from 'node:buffer'
import { compareBytes, slotCount, slotOfKey } from '@caskade/engine'
import { tallyRecords } from './backup-record-format.js'
import { hasEnclosingBucket } from './bucket-layout.js'
import { BackupError, codeOf } from './errors.js'
import { groupsOf } from './leader-groups.js'
import { type MergeWindow, mergeWindow } from './record-merge.js'
import { type BucketSettings, isMoving, type Move } from './repository.js'
import { SortedStreams } from './sorted-streams.js'
import type { DumpPage, Source } from './source.js'

/** Scan progress within a multi-master bucket. All earlier buckets are complete. */
export interface BucketProgress {
  readonly prefix: string
  /** Each partition's last scanned key in base64. An empty string means not started, and `null` means complete. */
  readonly cursors: readonly (string | null)[]
}

/** Consecutive records of a base backup, with the position at which the scan can resume. */
interface ScannedWindow {
  readonly window: MergeWindow
  /** Key after which the scan can resume, whether it reads in parallel or through one node. `undefined` at the end. */
  readonly after: Uint8Array | undefined
  /**
   * Per-partition progress of the scan within a multi-master bucket. The resume key `after` does not advance while that
   * bucket's partitions are being scanned.
   */
  readonly bucket?: BucketProgress | undefined
}

export interface ListingOptions {
  /** Saved position within a multi-master bucket, from which the scan resumes. */
  readonly bucket?: BucketProgress | undefined
  readonly buckets: readonly BucketSettings[]
  readonly moves?: readonly Move[] | undefined
  readonly windowBytes: number
  /**
   * Rate limiter, called after each fetched page of records. `leaders` is the number of leader nodes that are being
   * read in parallel.
   */
  readonly pace: (bytes: number, leaders: number) => Promise<void>
}

type ListedSource = Pick<Source, 'dump' | 'cluster'>

/**
 * Returns 0 if the key has the prefix, a negative number if it sorts before all such keys, and a positive one
 * otherwise.
 */
export const compareToPrefix = (key: Uint8Array, prefix: Uint8Array): number =>
  compareBytes(key.subarray(0, prefix.length), prefix)

const scannedWindowOf = ({ records, last }: DumpPage): ScannedWindow => ({
  window: { layers: [{ lists: [records] }] },
  after: last,
})

/**
 * Number of concurrent reads of a multi-master bucket per leader node. Each page of records is read from one replica
 * and then checked against the others. With two reads, the leader can scan one page while another is being checked.
 */
const readsPerLeader = 2

/**
 * Converts a scan position saved by release 0.3 into per-partition cursors. That release scans a bucket one partition
 * at a time, and saves a single key of the bucket.
 */
function cursorsAt(after: Uint8Array, prefix: Uint8Array, count: number): (string | null)[] {
  const cursors = Array<string | null>(count).fill('')
  if (after.length === 0 || compareToPrefix(after, prefix) !== 0) return cursors
  const partition = Math.floor((slotOfKey(after, 0, after.length) * count) / slotCount)
  cursors[partition] = after.toBase64()
  return cursors.fill(null, 0, partition)
}

/** Whether a node refused to dump a bucket, as it does once the bucket is deleted. */
const isUnknownBucket = (error: unknown): boolean => codeOf(error) === 'CASKADE_BAD_REQUEST'

/**
 * Scans all records after `start` for a base backup, reading from all leaders of a cluster in parallel.
 * Records outside multi-master buckets come in key order.
 */
export async function* scanWindows(
  source: ListedSource,
  start: Uint8Array,
  options: ListingOptions,
): AsyncGenerator<ScannedWindow, undefined> {
  // Only a scan in key order finds each key once while keys move.
  const isOrdered = isMoving(options)
  const cluster = !isOrdered && source.cluster?.leaders().length ? source.cluster : undefined
  if (hasEnclosingBucket(options.buckets)) {
    // The parallel scan and the scan through one node have different orders, so each resumes only its own positions.
    if (cluster !== undefined && (start.length === 0 || options.bucket !== undefined))
      return yield* new ClusterScan(cluster, options).nestedWindows(start)
    if (options.bucket !== undefined)
      throw new BackupError('CASKADE_UNAVAILABLE', 'the partition leaders are not known yet: try again')
  } else if (cluster !== undefined) return yield* new ClusterScan(cluster, options).windows(start)
  for (let after: Uint8Array | undefined = start; after !== undefined;) {
    const page: DumpPage = await source.dump(after, isOrdered)
    await options.pace(page.records.length, 1)
    after = page.last
    yield scannedWindowOf(page)
  }
}

/** Scans a cluster, reading from all leaders in parallel. */
class ClusterScan {
  readonly #cluster: NonNullable<Source['cluster']>
  readonly #options: ListingOptions
  /** Prefixes of the multi-master buckets, in ascending order. */
  readonly #prefixes: readonly Uint8Array[]
  #progress: BucketProgress | undefined

  constructor(cluster: NonNullable<Source['cluster']>, options: ListingOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#progress = options.bucket
    const buckets = options.buckets.filter(({ kind }) => kind === 'multi-master')
    this.#prefixes = buckets.map(({ prefix }) => Buffer.from(prefix)).sort(compareBytes)
  }

  /** Alternates between the multi-master buckets and the strong keys around them. No such bucket may enclose another. */
  async *windows(start: Uint8Array): AsyncGenerator<ScannedWindow, undefined> {
    let after = start
    for (const prefix of this.#prefixes) {
      if (this.#isScanned(prefix)) continue
      if (compareToPrefix(after, prefix) < 0) after = yield* this.#scanStrong(after, prefix, this.#prefixes)
      if (compareToPrefix(after, prefix) > 0) continue
      try {
        yield* this.#scanBucket(after, prefix)
      } catch (error) {
        if (!isUnknownBucket(error)) throw error
        after = yield* this.#scanDeletedBucket(after, prefix)
      }
    }
    yield* this.#scanStrong(after, undefined, this.#prefixes)
  }

  /** Scans all multi-master buckets first, and then all strong keys, which may have the prefixes of those buckets. */
  async *nestedWindows(start: Uint8Array): AsyncGenerator<ScannedWindow, undefined> {
    try {
      for (const prefix of this.#prefixes) if (!this.#isScanned(prefix)) yield* this.#scanBucket(start, prefix)
    } catch (error) {
      if (!isUnknownBucket(error)) throw error
      throw new BackupError(
        'CASKADE_UNAVAILABLE',
        'the base backup must start over, because a multi-master bucket was deleted while it ran',
        { cause: error },
      )
    }
    yield* this.#scanStrong(start, undefined, [])
  }

  #isScanned(prefix: Uint8Array): boolean {
    return this.#progress !== undefined && compareBytes(prefix, Buffer.from(this.#progress.prefix)) < 0
  }

  /**
   * Scans the strongly consistent keys up to `limit`, which is the prefix of the next multi-master bucket. It reads
   * from all leaders in parallel, and restarts those reads from the current key when leaders change. Returns the key
   * reached. `gaps` are prefixes that no live strong key has.
   */
  async *#scanStrong(
    start: Uint8Array,
    limit: Uint8Array | undefined,
    gaps: readonly Uint8Array[],
  ): AsyncGenerator<ScannedWindow, Uint8Array> {
    for (let after = start; ;) {
      const leaders = this.#cluster.leaders()
      const groups = groupsOf(leaders.length > 0 ? leaders : [0])
      const reads = groups.map(({ partitions, slot }) => {
        const partitionMask = leaders.map((leader) => Number(leader === leaders[partitions[0]!])).join('')
        return (from: Uint8Array) => this.#dump(slot, groups.length, from, 'PARTITIONS', partitionMask)
      })
      await using streams = new SortedStreams(reads, after)
      do {
        const window = await streams.take(this.#options.windowBytes, limit)
        const { last } = window
        if (last === limit) {
          // Resume after the last key that was read, not after `limit`. `limit` is the prefix of a multi-master bucket,
          // so a resumed scan would mistake it for a position inside that bucket, whose keys are scanned in hash order.
          after = (limit && tallyRecords(mergeWindow(window)).lastKey) ?? after
          yield { window, after: limit && after, bucket: this.#progress }
          return after
        }
        // Skip a batch whose last key has the prefix of a multi-master bucket: the batch ends among deleted strongly
        // consistent keys. If that key were saved as the resume position, a resumed scan would mistake it for a
        // position inside the bucket.
        if (gaps.some((prefix) => compareToPrefix(last!, prefix) === 0)) continue
        after = last!
        yield { window, after, bucket: this.#progress }
      } while (String(this.#cluster.leaders()) === String(leaders))
    }
  }

  /** Scans a multi-master bucket. All leaders are read in parallel, each `readsPerLeader` partitions at a time. */
  async *#scanBucket(start: Uint8Array, prefix: Uint8Array): AsyncGenerator<ScannedWindow, undefined> {
    const name = Buffer.from(prefix).toString()
    const count = this.#cluster.leaders().length
    const cursors = this.#progress?.prefix === name ? [...this.#progress.cursors] : cursorsAt(start, prefix, count)
    const inFlight = new Map<number, Promise<{ partition: number; page: DumpPage }>>()
    const read = async (partition: number, groups: number) => {
      const args = [Buffer.from(cursors[partition]!, 'base64'), 'BUCKET', prefix, String(partition)]
      return { partition, page: await this.#dump((partition * slotCount) / count, groups, ...args) }
    }
    try {
      for (;;) {
        const groups = groupsOf(
          this.#cluster.leaders().length === count ? this.#cluster.leaders() : cursors.map(() => 0),
        )
        for (const { partitions } of groups)
          for (const partition of partitions.filter((each) => cursors[each] !== null).slice(0, readsPerLeader))
            if (!inFlight.has(partition)) inFlight.set(partition, read(partition, groups.length))
        if (inFlight.size === 0) return
        const { partition, page } = await Promise.race(inFlight.values())
        inFlight.delete(partition)
        cursors[partition] = page.last === undefined ? null : page.last.toBase64()
        this.#progress = { prefix: name, cursors: [...cursors] }
        yield { ...scannedWindowOf(page), after: start, bucket: this.#progress }
      }
    } finally {
      await Promise.allSettled(inFlight.values())
    }
  }

  /** Scans the prefix of a bucket that was deleted meanwhile, whatever its keys are now. Returns the key reached. */
  async *#scanDeletedBucket(start: Uint8Array, prefix: Uint8Array): AsyncGenerator<ScannedWindow, Uint8Array> {
    for (let after = start; ;) {
      const page = await this.#dump(0, 1, after)
      if (page.last === undefined || compareToPrefix(page.last, prefix) > 0) return after
      after = page.last
      yield scannedWindowOf(page)
    }
  }

  /** Fetches a page of records from the leader of hash slot `slot`. */
  async #dump(slot: number, leaders: number, ...args: (string | Uint8Array)[]): Promise<DumpPage> {
    const page = await this.#cluster.dump(slot, args)
    await this.#options.pace(page.records.length, leaders)
    return page
  }
}
