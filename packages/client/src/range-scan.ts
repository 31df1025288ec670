import { Buffer } from 'node:buffer'
import {
  checkBoolean,
  checkScan,
  type KeyRange,
  keysWithin,
  type ScanOptions,
  scanRange,
  slotCount,
  slotOfKey,
} from '@caskade/engine'
import type { ClusterMap } from './cluster-map.js'
import { hasCode } from './errors.js'
import { FirstRecords } from './first-records.js'
import { recordOf, type StoredRecord } from './records.js'
import type { Argument, Reply } from './resp.js'
import type { Session } from './session.js'

/** The range, direction and limit of `Client.pages`. */
export interface PageOptions extends Omit<ScanOptions, 'after' | 'onDamage'> {
  /**
   * Reads multi-master buckets at a majority or more, and so sees every state that a change stream has delivered.
   * @default false
   */
  readonly atMajority?: boolean | undefined
  /**
   * Lets a whole multi-master bucket come in any order, which is faster.
   * @default false
   */
  readonly unordered?: boolean | undefined
}

/** Sends a command to the leader of `slot`, or to any node. */
type Send = (args: readonly Argument[], slot?: number) => Promise<Reply>

/** One sequence of CASKADE.SCAN commands. */
interface Pass {
  readonly range: KeyRange
  readonly reverse?: boolean
  /** Ends the pass after this many records. */
  readonly limit?: number
  /** Maximum number of records in a page. */
  readonly pageLimit?: number
  /** Returns the last arguments of the next command. */
  readonly selection?: () => Argument[]
  readonly slot?: number
}

const pageRecordsMax = 1000
/** A scan without a limit selects this many records at a time. */
const selectedMax = 10_000
const zeroByte = Buffer.of(0)

/** Converts a range to the `gte` and `lt` arguments of a command. Returns `undefined` if the range is empty. */
export function boundsOf(range: KeyRange): Argument[] | undefined {
  checkScan(range)
  const interval = keysWithin(scanRange(range))
  return interval && [interval.lower, interval.upper ?? '']
}

/**
 * Runs one call of `Client.pages`.
 *
 * Nodes without key indexes cannot list multi-master keys in order. The scan then passes pages on until it meets such a
 * bucket, and selects the first of the remaining keys itself. See docs/internals/cluster/range-jobs.md#without-the-key-index.
 */
export class RangeScan {
  readonly #map: ClusterMap
  readonly #send: Send
  readonly #options: PageOptions
  readonly #session: Session | undefined

  constructor(map: ClusterMap, send: Send, options: PageOptions, session: Session | undefined) {
    checkScan(options)
    checkBoolean('unordered', options.unordered)
    this.#map = map
    this.#send = send
    this.#options = options
    this.#session = session
  }

  async *pages(): AsyncGenerator<StoredRecord[], undefined> {
    const options = this.#options
    const { reverse = false, unordered = false } = options
    let limit = Math.ceil(options.limit ?? Number.POSITIVE_INFINITY)
    // Before protocol 12, each page in key order takes a scan of the bucket, which a whole listing cannot afford.
    if (!this.#map.hello.ordersKeys && !reverse && (unordered || !Number.isFinite(limit))) {
      for await (const { records } of this.#pass({ range: options, limit })) yield records
      return
    }
    let rest: KeyRange = options
    const passed = (records: StoredRecord[]): StoredRecord[] => {
      rest = { ...options, [reverse ? 'lt' : 'gt']: records.at(-1)!.key }
      limit -= records.length
      return records
    }
    while (limit > 0) {
      const { ordersKeys, hasMultiMaster } = this.#map.hello
      // After the first records, the rest must keep their order.
      const order = unordered && rest === options ? 'UNORDERED' : 'ORDERED'
      const pages = this.#pass({ range: rest, reverse, limit, selection: () => (ordersKeys ? [order] : []) })
      for (let isInOrder = true; isInOrder;) {
        const next = await pages.next().catch(ignoreRefusal)
        if (next === undefined) break
        if (next.done) return
        const { records, isLast } = next.value
        const firstUnordered = ordersKeys ? -1 : records.findIndex(({ context }) => context !== undefined)
        if (firstUnordered >= 0) records.length = firstUnordered
        // An empty page may be the start of a bucket in which few keys match. All nodes together scan that sooner.
        isInOrder = firstUnordered < 0 && (records.length > 0 || isLast || ordersKeys || !hasMultiMaster)
        if (records.length > 0) yield passed(records)
      }
      const count = Number.isFinite(limit) ? limit : selectedMax
      const first = await this.#select(rest, count, reverse)
      for (let at = 0; at < first.length; at += pageRecordsMax) yield passed(first.slice(at, at + pageRecordsMax))
      if (first.length < count) return
    }
  }

  /** Returns the first `limit` records of a range that has multi-master keys. */
  async #select(range: KeyRange, limit: number, reverse: boolean): Promise<StoredRecord[]> {
    const { owners } = this.#map.hello
    if (owners?.length) {
      const first = new FirstRecords(limit, reverse)
      // As the cutoff tightens, the nodes send ever fewer keys.
      const within = (): Argument[] =>
        first.cutoff === undefined
          ? ['', '']
          : reverse
            ? [Buffer.concat([first.cutoff, zeroByte]), '']
            : ['', first.cutoff]
      const leaders = owners.map(([leader]) => leader)
      const atLeaders = Array.from(new Set(leaders), (leader): Pass => {
        const digits = leaders.map((each) => Number(each === leader)).join('')
        const slot = Math.ceil((leaders.indexOf(leader) * slotCount) / leaders.length)
        return { range, slot, pageLimit: limit, selection: () => ['MULTIMASTER', digits, ...within()] }
      })
      return this.#collect(first, [{ range, reverse, limit, selection: () => ['STRONG'] }, ...atLeaders])
    }
    // The client has yet to learn that its node has become a cluster.
    return this.#collect(new FirstRecords(limit, reverse), [{ range }])
  }

  /** Runs the passes concurrently. If one fails, the others end with their current page. */
  async #collect(first: FirstRecords, passes: readonly Pass[]): Promise<StoredRecord[]> {
    let hasEnded = false
    const run = async (pass: Pass): Promise<void> => {
      for await (const { records } of this.#pass(pass)) {
        if (hasEnded) return
        for (const record of records) first.add(record)
      }
    }
    await Promise.all(passes.map(run)).finally(() => {
      hasEnded = true
    })
    return first.sorted()
  }

  async *#pass(pass: Pass): AsyncGenerator<{ records: StoredRecord[]; isLast: boolean }, undefined> {
    const { range, reverse, limit = Number.POSITIVE_INFINITY, pageLimit = pageRecordsMax, selection, slot } = pass
    const { keysOnly, atMajority } = this.#options
    const bounds = boundsOf(range)
    const form = [reverse ? 'reverse' : 'forward', keysOnly ? 'keys' : 'values', ...(atMajority ? ['MAJORITY'] : [])]
    for (let after: Argument = '', left = limit; bounds !== undefined && left > 0;) {
      const count = Math.min(left, pageLimit, pageRecordsMax)
      const reply = await this.#send(['CASKADE.SCAN', ...bounds, after, count, ...form, ...(selection?.() ?? [])], slot)
      const [last, ...entries] = reply as [Buffer, ...[Buffer, Reply][]]
      const records = entries.slice(0, left).map(([key, record]) => recordOf(key, record)!)
      for (const { key, version, context } of records)
        if (context === undefined) this.#session?.saw(slotOfKey(key, 0, key.length), version)
      left = last.length === 0 ? 0 : left - records.length
      after = last
      yield { records, isLast: left === 0 }
    }
  }
}

/** Nodes refuse a key order while they build their key indexes, and before protocol 12 a reverse one. */
function ignoreRefusal(error: unknown): undefined {
  if (!hasCode(error, 'CASKADE_INDEX_NOT_READY') && !hasCode(error, 'CASKADE_WRONG_BUCKET_KIND')) throw error
}
