import type { ErrorCode } from '../errors/errors.js'
import type { ExactNumber } from '../tools/json-numbers.js'
import type { Entry } from './store.js'

/**
 * A value that can be indexed. Values sort in this order: `null`, `false`, `true`, numbers, then strings by their UTF-8
 * bytes.
 */
export type IndexValue = null | boolean | number | bigint | ExactNumber | string

/** Defines which records a secondary index covers, and which of their JSON fields it orders them by. */
export interface IndexDefinition {
  /**
   * Indexes only records whose keys begin with this string, of at most 1,024 bytes.
   * @default '' (all keys)
   */
  readonly prefix?: string | undefined
  /** One to four JSON fields to index, in sort order. Use dots for nested fields, as in `customer.id`, which also finds a field with that name. */
  readonly paths: readonly string[]
}

/**
 * Conditions and paging for `StoreIndexes.query`. `eq` gives exact values for the first indexed JSON fields, and the
 * bounds apply to the next field.
 */
export interface IndexQuery {
  /**
   * Exact values for the first indexed JSON fields, in the order of `IndexDefinition.paths`.
   * @default []
   */
  readonly eq?: readonly IndexValue[] | undefined
  /** Exclusive lower bound for the first indexed JSON field that has no value in `eq`. */
  readonly gt?: IndexValue | undefined
  /** Inclusive lower bound for the first indexed JSON field that has no value in `eq`. */
  readonly gte?: IndexValue | undefined
  /** Exclusive upper bound for the first indexed JSON field that has no value in `eq`. */
  readonly lt?: IndexValue | undefined
  /** Inclusive upper bound for the first indexed JSON field that has no value in `eq`. */
  readonly lte?: IndexValue | undefined
  /** Required string prefix for the first indexed JSON field that has no value in `eq`. */
  readonly startsWith?: string | undefined
  /**
   * Whether to return results in descending order.
   * @default false
   */
  readonly reverse?: boolean | undefined
  /**
   * Maximum number of records in the page. Values above 1,000 count as 1,000.
   * @default 1000
   */
  readonly limit?: number | undefined
  /** The `cursor` of the previous page, to continue the same query after that page. */
  readonly cursor?: string | undefined
}

/** One page of results from `StoreIndexes.query`. */
export interface IndexPage {
  /** The matching records, in index order. */
  readonly entries: Entry[]
  /**
   * Cursor for the next page, absent if there are no more results. More results may follow even if this page is short
   * or empty.
   */
  readonly cursor?: string | undefined
}

/** The definition and state of a secondary index, as returned by `StoreIndexes.list`. */
export interface IndexStatus {
  /** The name given to `create`. */
  readonly name: string
  /** Key prefix of the indexed records. Empty if the index covers all keys. */
  readonly prefix: string
  readonly paths: readonly string[]
  /** Whether the index is fully built. Until then, queries fail with `CASKADE_INDEX_NOT_READY`. */
  readonly isReady: boolean
  /** Present while an index of release 0.6.0 or older awaits its upgrade, and still misses some records. */
  readonly isOutdated?: true
  /** Approximate number of existing records indexed so far. Present only while the index is being built. */
  readonly scanned?: number
  /** The error that currently blocks the build, such as a full disk. */
  readonly problem?: { readonly code: ErrorCode; readonly message: string }
  /**
   * In a multi-master bucket, the nodes that are building their own entries, by their numbers in `caskade status`. A
   * ready index answers without them, as long as each partition has a read quorum. Absent if there are none.
   */
  readonly buildingNodes?: readonly {
    readonly node: number
    readonly scanned: number
    readonly problem?: { readonly code: ErrorCode; readonly message: string }
  }[]
  /**
   * Counts of records that have no index entries because of a limit, and that every query reads instead. Each count is
   * capped at 10,000, and is 0 until the index is ready.
   */
  readonly skipped: {
    /** Number of records with an array that exceeds 1,000 distinct elements or 256 KiB of index entries. */
    readonly longArrays: number
    /** Number of records with several arrays whose combinations exceed these limits. */
    readonly twoArrays: number
    /** Number of records whose keys exceed 4,096 bytes. */
    readonly longKeys: number
    /**
     * Number of records, at most 100, that were sampled to explain why the index is empty. None of them has an index
     * entry. Present only together with that explanation, `hint`.
     */
    readonly unmatched?: number
  }
  /** A human-readable explanation, present only if the index is empty although records exist under its prefix. */
  readonly hint?: string
}

/** The result of one step of `StoreIndexes.check`, which compares an index with its records. */
export interface IndexCheck {
  /** Number of records checked in this step. */
  readonly records: number
  /** Number of index entries checked in this step. */
  readonly entries: number
  /** Keys of the records that are missing an index entry. */
  readonly missing: Uint8Array[]
  /** Keys of the records that have an index entry which does not match their value. */
  readonly extra: Uint8Array[]
  /** By human-readable reason, the number of this step's records that are not meant to have an entry. */
  readonly unindexed: Readonly<Record<string, number>>
  /** Cursor to pass to the next `check` call, absent after the last step. */
  readonly cursor?: string | undefined
}

/**
 * Secondary indexes on the fields of JSON values, updated atomically with every write. Get them with
 * `indexesOf(store)`. A value is indexed if its bytes are a JSON object, whether it was stored as JSON, text or
 * bytes. Invalid arguments throw a `TypeError` or `RangeError`. See docs/guides/indexes.md.
 */
export interface StoreIndexes {
  /**
   * Creates an index. Resolves to `true` once the definition is stored, or to `false` if an identical index exists.
   * Existing records are then indexed in the background, and `list` shows when the index is ready.
   *
   * @throws `CASKADE_INDEX_EXISTS` if an index of this name has a different definition.
   * @throws `CASKADE_WRONG_STORE` for a Bitcask store, or a cluster member's directory that was opened directly.
   * @throws `CASKADE_READ_ONLY` or `CASKADE_CLOSED` if the store is read-only or closed.
   * @throws `RangeError` if the name or a path is invalid, or the database already has 32 indexes. A name has 1 to 64
   * letters, digits, `_`, `-` or `.`, and does not begin with `.`.
   * @example
   * ```ts
   * import { indexesOf } from '@caskade/engine'
   *
   * await indexesOf(store).create('by-city', { prefix: 'user:', paths: ['address.city'] })
   * ```
   */
  create(name: string, definition: IndexDefinition): Promise<boolean>
  /**
   * Drops an index, and resolves to whether it existed. Its entries are deleted in the background.
   *
   * @throws `CASKADE_READ_ONLY` or `CASKADE_CLOSED` if the store is read-only or closed.
   * @example
   * ```ts
   * import { indexesOf } from '@caskade/engine'
   *
   * if (await indexesOf(store).drop('by-city')) console.log('dropped')
   * ```
   */
  drop(name: string): Promise<boolean>
  /**
   * Lists the indexes with their build state, in order of creation.
   *
   * @throws `CASKADE_WRONG_STORE` for a cluster member's directory that was opened directly.
   * @throws `CASKADE_CLOSED` if the store is closed.
   * @example
   * ```ts
   * import { indexesOf } from '@caskade/engine'
   *
   * for (const { name, isReady } of await indexesOf(store).list()) console.log(name, isReady)
   * ```
   */
  list(): Promise<IndexStatus[]>
  /**
   * Returns one page of the records that match `query`, in index order. A page holds at most 1,000 records and about 1
   * MiB. A query is not a snapshot, so a record that changes between pages may appear twice or not at all.
   *
   * @throws `CASKADE_UNKNOWN_INDEX` if there is no such index.
   * @throws `CASKADE_INDEX_NOT_READY` if the index is still being built.
   * @throws `CASKADE_BAD_CURSOR` if the cursor belongs to another query, or the values of over 2 KiB around it are gone.
   * @throws `CASKADE_WRONG_STORE` for a Bitcask store, or a cluster member's directory that was opened directly.
   * @throws `CASKADE_TOO_LARGE` if the query would have to read too many skipped records, or sort too many long values.
   * @throws `RangeError` if the query has conditions for more paths than the index has.
   * @example
   * ```ts
   * import { indexesOf, sleep } from '@caskade/engine'
   *
   * const indexes = indexesOf(store)
   * await indexes.create('by-age', { prefix: 'user:', paths: ['age'] })
   * while ((await indexes.list()).some(({ isReady }) => !isReady)) await sleep(10)
   * const { entries, cursor } = await indexes.query('by-age', { gte: 18, limit: 20 })
   * console.log(entries.length, cursor === undefined ? 'last page' : 'more may follow')
   * ```
   */
  query(name: string, query?: IndexQuery): Promise<IndexPage>
  /**
   * Resolves to a human-readable hint why a query may find too little or too much: records without an entry, or values
   * of another type than the query's. Resolves to `undefined` if it finds no cause. It throws like `query`.
   *
   * @example
   * ```ts
   * import { indexesOf } from '@caskade/engine'
   *
   * const indexes = indexesOf(store)
   * for (const { name, isReady } of await indexes.list()) if (isReady) console.log(await indexes.explain(name))
   * ```
   */
  explain(name: string, query?: IndexQuery): Promise<string | undefined>
  /**
   * Runs one step of a consistency check between an index and its records. Repeat the call with the returned `cursor`
   * until that is absent. Writes may continue during the check.
   *
   * @throws `CASKADE_UNKNOWN_INDEX` if there is no such index.
   * @throws `CASKADE_INDEX_NOT_READY` if the index is still being built.
   * @throws `CASKADE_BAD_CURSOR` if the cursor belongs to another check.
   * @example
   * ```ts
   * import { indexesOf } from '@caskade/engine'
   *
   * const indexes = indexesOf(store)
   * for (const { name, isReady } of await indexes.list()) {
   *   if (isReady) console.log(await indexes.check(name)) // the first step only
   * }
   * ```
   */
  check(name: string, cursor?: string): Promise<IndexCheck>
}
