import type { StoredRecord } from '@caskade/client'
import {
  CaskadeError,
  checkIndexQuery,
  checkOptionsObject,
  type IndexQuery,
  type StoreIndexes,
  sleep,
} from '@caskade/engine'
import { checkOptions } from './call-options.js'
import type { Entry, IndexOptions, Key, QueryOptions, QueryResults } from './database.js'
import type { Encodings } from './record-codec.js'

// The calls on indexes that a directory and a server share.

const pollMsMax = 250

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

export class IndexResults<T, K extends Key> implements QueryResults<Entry<T, K>> {
  readonly #indexes: StoreIndexes
  readonly #name: string
  readonly #query: IndexQuery
  readonly #toResult: (record: StoredRecord) => Entry<T, K>

  constructor(
    indexes: StoreIndexes,
    name: string,
    options: (QueryOptions & Encodings) | undefined,
    decode: (record: StoredRecord, options: Encodings) => Entry<unknown, K>,
  ) {
    checkOptionsObject('query', options)
    const { encoding, ...query } = options ?? {}
    const asBytes = { encoding }
    checkOptions('get', asBytes)
    checkIndexQuery(query)
    this.#indexes = indexes
    this.#name = name
    this.#query = query
    this.#toResult = (record) => decode(record, asBytes) as Entry<T, K>
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Entry<T, K>, undefined> {
    let { limit = Number.POSITIVE_INFINITY, cursor } = this.#query
    do {
      const page = await this.#indexes.query(this.#name, { ...this.#query, limit, cursor })
      for (const record of page.entries) yield this.#toResult(record)
      limit -= page.entries.length
      cursor = page.cursor
    } while (cursor !== undefined && limit > 0)
  }

  async page(): Promise<{ entries: Entry<T, K>[]; cursor: string | undefined }> {
    const entries: Entry<T, K>[] = []
    const { limit = Number.POSITIVE_INFINITY } = this.#query
    for (let query = this.#query; ; ) {
      const { entries: found, cursor } = await this.#indexes.query(this.#name, query)
      for (const record of found) entries.push(this.#toResult(record))
      if (cursor === undefined || entries.length >= limit) return { entries, cursor }
      query = { ...query, limit: limit - entries.length, cursor }
    }
  }

  async toArray(): Promise<Entry<T, K>[]> {
    return (await this.page()).entries
  }
}
