import { Buffer } from 'node:buffer'
import { compareBytes, databaseOfKey, isHiddenKey, isOfCollection } from '@caskade/engine'
import { type BackupRecord, decodeRecords, encodeRecords, stateRecord } from './backup-record-format.js'
import { bucketOfKey, withBucketOfKey } from './bucket-layout.js'
import type { PieceChanges } from './change-sort.js'
import type { BucketSettings, DatabaseSettings, Move } from './repository.js'

/*
 * How a restore treats keys that may have changed their store since the base. Their last change wins, whichever kind of
 * piece has it. See docs/internals/backup-formats.md#keys-that-move.
 */

/** Returns a test of whether a stored key is one of those of the moves. */
export function movedKeyTest(moves: readonly Move[]): (key: Uint8Array) => boolean {
  const prefixes = moves.map(({ prefix }) => Buffer.from(prefix))
  return (key) =>
    prefixes.some((prefix) => compareBytes(key.subarray(0, prefix.length), prefix) === 0) &&
    databaseOfKey(key) === 0 &&
    !isHiddenKey(key)
}

export const changesWithin = ({ records, from, to }: PieceChanges): IteratorObject<BackupRecord, undefined> =>
  decodeRecords(records).filter(({ time }) => from < time && time <= to)

/** Adds the strong changes of the moved keys to the multi-master changes, as states and in the order of their commits. */
export async function* withMovedChanges(
  multiMaster: AsyncIterable<PieceChanges>,
  strong: AsyncIterable<PieceChanges>,
  moves: readonly Move[],
): AsyncGenerator<PieceChanges, undefined> {
  const isMoved = movedKeyTest(moves)
  const pieces = multiMaster[Symbol.asyncIterator]()
  let pending: BackupRecord[] = []
  let readTo = 0
  try {
    for await (const piece of strong) {
      while (readTo < piece.to) {
        const { done, value } = await pieces.next()
        if (!done) pending = pending.concat(changesWithin(value).toArray())
        readTo = done ? Number.POSITIVE_INFINITY : value.to
      }
      const states = changesWithin(piece)
        .filter(({ kind, key }) => kind === 'deleteRange' || isMoved(key))
        .map((each) =>
          each.kind === 'put' ? stateRecord(each.key, encodeRecords([{ ...each, time: 0 }]), each.time) : each,
        )
        .toArray()
        .concat(pending.filter(({ time }) => time <= piece.to))
      pending = pending.filter(({ time }) => time > piece.to)
      yield { ...piece, records: encodeRecords(states.sort((a, b) => a.time - b.time)) }
    }
  } finally {
    await pieces.return?.()
  }
}

/** Returns the records of a moved key's state for a bucket of the given kind. */
export function stateAs(isMultiMaster: boolean, state: Uint8Array): Uint8Array {
  const records = [...decodeRecords(state)]
  // Only a gap in the multi-master changes leaves a strong key with siblings, and only an expired collection can move.
  return encodeRecords(
    isMultiMaster
      ? records.filter(({ tag }) => !isOfCollection(tag)).map((each) => ({ ...each, kind: 'sibling' }))
      : records.slice(0, 1).map((each) => ({ ...each, kind: 'put' })),
  )
}

function holds(bucket: BucketSettings | undefined, values: readonly BackupRecord[]): boolean {
  if (bucket?.kind !== 'multi-master') return values.length === 1
  return values.length <= (bucket.siblingsMax ?? 1) && !isOfCollection(values[0]!.tag)
}

/**
 * Returns `buckets`, changed so that they can hold what a move has written to a key. `later` are the buckets some time
 * afterwards. If these cannot hold it either, no runner has seen the bucket that did, and the prefix gets one that can.
 */
function withRoomFor(
  buckets: readonly BucketSettings[],
  later: readonly BucketSettings[],
  { prefix }: Move,
  { key, value }: BackupRecord,
): readonly BucketSettings[] {
  const values = [...decodeRecords(value)]
  const [own, next] = [bucketOfKey(buckets, key), bucketOfKey(later, key)]
  const becomesMultiMaster =
    values[0]!.kind === 'sibling' && own?.kind !== 'multi-master' && next?.kind === 'multi-master'
  if (holds(own, values) && !becomesMultiMaster) return buckets
  if (holds(next, values)) return withBucketOfKey(buckets, later, key)
  const longest = [prefix, own?.prefix ?? ''].sort().at(-1)!
  const roomy: BucketSettings =
    values.length > 1
      ? { prefix: longest, kind: 'multi-master', rule: 'siblings', siblingsMax: values.length }
      : { prefix: longest, kind: 'strong' }
  return withBucketOfKey(buckets, [roomy], key)
}

/**
 * Returns the buckets at `time`, from the settings before and after it. `puts` are the states that were written between
 * the earlier settings and `time`, as `withMovedChanges` gives them.
 */
export async function bucketsOfMovedKeys(
  earlier: DatabaseSettings,
  later: DatabaseSettings,
  puts: AsyncIterable<BackupRecord>,
  time: number,
): Promise<readonly BucketSettings[]> {
  const moves = later.moves!.map((move) => {
    const hasEnded = (move.endTime ?? Number.POSITIVE_INFINITY) <= time
    return { ...move, hasEnded, has: movedKeyTest([move]) }
  })
  let { buckets } = earlier
  for (const { prefix, endTime, hasEnded } of moves)
    if (hasEnded && !earlier.moves?.some((known) => known.endTime === endTime))
      buckets = withBucketOfKey(buckets, later.buckets, Buffer.from(prefix))
  for await (const put of puts) {
    const own = moves.filter(({ has }) => has(put.key))
    if (own.length > 0 && !own.some(({ hasEnded, endTime }) => hasEnded && put.time <= endTime!))
      buckets = withRoomFor(buckets, later.buckets, own.at(-1)!, put)
  }
  return buckets
}
