import {
  CaskadeError,
  checkIndexQuery,
  checkOptionsObject,
  type IndexQuery,
  type StoreIndexes,
  sleep,
} from '@caskade/engine'
import { type DatabaseEnv, queryDirectly, yieldIfDue } from '@caskade/engine/internal'
import { checkOptions } from './call-options.js'
import type { Entry, IndexOptions, Key, QueryOptions, QueryResults } from './database.js'
import { QuerySink } from './query-sink.js'
import type { Encodings, RecordDecoder } from './record-codec.js'

// The index calls that embedded and remote databases share.

const pollMsMax = 250

/** Stores the index definition, then polls until the background build is complete. */
export async function createIndex(indexes: StoreIndexes, name: string, options: IndexOptions<unknown>): Promise<void> {
  await indexes.create(name, options)
  for (let pollMs = 1; ; pollMs = Math.min(2 * pollMs, pollMsMax)) {
    const index = (await indexes.list()).find((each) => each.name === name)
    if (index === undefined)
      throw new CaskadeError('CASKADE_UNKNOWN_INDEX', `the index ${name} was dropped before it was ready`)
    if (index.problem !== undefined) throw new CaskadeError(index.problem.code, index.problem.message)
    if (index.isReady) return
    await sleep(pollMs)
  }
}

interface ResultPage<R> {
  readonly entries: R[]
  cursor(): string | undefined
}

/** The results of `Database.query`, which are read from the index one page at a time. */
export class IndexResults<T, K extends Key> implements QueryResults<Entry<T, K>> {
  readonly #indexes: StoreIndexes
  readonly #name: string
  readonly #query: IndexQuery
  readonly #decoder: RecordDecoder<K>
  readonly #encodings: Encodings
  readonly #env: DatabaseEnv | undefined

  /** Only an embedded database passes `env`, which enables the synchronous fast path in `#readDirectly`. */
  constructor(
    indexes: StoreIndexes,
    name: string,
    options: (QueryOptions & Encodings) | undefined,
    decoder: RecordDecoder<K>,
    env?: DatabaseEnv,
  ) {
    checkOptionsObject('query', options)
    const { encoding, ...query } = options ?? {}
    const asBytes = { encoding }
    checkOptions('get', asBytes)
    checkIndexQuery(query)
    this.#indexes = indexes
    this.#name = name
    this.#query = query
    this.#decoder = decoder
    this.#encodings = asBytes
    this.#env = env
  }

  #readDirectly(query: IndexQuery): ResultPage<Entry<T, K>> | undefined {
    if (this.#env === undefined) return undefined
    const sink = new QuerySink(this.#decoder, this.#encodings)
    const cursor = queryDirectly(this.#env, this.#name, query, sink)
    return cursor && { entries: sink.finish() as Entry<T, K>[], cursor }
  }

  async #fetchPage(query: IndexQuery): Promise<ResultPage<Entry<T, K>>> {
    const page = await this.#indexes.query(this.#name, query)
    const entries = page.entries.map((record) => this.#decoder.entry(record, this.#encodings) as Entry<T, K>)
    return { entries, cursor: () => page.cursor }
  }

  /** Counts the records that an embedded database has read, because it may have read them without yielding. */
  #yieldIfDue<R>(result: R, records: number): R | Promise<R> {
    return this.#env === undefined ? result : yieldIfDue(result, records)
  }

  /** Returns the query for the next page, or `undefined` if the results or the limit are exhausted. */
  #nextQuery(query: IndexQuery, page: ResultPage<unknown>): IndexQuery | undefined {
    const limit = (query.limit ?? Number.POSITIVE_INFINITY) - page.entries.length
    const cursor = limit > 0 ? page.cursor() : undefined
    return cursor === undefined ? undefined : { ...query, limit, cursor }
  }

  /** Each record is decoded only when the loop reaches it. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Entry<T, K>, undefined> {
    for (let query: IndexQuery | undefined = this.#query; query !== undefined;) {
      const { entries, cursor } = await this.#indexes.query(this.#name, query)
      await this.#yieldIfDue(undefined, entries.length)
      for (const record of entries) yield this.#decoder.entry(record, this.#encodings) as Entry<T, K>
      query = this.#nextQuery(query, { entries, cursor: () => cursor })
    }
  }

  async #readAll<R>(resultOf: (entries: Entry<T, K>[], last: ResultPage<unknown>) => R): Promise<R> {
    let entries: Entry<T, K>[] | undefined
    for (let query = this.#query; ;) {
      const page = this.#readDirectly(query) ?? (await this.#fetchPage(query))
      const next = this.#nextQuery(query, page)
      if (entries === undefined) entries = page.entries
      else entries.push(...page.entries)
      if (next === undefined) return this.#yieldIfDue(resultOf(entries, page), page.entries.length)
      await this.#yieldIfDue(undefined, page.entries.length)
      query = next
    }
  }

  page(): Promise<{ entries: Entry<T, K>[]; cursor: string | undefined }> {
    return this.#readAll((entries, last) => ({ entries, cursor: last.cursor() }))
  }

  toArray(): Promise<Entry<T, K>[]> {
    return this.#readAll((entries) => entries)
  }

  async explain(): Promise<string | undefined> {
    return this.#yieldIfDue(await this.#indexes.explain(this.#name, this.#query), 1)
  }
}
