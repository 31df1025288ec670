import { slotCount } from '@caskade/engine'
import { cursorAfter, decodeCursor } from '../../http/data/list-cursor.js'
import { comparePrefix } from '../../keyspace/bucket-table.js'
import { decodeOrder, encodeOrder, placeIn } from '../../keyspace/list-order-format.js'
import type { BucketResponse } from '../../routing/buckets/bucket-schema.js'
import type { HttpResponse } from '../client/node-client.js'
import { linesOf, listPath, pageRecords } from '../records/record-pages.js'
import type { Failover } from './failover.js'

/** Export progress in one hash slot range of a multi-master bucket. The bucket's ranges are read concurrently. */
interface SlotRange {
  /** Cursor of the last record exported from this range. */
  readonly cursor: string
  readonly isDone: boolean
}

/** The position at which an export continues. */
export interface ExportPosition {
  readonly cursor: string
  /**
   * Progress in the multi-master bucket that contains `cursor`. The bucket's hash slot ranges are exported round-robin,
   * and `turn` is the index of the next one.
   */
  readonly bucket?:
    | { readonly prefix: string; readonly ranges: readonly SlotRange[]; readonly turn: number }
    | undefined
}

interface ExportPage {
  /** Lines of NDJSON. */
  readonly body: Buffer
  /** Position of the next page, or `undefined` if this is the last page. */
  readonly next: ExportPosition | undefined
}

const rangeCount = 16
const rangeSlots = slotCount / rangeCount

const cursorOf = ({ headers }: HttpResponse) => headers['caskade-cursor'] as string | undefined

function keyOfLine(line: Buffer): Buffer {
  const { key } = JSON.parse(line.toString()) as { key: string | { base64: string } }
  return typeof key === 'string' ? Buffer.from(key) : Buffer.from(key.base64, 'base64')
}

/**
 * Reads the records of an export page by page for `exportFile`, prefetching the next page while the current one is
 * written. A whole multi-master bucket that spans several pages is split into hash slot ranges, which are read from all
 * nodes concurrently. An export with a limit, or of a part of a bucket, is in key order.
 */
export class ExportPages {
  readonly #failover: Failover
  readonly #prefix: string | undefined
  readonly #remaining: (() => number) | undefined
  /** The buckets, sorted by prefix and fetched on first use. */
  #buckets: readonly BucketResponse[] | undefined
  /** Prefixes of the buckets whose hash slot ranges the export has tried to read in parallel. */
  readonly #tried = new Set<string>()

  /** `remaining` returns how many records may still be exported. With such a limit, pages are read one at a time. */
  constructor(failover: Failover, prefix: string | undefined, remaining: (() => number) | undefined) {
    this.#failover = failover
    this.#prefix = prefix
    this.#remaining = remaining
  }

  async *from(start: ExportPosition | undefined): AsyncGenerator<ExportPage, undefined> {
    let cursor = start?.bucket === undefined ? start?.cursor : yield* this.#bucket(start.cursor, start.bucket)
    let prefetch = cursor === undefined && this.#remaining === undefined ? this.#readUnordered() : undefined
    for (let limit = this.#limit; limit > 0; limit = this.#limit) {
      const response = await (prefetch ?? this.#read(listPath(this.#prefix, limit, cursor)))
      cursor = cursorOf(response)
      if (cursor === undefined) return void (yield { body: response.body, next: undefined })
      const bucket = await this.#bucketAt(cursor)
      prefetch = bucket || this.#remaining ? undefined : this.#read(listPath(this.#prefix, limit, cursor))
      yield { body: response.body, next: { cursor, bucket } }
      if (bucket !== undefined) cursor = yield* this.#bucket(cursor, bucket)
    }
  }

  /** Reads the first page in the cheaper order, which its cursor then keeps. */
  async #readUnordered(): Promise<HttpResponse> {
    const path = listPath(this.#prefix, pageRecords, undefined)
    const response = await this.#read(`${path}&unordered=true`, undefined, [400])
    // Release 0.6.0 has no other order, and refuses the parameter.
    return response.status === 400 ? this.#read(path) : response
  }

  get #limit(): number {
    return Math.min(pageRecords, this.#remaining?.() ?? pageRecords)
  }

  /**
   * Yields the rest of a multi-master bucket's own keys, reading its slot ranges concurrently. Returns the cursor of
   * the last one, after which come the keys of nested buckets.
   */
  async *#bucket(cursor: string, start: NonNullable<ExportPosition['bucket']>): AsyncGenerator<ExportPage, string> {
    const { prefix } = start
    const ranges = [...start.ranges]
    const head = encodeOrder(decodeOrder(cursor)[0])
    this.#buckets ??= await this.#fetchBuckets()
    const read = (index: number) =>
      ranges[index]!.isDone
        ? undefined
        : this.#read(this.#pathOf(prefix, index, ranges[index]!.cursor), index * rangeSlots)
    const reads = ranges.map((_, index) => read(index))
    for (let index = start.turn; ranges.some(({ isDone }) => !isDone); index = (index + 1) % rangeCount) {
      const response = await reads[index]
      if (response === undefined) continue
      const next = cursorOf(response)
      const last = next === undefined ? linesOf(response.body).at(-1) : undefined
      ranges[index] = {
        cursor: next ?? (last ? head + cursorAfter(keyOfLine(last)) : ranges[index]!.cursor),
        isDone: next === undefined,
      }
      reads[index] = read(index)
      yield {
        body: response.body,
        next: { cursor, bucket: { prefix, ranges: [...ranges], turn: (index + 1) % rangeCount } },
      }
    }
    return ranges.findLast((range) => range.cursor !== cursor)?.cursor ?? cursor
  }

  /**
   * Plans a parallel read of the multi-master bucket that contains `cursor`. Returns `undefined` if there is no such
   * bucket, or if it must be read sequentially.
   */
  async #bucketAt(cursor: string): Promise<ExportPosition['bucket']> {
    const [order, position] = decodeOrder(cursor)
    if (!this.#failover.isCluster || this.#remaining !== undefined || order === 'key' || !position.startsWith('a'))
      return undefined
    this.#buckets ??= await this.#fetchBuckets()
    const key = decodeCursor(position)
    // Of the prefixes that a key has, the longest sorts last.
    const bucket = this.#buckets.findLast(({ prefix }) => comparePrefix(key, 0, key.length, Buffer.from(prefix)) === 0)
    if (bucket?.kind !== 'multi-master' || this.#tried.has(bucket.prefix)) return undefined
    // The key's bucket has changed since it was listed.
    if (order !== 'store' && placeIn(order) !== Buffer.byteLength(bucket.prefix)) return undefined
    this.#tried.add(bucket.prefix)
    const prefix = this.#prefix?.startsWith(bucket.prefix) ? this.#prefix : bucket.prefix
    // Test whether the bucket can be read by hash slot range, by requesting one record. The bucket may have been
    // deleted (400), and the user may lack permission to list the entire bucket (403).
    const { status } = await this.#failover.read({ path: this.#pathOf(prefix, 0, cursor, 1), accept: [400, 403] })
    const ranges = Array.from({ length: rangeCount }, () => ({ cursor, isDone: false }))
    return status === 200 ? { prefix, ranges, turn: 0 } : undefined
  }

  async #fetchBuckets(): Promise<BucketResponse[]> {
    const { status, body } = await this.#failover.read({ path: '/api/v1/buckets', accept: [403] })
    return status === 200 ? JSON.parse(body.toString()).buckets : []
  }

  #pathOf(prefix: string, range: number, cursor: string, limit = pageRecords): string {
    return `${listPath(prefix, limit, cursor)}&slots=${range * rangeSlots}-${(range + 1) * rangeSlots - 1}&nested=false`
  }

  #read(path: string, slot?: number, accept?: number[]): Promise<HttpResponse> {
    const page = this.#failover.read(
      { path: `${path}&databases=true`, headers: { accept: 'application/x-ndjson' }, accept },
      slot,
    )
    // Avoid an unhandled rejection. A failed prefetch is reported when it is awaited, after the preceding pages have
    // been written.
    page.catch(() => {})
    return page
  }
}
