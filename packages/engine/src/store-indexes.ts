import type { ErrorCode } from './errors.js'
import type { Entry } from './store.js'

/** In ascending order: `null`, `false`, `true`, numbers, and strings by their UTF-8 bytes. */
export type IndexValue = null | boolean | number | string

export interface IndexDefinition {
  /** Only records whose keys begin with this. Default: all. */
  readonly prefix?: string | undefined
  /** One to four. Each is the name of a member, or several names with dots between them. */
  readonly paths: readonly string[]
}

export interface IndexQuery {
  /** The values at the first paths. */
  readonly eq?: readonly IndexValue[] | undefined
  /** These five are for the value at the next path. */
  readonly gt?: IndexValue | undefined
  readonly gte?: IndexValue | undefined
  readonly lt?: IndexValue | undefined
  readonly lte?: IndexValue | undefined
  readonly startsWith?: string | undefined
  /** From the last value to the first. */
  readonly reverse?: boolean | undefined
  /** At most so many records. */
  readonly limit?: number | undefined
  /** Goes on after an earlier page of the same query. */
  readonly cursor?: string | undefined
}

export interface IndexPage {
  readonly entries: Entry[]
  /** Absent: no record follows. Otherwise some may, also if this page is short or empty. */
  readonly cursor?: string | undefined
}

export interface IndexStatus {
  readonly name: string
  readonly prefix: string
  readonly paths: readonly string[]
  /** Until then, queries fail. */
  readonly isReady: boolean
  /** While it is not ready: about so many of the records that existed have been indexed. */
  readonly scanned?: number
  /** Why it is not being built now, such as a full disk. */
  readonly problem?: { readonly code: ErrorCode; readonly message: string }
  /** Records that lack entries because of a limit. Each count stops at 10,000, and is 0 until the index is ready. */
  readonly skipped: {
    /** Only the first 1,000 different elements of their array have entries, or as many as take 256 KiB. */
    readonly longArrays: number
    /** They have arrays at two paths, and no entry. */
    readonly twoArrays: number
    /** Their keys have more than 4,096 bytes, and they have no entry. */
    readonly longKeys: number
    /** Only with `hint`: the records that it is about. At most 100 are looked at. */
    readonly unmatched?: number
  }
  /** Only if it has no entries although there are records under its prefix: why, in words for people. */
  readonly hint?: string
}

/** One step of the comparison of an index with the records. */
export interface IndexCheck {
  /** So many were looked at in this step. */
  readonly records: number
  readonly entries: number
  /** Keys of records that lack an entry. */
  readonly missing: Uint8Array[]
  /** Keys of records that have an entry which their value does not give. */
  readonly extra: Uint8Array[]
  /** For the next step. Absent: this was the last. */
  readonly cursor?: string | undefined
}

/** Secondary indexes: docs/guides/indexes.md. Wrong arguments are a `TypeError` or `RangeError`. */
export interface StoreIndexes {
  /**
   * Resolves when the definition is stored; existing records are then indexed in the background. False: it was there already.
   * Throws `CASKADE_INDEX_EXISTS` if the name has another definition.
   */
  create(name: string, definition: IndexDefinition): Promise<boolean>
  /** False: there was none. */
  drop(name: string): Promise<boolean>
  /** In the order of their creation. */
  list(): Promise<IndexStatus[]>
  /**
   * One page: at most 1,000 records, and about 1 MiB. Throws `CASKADE_UNKNOWN_INDEX`, `CASKADE_INDEX_NOT_READY` or
   * `CASKADE_BAD_CURSOR`.
   */
  query(name: string, query?: IndexQuery): Promise<IndexPage>
  /** Writes may go on meanwhile. */
  check(name: string, cursor?: string): Promise<IndexCheck>
}
