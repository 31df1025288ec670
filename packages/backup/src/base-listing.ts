import { Buffer } from 'node:buffer'
import { compareBytes } from '@caskade/engine'
import { tallyRecords } from './backup-record-format.js'
import { codeOf } from './errors.js'
import { groupsOf } from './leader-groups.js'
import { type MergeWindow, mergeWindow } from './record-merge.js'
import type { BucketSettings } from './repository.js'
import { SortedStreams } from './sorted-streams.js'
import type { DumpPage, Source } from './source.js'

/** Consecutive records of a base. */
interface Segment {
  readonly window: MergeWindow
  /** A listing of any kind can go on after it. `undefined`: nothing follows. */
  readonly after: Uint8Array | undefined
}

export interface ListingOptions {
  readonly buckets: readonly BucketSettings[]
  readonly windowBytes: number
  /** Called after each page. `leaders`: so many share the work. */
  readonly pace: (bytes: number, leaders: number) => Promise<void>
}

type ListedSource = Pick<Source, 'dump' | 'cluster'>

/** Negative if the key is before all keys with the prefix, 0 if it has it. */
export const placeOfKey = (key: Uint8Array, prefix: Uint8Array): number =>
  compareBytes(key.subarray(0, prefix.length), prefix)

const segmentOf = ({ records, last }: DumpPage): Segment => ({
  window: { layers: [{ lists: [records] }] },
  after: last,
})

/** A node of an earlier release knows only the plain CASKADE.DUMP. */
const isUnknownForm = (error: unknown): boolean => codeOf(error) === 'CASKADE_BAD_REQUEST'

/** The records after `start` in the order of the plain CASKADE.DUMP, from all leaders at once if the nodes can do that. */
export async function* listSegments(
  source: ListedSource,
  start: Uint8Array,
  options: ListingOptions,
): AsyncGenerator<Segment, undefined> {
  let after: Uint8Array | undefined = start
  try {
    if (source.cluster?.leaders().length)
      for await (const segment of new ClusterListing(source.cluster, options).segments(start)) {
        after = segment.after
        yield segment
      }
  } catch (error) {
    if (!isUnknownForm(error)) throw error
  }
  while (after !== undefined) {
    const page: DumpPage = await source.dump(after)
    await options.pace(page.records.length, 1)
    after = page.last
    yield segmentOf(page)
  }
}

class ClusterListing {
  readonly #cluster: NonNullable<Source['cluster']>
  readonly #options: ListingOptions
  /** Of the multi-master buckets, ascending. */
  readonly #prefixes: readonly Uint8Array[]
  #turn = 0

  constructor(cluster: NonNullable<Source['cluster']>, options: ListingOptions) {
    this.#cluster = cluster
    this.#options = options
    const buckets = options.buckets.filter(({ kind }) => kind === 'multi-master')
    this.#prefixes = buckets.map(({ prefix }) => Buffer.from(prefix)).sort(compareBytes)
  }

  async *segments(start: Uint8Array): AsyncGenerator<Segment, undefined> {
    let after = start
    for (const prefix of this.#prefixes) {
      if (placeOfKey(after, prefix) < 0) after = yield* this.#strong(after, prefix)
      if (placeOfKey(after, prefix) <= 0) after = yield* this.#bucket(after, prefix)
    }
    yield* this.#strong(after, undefined)
  }

  /** One stream for each leader, up to the next multi-master bucket. The streams begin anew when leaders change. */
  async *#strong(start: Uint8Array, limit: Uint8Array | undefined): AsyncGenerator<Segment, Uint8Array> {
    for (let after = start; ; ) {
      const leaders = this.#cluster.leaders()
      const groups = groupsOf(leaders.length > 0 ? leaders : [0])
      const reads = groups.map(({ partitions, slot }) => {
        const wanted = leaders.map((leader) => Number(leader === leaders[partitions[0]!])).join('')
        return (from: Uint8Array) => this.#dump(slot, groups.length, from, 'PARTITIONS', wanted)
      })
      await using streams = new SortedStreams(reads, after)
      do {
        const window = await streams.take(this.#options.windowBytes, limit)
        const { last } = window
        if (last === limit) {
          // The prefix itself would name a place inside the bucket, whose keys are in the order of their hashes.
          after = (limit && tallyRecords(mergeWindow(window)).lastKey) ?? after
          yield { window, after: limit && after }
          return after
        }
        // For the same reason, a window that ends among the deleted strong keys of the bucket before is left out.
        if (this.#prefixes.some((prefix) => placeOfKey(last!, prefix) === 0)) continue
        after = last!
        yield { window, after }
      } while (String(this.#cluster.leaders()) === String(leaders))
    }
  }

  /** The keys are listed page by page. Their quorum reads, which cost more, run at all nodes at once. */
  async *#bucket(start: Uint8Array, prefix: Uint8Array): AsyncGenerator<Segment, Uint8Array> {
    const groups = groupsOf(this.#cluster.leaders())
    const dump = (from: Uint8Array, form: string, argument: Uint8Array) =>
      this.#dump(groups[this.#turn++ % groups.length]?.slot ?? 0, groups.length, from, form, argument)
    const noKey = new Uint8Array()
    const reads: { readonly keys: DumpPage; readonly first: Promise<DumpPage> }[] = []
    let after = start
    try {
      for (let listed: Uint8Array | undefined = start; listed !== undefined || reads.length > 0; ) {
        if (listed !== undefined && reads.length <= groups.length) {
          const keys: DumpPage = await dump(listed, 'KEYS', prefix)
          listed = keys.last
          if (listed === undefined) continue
          // The node that has listed the keys also reads them.
          this.#turn--
          reads.push({ keys, first: dump(noKey, 'SIBLINGS', keys.records) })
          reads.at(-1)!.first.catch(() => {})
          continue
        }
        const { keys, first } = reads.shift()!
        for (let page = await first; ; page = await dump(after, 'SIBLINGS', keys.records)) {
          after = page.last!
          yield segmentOf(page)
          if (compareBytes(after, keys.last!) === 0) break
        }
      }
    } finally {
      await Promise.allSettled(reads.map(({ first }) => first))
    }
    return after
  }

  /** At the leader of `slot`. If that is of an earlier release, another node fetches the page from it. */
  async #dump(slot: number, leaders: number, ...args: [Uint8Array, string, string | Uint8Array]): Promise<DumpPage> {
    let others: number[] | undefined
    for (let at = slot; ; at = others.pop()!)
      try {
        const page = await this.#cluster.dump(at, args)
        await this.#options.pace(page.records.length, leaders)
        return page
      } catch (error) {
        others ??= groupsOf(this.#cluster.leaders()).map((group) => group.slot)
        if (!isUnknownForm(error) || others.length === 0) throw error
      }
  }
}
