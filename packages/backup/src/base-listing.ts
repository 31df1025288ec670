import { Buffer } from 'node:buffer'
import { compareBytes, slotCount, slotOfKey } from '@caskade/engine'
import { tallyRecords } from './backup-record-format.js'
import { codeOf } from './errors.js'
import { groupsOf } from './leader-groups.js'
import { type MergeWindow, mergeWindow } from './record-merge.js'
import type { BucketSettings } from './repository.js'
import { SortedStreams } from './sorted-streams.js'
import type { DumpPage, Source } from './source.js'

/** How far the listing of a multi-master bucket is. All buckets before it are complete. */
export interface BucketProgress {
  readonly prefix: string
  /** By partition: its last listed key in base64. Empty: it has not begun. `null`: it is complete. */
  readonly cursors: readonly (string | null)[]
}

/** Consecutive records of a base. */
interface ListedWindow {
  readonly window: MergeWindow
  /** A listing of any kind can go on after it. `undefined`: nothing follows. */
  readonly after: Uint8Array | undefined
  /** `after` stays before a multi-master bucket while its partitions are listed. This has the rest of the position. */
  readonly bucket?: BucketProgress | undefined
}

export interface ListingOptions {
  /** Of the segment after which the listing goes on. */
  readonly bucket?: BucketProgress | undefined
  readonly buckets: readonly BucketSettings[]
  readonly windowBytes: number
  /** Called after each page. `leaders`: so many share the work. */
  readonly pace: (bytes: number, leaders: number) => Promise<void>
}

type ListedSource = Pick<Source, 'dump' | 'cluster'>

/** Negative if the key is before all keys with the prefix, 0 if it has it. */
export const compareToPrefix = (key: Uint8Array, prefix: Uint8Array): number =>
  compareBytes(key.subarray(0, prefix.length), prefix)

const listedWindowOf = ({ records, last }: DumpPage): ListedWindow => ({
  window: { layers: [{ lists: [records] }] },
  after: last,
})

/** While a leader waits for other owners to compare one page, it scans the next. */
const readsPerLeader = 2

/** Version 0.3 lists a bucket partition by partition, and its position is a key of the bucket. */
function cursorsAt(after: Uint8Array, prefix: Uint8Array, count: number): (string | null)[] {
  const cursors = Array<string | null>(count).fill('')
  if (compareToPrefix(after, prefix) !== 0) return cursors
  const partition = Math.floor((slotOfKey(after, 0, after.length) * count) / slotCount)
  cursors[partition] = Buffer.from(after).toString('base64')
  return cursors.fill(null, 0, partition)
}

/** A node of an earlier release knows only the plain CASKADE.DUMP. */
const isUnsupportedCommand = (error: unknown): boolean => codeOf(error) === 'CASKADE_BAD_REQUEST'

/** The records after `start`, those of strong buckets in key order, from all leaders at once if the nodes can do that. */
export async function* listWindows(
  source: ListedSource,
  start: Uint8Array,
  options: ListingOptions,
): AsyncGenerator<ListedWindow, undefined> {
  let after: Uint8Array | undefined = start
  try {
    if (source.cluster?.leaders().length)
      for await (const listed of new ClusterListing(source.cluster, options).windows(start)) {
        after = listed.after
        yield listed
      }
  } catch (error) {
    if (!isUnsupportedCommand(error)) throw error
  }
  while (after !== undefined) {
    const page: DumpPage = await source.dump(after)
    await options.pace(page.records.length, 1)
    after = page.last
    yield listedWindowOf(page)
  }
}

class ClusterListing {
  readonly #cluster: NonNullable<Source['cluster']>
  readonly #options: ListingOptions
  /** Of the multi-master buckets, ascending. */
  readonly #prefixes: readonly Uint8Array[]
  #progress: BucketProgress | undefined

  constructor(cluster: NonNullable<Source['cluster']>, options: ListingOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#progress = options.bucket
    const buckets = options.buckets.filter(({ kind }) => kind === 'multi-master')
    this.#prefixes = buckets.map(({ prefix }) => Buffer.from(prefix)).sort(compareBytes)
  }

  async *windows(start: Uint8Array): AsyncGenerator<ListedWindow, undefined> {
    let after = start
    for (const prefix of this.#prefixes) {
      if (this.#progress !== undefined && compareBytes(prefix, Buffer.from(this.#progress.prefix)) < 0) continue
      if (compareToPrefix(after, prefix) < 0) after = yield* this.#listStrong(after, prefix)
      if (compareToPrefix(after, prefix) > 0) continue
      try {
        yield* this.#listBucket(after, prefix)
      } catch (error) {
        if (!isUnsupportedCommand(error)) throw error
        after = yield* this.#listBucketAtOneNode(after, prefix)
      }
    }
    yield* this.#listStrong(after, undefined)
  }

  /** One stream for each leader, up to the next multi-master bucket. The streams begin anew when leaders change. */
  async *#listStrong(start: Uint8Array, limit: Uint8Array | undefined): AsyncGenerator<ListedWindow, Uint8Array> {
    for (let after = start; ; ) {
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
          // The prefix itself would name a place inside the bucket, whose keys are in the order of their hashes.
          after = (limit && tallyRecords(mergeWindow(window)).lastKey) ?? after
          yield { window, after: limit && after, bucket: this.#progress }
          return after
        }
        // For the same reason, a window that ends among the deleted strong keys of the bucket before is left out.
        if (this.#prefixes.some((prefix) => compareToPrefix(last!, prefix) === 0)) continue
        after = last!
        yield { window, after, bucket: this.#progress }
      } while (String(this.#cluster.leaders()) === String(leaders))
    }
  }

  /** Each leader reads its partitions of a multi-master bucket one after another, and all do so at once. */
  async *#listBucket(start: Uint8Array, prefix: Uint8Array): AsyncGenerator<ListedWindow, undefined> {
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
        cursors[partition] = page.last === undefined ? null : Buffer.from(page.last).toString('base64')
        this.#progress = { prefix: name, cursors: [...cursors] }
        yield { ...listedWindowOf(page), after: start, bucket: this.#progress }
      }
    } finally {
      await Promise.allSettled(inFlight.values())
    }
  }

  /** Before protocol 9, one node lists the bucket. Returns the position after it. */
  async *#listBucketAtOneNode(start: Uint8Array, prefix: Uint8Array): AsyncGenerator<ListedWindow, Uint8Array> {
    for (let after = start; ; ) {
      const page = await this.#dump(0, 1, after)
      if (page.last === undefined || compareToPrefix(page.last, prefix) > 0) return after
      after = page.last
      yield listedWindowOf(page)
    }
  }

  /** At the leader of `slot`. If that is of an earlier release, another node fetches the page from it. */
  async #dump(slot: number, leaders: number, ...args: (string | Uint8Array)[]): Promise<DumpPage> {
    let others: number[] | undefined
    for (let at = slot; ; at = others.pop()!)
      try {
        const page = await this.#cluster.dump(at, args)
        await this.#options.pace(page.records.length, leaders)
        return page
      } catch (error) {
        others ??= groupsOf(this.#cluster.leaders()).map((group) => group.slot)
        if (!isUnsupportedCommand(error) || others.length === 0) throw error
      }
  }
}
