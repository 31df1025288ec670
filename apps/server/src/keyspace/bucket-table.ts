import {
  type Bucket,
  type BucketPrefix,
  changesStore,
  hiddenKeys,
  isLeft,
  type KeyMove,
  parentOf,
  type Topology,
} from '@caskade/cluster/internal'
import { compareBytes, databaseKeys, isOfCollection } from '@caskade/engine'
import { restoreKey } from '@caskade/engine/internal'
import { hasKeys, intersection, isInRange, type KeyRange, keyName, rangeUnder } from './keys.js'
import { boundsOfMove, HeldKeys, joined, overlaps } from './moving-keys.js'
import { misfitReason, siblingsMaxIn } from './record-fit.js'
import { RequestError } from './request-error.js'

export interface KeyBucket extends Omit<BucketPrefix, 'state'> {
  /** Only an active bucket accepts requests. `closed` is the state of the keys that a move is copying. */
  readonly state: 'creating' | 'active' | 'deleting' | 'closed'
  /** Set for strong keys that move to or from this bucket. They take only what it can hold: see `BucketTable.copied`. */
  readonly mustFit?: MultiMasterBucket
  /** Set for the work of a move, which may use any key of the bucket's store for as long as this is the latest step. */
  readonly moveStep?: number
  /** The prefix as bytes. */
  readonly bytes: Buffer
  /** The multi-master replication settings, or `undefined` for a strong bucket. */
  readonly replication: Bucket | undefined
}

export interface MultiMasterBucket extends KeyBucket {
  readonly replication: Bucket
}

export const isMultiMaster = (bucket: KeyBucket | undefined): bucket is MultiMasterBucket =>
  bucket?.replication !== undefined

/** A range of keys that all belong to one bucket. It ends where the next span begins. */
export interface KeySpan extends KeyRange {
  /** `undefined` for strong keys without a bucket. */
  readonly bucket: KeyBucket | undefined
}

/** The topology's move. Its source or target is the enclosing bucket, or `undefined`, if the prefix has none there. */
export interface TableMove extends KeyMove {
  readonly source: KeyBucket | undefined
  readonly target: KeyBucket | undefined
  /** The keys that are in the source, and those in the target. Neither includes the keys of nested buckets. */
  readonly leftRanges: readonly KeyRange[]
  readonly movedRanges: readonly KeyRange[]
  /** The source or the target, whichever is sure to hold all the keys. */
  readonly holder: KeyBucket | undefined
}

/**
 * The keys of databases 1 to 15, internal records, and the key that marks an unfinished restore. They belong to no
 * bucket, not even the default one.
 */
const reservedRanges: readonly KeyRange[] = [
  databaseKeys,
  rangeUnder(hiddenKeys),
  { gte: Buffer.from(restoreKey), lt: Buffer.from(`${restoreKey}\0`) },
]

const isReserved = (key: Uint8Array): boolean => reservedRanges.some((range) => isInRange(key, range))

/**
 * Maps keys to the buckets of one topology. The longest matching prefix wins, so the prefixes divide the key space into
 * spans, which a binary search finds. The table is immutable: `LocalMember` builds a new one for each topology.
 */
export class BucketTable {
  /** All buckets, sorted by prefix. One that is moving has its new settings, unless it is being deleted. */
  readonly all: readonly KeyBucket[]
  /** Includes both the source and the target of a move. */
  readonly multiMaster: readonly MultiMasterBucket[]
  readonly move: TableMove | undefined
  /** The window of the move. */
  readonly held: HeldKeys | undefined
  /**
   * The table without the buckets that are being created. It says where existing keys are stored, so listings use it.
   */
  readonly stored: BucketTable
  /**
   * Like `stored`, but with all moving keys in the move's `holder`. Backups and exports have these buckets.
   */
  readonly copied: BucketTable
  readonly #spans: readonly KeySpan[]
  /** For each span, its bucket as a request finds it. */
  readonly #requested: readonly (KeyBucket | undefined)[]
  /** For each byte, the first and the last span of the keys that begin with it. Most bytes have only one span. */
  readonly #firstSpans: Int32Array
  readonly #lastSpans: Int32Array

  constructor({ prefixes = [], buckets, keyMove }: Pick<Topology, 'prefixes' | 'buckets' | 'keyMove'>) {
    const sorted = prefixes.toSorted((a, b) => Buffer.from(a.prefix).compare(Buffer.from(b.prefix)))
    const both = sorted.map(
      ({ state, ...each }): KeyBucket => ({
        ...each,
        state: state === 'leaving' || state === 'arriving' ? 'active' : state,
        bytes: Buffer.from(each.prefix),
        replication: buckets.find(({ name }) => name === each.multiMaster),
      }),
    )
    const before = both.filter((_, i) => sorted[i]!.state !== 'arriving')
    const after = both.filter((_, i) => sorted[i]!.state !== 'leaving')
    this.all = both.filter((each) => after.includes(each) || after.every(({ prefix }) => prefix !== each.prefix))
    this.multiMaster = both.filter(isMultiMaster)
    const spans = spansOf(both, keyMove && { ...keyMove, before, after })
    this.#spans = spans
    this.move = keyMove && this.#moveOf(keyMove, before, after)
    this.held = keyMove?.window && new HeldKeys(keyMove.window)
    this.#requested = spans.map((span) => this.#asRequested(span))
    this.#firstSpans = Int32Array.from({ length: 256 }, (_, byte) =>
      spanOf(spans, Uint8Array.of(byte), 0, 1, 0, spans.length - 1),
    )
    // The span of the next byte, unless that span begins exactly there.
    this.#lastSpans = this.#firstSpans.map((_, byte) => {
      const next = this.#firstSpans[byte + 1]
      return next === undefined ? spans.length - 1 : spans[next]!.gte[0] === byte + 1 ? next - 1 : next
    })
    const created = prefixes.filter(({ state }) => state !== 'creating')
    this.stored =
      created.length === prefixes.length
        ? this
        : new BucketTable({ prefixes: created, buckets, ...(keyMove && { keyMove }) })
    const omitted = this.move && (this.move.holder === this.move.target ? 'leaving' : 'arriving')
    this.copied =
      omitted === undefined
        ? this.stored
        : new BucketTable({ prefixes: created.filter(({ state }) => state !== omitted), buckets })
  }

  #moveOf(move: KeyMove, before: readonly KeyBucket[], after: readonly KeyBucket[]): TableMove {
    const { prefix } = move
    const [source, target] = [before, after].map(
      (buckets) => buckets.find((each) => each.prefix === prefix) ?? parentOf(buckets, prefix),
    )
    const ranges = Object.groupBy(this.#ownSpans(prefix), ({ gte }) => (isLeft(move, keyName(gte)) ? 'left' : 'moved'))
    const placed = {
      ...move,
      source,
      target,
      leftRanges: joined(ranges.left ?? []),
      movedRanges: joined(ranges.moved ?? []),
    }
    return { ...placed, holder: holdsAllInTarget(placed) ? target : source }
  }

  #asRequested({ gte, bucket }: KeySpan): KeyBucket | undefined {
    const { move, held } = this
    if (!move?.leftRanges.length || !this.isMoving(gte)) return bucket
    const { prefix, source, target } = move
    const strong = { prefix, bytes: Buffer.from(prefix), multiMaster: '', replication: undefined, ttlMs: 0, since: 0 }
    const own: KeyBucket = bucket ?? { ...strong, state: 'active' }
    if (held?.phase === 'closed' && held.has(gte)) return { ...own, state: 'closed' }
    return isMultiMaster(own) ? own : { ...own, mustFit: [source, target].find(isMultiMaster)! }
  }

  /** Returns the keys with the prefix, except those of nested buckets. */
  ownRanges(prefix: string): KeyRange[] {
    return joined(this.#ownSpans(prefix))
  }

  #ownSpans(prefix: string): KeySpan[] {
    const spans = this.spansIn(rangeUnder(Buffer.from(prefix)))
    return spans.filter(({ bucket }) => (bucket?.prefix.length ?? 0) <= prefix.length)
  }

  /** Whether the key is part of the move, whichever store has it now. */
  isMoving(key: Uint8Array): boolean {
    return this.#movingRanges.some((range) => isInRange(key, range))
  }

  isMovingIn(range: KeyRange): boolean {
    return this.#movingRanges.some((each) => overlaps(each, range))
  }

  get #movingRanges(): KeyRange[] {
    return this.move === undefined ? [] : [...this.move.leftRanges, ...this.move.movedRanges]
  }

  named(prefix: string): KeyBucket | undefined {
    return this.all.find((each) => each.prefix === prefix)
  }

  /** Returns the bucket of a stored key, or `undefined` if the key is strong and has no bucket. */
  of(key: Uint8Array, start = 0, end: number = key.length): KeyBucket | undefined {
    if (start === end) return this.#requested[0]
    const first = this.#firstSpans[key[start]!]!
    const last = this.#lastSpans[key[start]!]!
    return this.#requested[first === last ? first : spanOf(this.#spans, key, start, end, first, last)]
  }

  /** Returns the key's multi-master bucket, or `undefined` if the key is strong. */
  multiMasterOf(key: Uint8Array, start = 0, end: number = key.length): MultiMasterBucket | undefined {
    const bucket = this.of(key, start, end)
    return isMultiMaster(bucket) ? bucket : undefined
  }

  /** Returns the parts of the range that hold keys of database 0, in ascending order. */
  spansIn(range: KeyRange): KeySpan[] {
    return this.#spans
      .filter(({ gte }) => !isReserved(gte))
      .map((span) => ({ ...intersection(span, range), bucket: span.bucket }))
      .filter(hasKeys)
  }

  /** Returns the multi-master buckets to which keys of the range belong, sorted by prefix. */
  multiMasterIn(range: KeyRange): MultiMasterBucket[] {
    const found = new Set(this.spansIn(range).map(({ bucket }) => bucket))
    return this.multiMaster.filter((bucket) => found.has(bucket))
  }

  /** Whether some keys of database 0 in the range are strong. */
  hasStrongKeysIn(range: KeyRange): boolean {
    return this.spansIn(range).some(({ bucket }) => !isMultiMaster(bucket))
  }
}

/**
 * Whether the target of a move, rather than its source, is sure to hold all its keys. While both have some, that is
 * the one with more siblings, and otherwise the multi-master one.
 */
function holdsAllInTarget({ source, target, window, leftRanges, movedRanges }: Omit<TableMove, 'holder'>): boolean {
  if (leftRanges.length === 0) return true
  if (movedRanges.length === 0 && window === undefined) return false
  const [from, to] = [source, target].map((each) =>
    isMultiMaster(each) ? siblingsMaxIn(each.replication.resolution) : 0,
  )
  return to! >= from!
}

/** Describes which store has which keys, except for how far a move has got. */
export function storeLayoutOf(table: BucketTable | undefined): string {
  const all = table?.all ?? []
  const stores = all.filter((each) => changesStore(all, each)).map((each) => [each.prefix, each.multiMaster])
  return JSON.stringify([stores, table?.move && [table.move.prefix, table.move.source?.multiMaster]])
}

/** Like `storeLayoutOf`, for the keys of a range. */
export function storeLayoutIn(table: BucketTable | undefined, range: KeyRange): string {
  const byStore = Object.groupBy(table?.spansIn(range) ?? [], ({ bucket }) => bucket?.multiMaster ?? '')
  const textOf = ({ gte, lt }: KeyRange): (string | undefined)[] => [keyName(gte), lt && keyName(lt)]
  return JSON.stringify(
    Object.entries(byStore).flatMap(([name, spans]) => (name ? [name, joined(spans!).map(textOf)] : [])),
  )
}

/** A move, with the buckets that apply to the keys in its source and in its target. */
type SpanMove = KeyMove & Record<'before' | 'after', readonly KeyBucket[]>

function spansOf(buckets: readonly KeyBucket[], move?: SpanMove): KeySpan[] {
  const bounds = [rangeUnder(new Uint8Array()), ...buckets.map(({ bytes }) => rangeUnder(bytes)), ...reservedRanges]
    .flatMap(({ gte, lt }) => (lt === undefined ? [gte] : [gte, lt]))
    .concat(move === undefined ? [] : boundsOfMove(move))
    .sort(compareBytes)
    .filter((bound, i, all) => i === 0 || compareBytes(all[i - 1]!, bound) !== 0)
  // Of the prefixes that a key has, the longest sorts last.
  const bucketOf = (key: Uint8Array) =>
    (move?.[isLeft(move, keyName(key)) ? 'before' : 'after'] ?? buckets).findLast(
      ({ bytes }) => comparePrefix(key, 0, key.length, bytes) === 0,
    )
  return bounds.map((gte, i) => ({ gte, lt: bounds[i + 1], bucket: isReserved(gte) ? undefined : bucketOf(gte) }))
}

/** Returns the index of the span that has the key, which must be one of the spans from `low` to `high`. */
function spanOf(
  spans: readonly KeySpan[],
  key: Uint8Array,
  start: number,
  end: number,
  low: number,
  high: number,
): number {
  while (low < high) {
    const middle = (low + high + 1) >> 1
    if (comparePrefix(key, start, end, spans[middle]!.gte) < 0) high = middle - 1
    else low = middle
  }
  return low
}

/**
 * Returns 0 if the key has the prefix. Otherwise the result is negative if the key sorts before all keys with the
 * prefix, and positive if it sorts after them.
 */
export function comparePrefix(key: Uint8Array, start: number, end: number, prefix: Uint8Array): number {
  const length = Math.min(end - start, prefix.length)
  let i = 0
  while (i < length && key[start + i] === prefix[i]) i++
  return i < length ? key[start + i]! - prefix[i]! : length - prefix.length
}

export const bucketLabel = ({ prefix }: Pick<KeyBucket, 'prefix'>): string =>
  prefix === '' ? 'default bucket' : `bucket ${JSON.stringify(prefix)}`

/** Ends the errors of requests that need a strong bucket. */
export const strongBucketAdvice = 'give such keys a strong bucket with "caskade bucket put PREFIX --kind strong"'

/** The other way out for Redis clients. The package and HTTP reach only database 0. */
export const databaseAdvice = 'use one of the Redis databases 1 to 15, which are always strong, but have no indexes'
/** The same for a script, which without a hash tag would run as a much slower transaction. */
export const scriptAdvice = `${databaseAdvice}. Either way, give the script's keys one hash tag, such as BullMQ's option prefix: '{mail}' with the bucket '{mail}:'`
/** The other way out of a request with the consistency level `strong`. */
export const quorumAdvice = 'use the consistency quorum, which sees every acknowledged write if r + w > n'

export const needsStrongMessage = (what: string, bucket: Pick<KeyBucket, 'prefix'>, alternative?: string): string =>
  `${what} needs a strong bucket, but the key is in the multi-master ${bucketLabel(bucket)}: ${strongBucketAdvice}` +
  (alternative === undefined ? '' : `, or ${alternative}`)

export const needsStrongError = (what: string, bucket: KeyBucket, alternative?: string): RequestError =>
  new RequestError('CASKADE_WRONG_BUCKET_KIND', needsStrongMessage(what, bucket, alternative))

export const bucketChangingError = (bucket: Pick<KeyBucket, 'prefix'>): RequestError =>
  new RequestError('CASKADE_UNAVAILABLE', `the ${bucketLabel(bucket)} is being changed: try again`)

/** Throws unless a record of a strong key fits into the key's `mustFit`. */
export function checkFit(bucket: MultiMasterBucket, record: Parameters<typeof misfitReason>[0]): void {
  if (misfitReason(record, bucket.replication.resolution) === undefined) return
  throw new RequestError(
    'CASKADE_WRONG_BUCKET_KIND',
    `${isOfCollection(record.tag) ? 'A collection' : 'Such a long key, value or expiry'} needs a strong bucket, but the ` +
      `key is moving to or from the multi-master ${bucketLabel(bucket)}: wait until the move has ended, and if needed ` +
      strongBucketAdvice,
  )
}
