import type { SortedMembers } from '@caskade/engine'
import { scoreAt, scoreBytes } from '@caskade/engine/internal'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { readInteger } from '../../integer-text.js'
import type { ReplyWriter } from '../../reply-writer.js'
import { integerAt, type Ranks, ranksOf, readDouble, readShortDecimal, syntaxError } from './arguments.js'

/* Sorted set ranges: by rank, by score, or lexicographic among members with equal scores. */

export type RangeKind = 'rank' | 'score' | 'lex'

/** A parsed range. Calling it with a sorted set returns the ranks of the matching members. */
export type Range = (members: SortedMembers) => Ranks

/** A parsed range bound. Calling it with a sorted set returns the number of members before the bound. */
type Bound = (members: SortedMembers) => number

/**
 * Parses the score in a bound argument, after skipping its first `skipped` bytes. Returns NaN if the score is invalid.
 */
function boundScore(args: CommandArguments, index: number, skipped: number): number {
  const short = readShortDecimal(args.bytes, args.start(index) + skipped, args.end(index))
  if (!Number.isNaN(short)) return short
  if (args.is(index, '+inf')) return Number.POSITIVE_INFINITY
  if (args.is(index, '-inf')) return Number.NEGATIVE_INFINITY
  const integer = readInteger(args.bytes, args.start(index) + skipped, args.end(index))
  if (Number.isSafeInteger(integer)) return integer
  const text = args.text(index).slice(skipped)
  return text === '' ? 0 : readDouble(text.trimStart())
}

function scoreBound(args: CommandArguments, index: number, isMax: boolean): Bound {
  const isOpen = args.length(index) > 0 && args.bytes[args.start(index)] === 0x28
  const score = boundScore(args, index, Number(isOpen))
  if (Number.isNaN(score)) throw new RangeError('min or max is not a float')
  return (members) => (isOpen === isMax ? members.rankOf(score) : members.rankAfter(score))
}

function lexBound(args: CommandArguments, index: number, isMax: boolean): Bound {
  const bytes = args.view(index)
  if (args.is(index, '-')) return () => 0
  if (args.is(index, '+')) return ({ size }) => size
  const isOpen = bytes[0] === 0x28
  if (!isOpen && bytes[0] !== 0x5b) throw new RangeError('min or max not valid string range item')
  const member = isOpen === isMax ? bytes.subarray(1) : Buffer.concat([bytes.subarray(1), Buffer.of(0)])
  return (members) => {
    if (members.size === 0) return 0
    const at = (rank: number) => [...members.range(rank, 1)][0]!
    const { score } = at(0)
    if (score === at(members.size - 1).score) return members.rankOf(score, member)
    // As in Redis, a lexicographic range also works with unequal scores, provided that the members are still in byte
    // order.
    let [low, high] = [0, members.size]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (Buffer.compare(at(middle).member, member) < 0) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** Parses a range from arguments `index` and `index + 1`. With `isReverse`, the high end comes first. */
export function rangeAt(args: CommandArguments, index: number, kind: RangeKind, isReverse = false): Range {
  if (kind === 'rank') {
    const [first, last] = [integerAt(args, index), integerAt(args, index + 1)]
    return ({ size }) => {
      const { rank, count } = ranksOf(first, last, size)
      return { rank: isReverse ? size - rank - count : rank, count }
    }
  }
  const bound = kind === 'score' ? scoreBound : lexBound
  const min = bound(args, index + Number(isReverse), false)
  const max = bound(args, index + Number(!isReverse), true)
  return (members) => {
    const end = max(members)
    // Search for the minimum last, so that the cursor stays near the first member, which is usually read next.
    const rank = min(members)
    return { rank, count: Math.max(0, end - rank) }
  }
}

/**
 * The options that a range command's name implies, such as reverse order for ZREVRANGE. If `kind` or `isReverse` is
 * undefined, an argument such as BYSCORE or REV may set it.
 */
export interface RangeForm {
  readonly kind?: RangeKind
  readonly isReverse?: boolean
  readonly stores?: boolean
}

export interface Selection {
  readonly hasScores: boolean
  readonly isReverse: boolean
  readonly range: Range
}

/** Parses the bounds and options of ZRANGE or one of its variants. The bounds begin at argument `index`. */
export function selectionAt(args: CommandArguments, index: number, form: RangeForm): Selection {
  let { kind, isReverse } = form
  let hasScores = false
  let offset = 0
  let limit = -1
  for (let i = index + 2; i < args.count; i++) {
    if (!form.stores && args.is(i, 'withscores')) hasScores = true
    else if (args.is(i, 'limit') && i + 2 < args.count) {
      offset = integerAt(args, ++i)
      limit = integerAt(args, ++i)
    } else if (isReverse === undefined && args.is(i, 'rev')) isReverse = true
    else if (kind === undefined && args.is(i, 'bylex')) kind = 'lex'
    else if (kind === undefined && args.is(i, 'byscore')) kind = 'score'
    else throw syntaxError()
  }
  kind ??= 'rank'
  if (kind === 'rank' && limit !== -1)
    throw new RangeError('syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX')
  if (kind === 'lex' && hasScores)
    throw new RangeError('syntax error, WITHSCORES not supported in combination with BYLEX')
  const range = rangeAt(args, index, kind, isReverse)
  const skipped = kind === 'rank' ? 0 : offset < 0 ? Number.POSITIVE_INFINITY : offset
  return {
    hasScores,
    isReverse: isReverse === true,
    range(members) {
      const all = range(members)
      const count = Math.max(0, Math.min(all.count - skipped, limit < 0 ? all.count : limit))
      const rank = isReverse ? all.rank + all.count - skipped - count : all.rank + skipped
      return { rank, count }
    },
  }
}

/**
 * Writes the array header for `count` members. Returns whether each member must be nested in an array with its score
 * (RESP3).
 */
export function beginMembers(out: ReplyWriter, count: number, hasScores: boolean): boolean {
  out.array(hasScores && out.protocol === 2 ? 2 * count : count)
  return hasScores && out.protocol === 3
}

/** Writes the members in a rank range to the reply, highest first if `isReverse` is set. */
export function writeMembers(
  out: ReplyWriter,
  { byScore }: SortedMembers,
  { rank, count }: Ranks,
  isReverse: boolean,
  hasScores: boolean,
  isPaired: boolean,
): void {
  const { cursor } = byScore
  if (count > 1) cursor.seekRank(isReverse ? rank + count : rank)
  for (let i = 0; i < count; i++) {
    // `byScore.show` moves the B-tree cursor to the member and leaves it there, so a pop can delete the member without
    // a second tree search.
    if (count === 1) byScore.show(rank)
    else cursor.advance(isReverse)
    if (isPaired) out.array(2)
    out.bulkIn(cursor, cursor.keyStart + scoreBytes, cursor.keyEnd)
    if (hasScores) out.double(scoreAt(cursor.view, cursor.keyStart))
  }
}
