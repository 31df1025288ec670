import type { ScoredMember, SortedMembers } from '@caskade/engine'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { ReplyWriter } from '../reply-writer.js'
import { integerAt, type Ranks, ranksOf, readDouble, syntaxError } from './arguments.js'

/* The ranges of sorted sets: by rank, by score, or by the bytes of members with equal scores. */

export type RangeKind = 'rank' | 'score' | 'lex'

/** Finds its members in a set. */
export type Range = (members: SortedMembers) => Ranks

/** How many members are before a bound. */
type Bound = (members: SortedMembers) => number

function scoreBound(args: CommandArguments, index: number, isMax: boolean): Bound {
  const text = args.text(index)
  const isOpen = text[0] === '('
  const number = text.slice(Number(isOpen))
  const score = number === '' ? 0 : readDouble(number.trimStart())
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
    // As in Redis, it also works if the scores differ but keep the members in the order of their bytes.
    let [low, high] = [0, members.size]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (Buffer.compare(at(middle).member, member) < 0) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** From the arguments `index` and `index + 1`. `isBack`: they begin at the high end. */
export function rangeAt(args: CommandArguments, index: number, kind: RangeKind, isBack = false): Range {
  if (kind === 'rank') {
    const [first, last] = [integerAt(args, index), integerAt(args, index + 1)]
    return ({ size }) => {
      const { rank, count } = ranksOf(first, last, size)
      return { rank: isBack ? size - rank - count : rank, count }
    }
  }
  const bound = kind === 'score' ? scoreBound : lexBound
  const [min, max] = [bound(args, index + Number(isBack), false), bound(args, index + Number(!isBack), true)]
  return (members) => {
    const rank = min(members)
    return { rank, count: Math.max(0, max(members) - rank) }
  }
}

/** What the name of a command says. What it leaves open, options can say. */
export interface RangeForm {
  readonly kind?: RangeKind
  readonly isBack?: boolean
  readonly stores?: boolean
}

export interface Selection {
  readonly hasScores: boolean
  of(members: SortedMembers): { count: number; found: Iterable<ScoredMember> }
}

/** Of ZRANGE and its variants, whose bounds begin at `index`. */
export function selectionAt(args: CommandArguments, index: number, form: RangeForm): Selection {
  let { kind, isBack } = form
  let [hasScores, offset, limit] = [false, 0, -1]
  for (let i = index + 2; i < args.count; i++) {
    if (!form.stores && args.is(i, 'withscores')) hasScores = true
    else if (args.is(i, 'limit') && i + 2 < args.count) [offset, limit] = [integerAt(args, ++i), integerAt(args, ++i)]
    else if (isBack === undefined && args.is(i, 'rev')) isBack = true
    else if (kind === undefined && args.is(i, 'bylex')) kind = 'lex'
    else if (kind === undefined && args.is(i, 'byscore')) kind = 'score'
    else throw syntaxError()
  }
  kind ??= 'rank'
  if (kind === 'rank' && limit !== -1)
    throw new RangeError('syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX')
  if (kind === 'lex' && hasScores)
    throw new RangeError('syntax error, WITHSCORES not supported in combination with BYLEX')
  const range = rangeAt(args, index, kind, isBack)
  const skipped = kind === 'rank' ? 0 : offset < 0 ? Number.POSITIVE_INFINITY : offset
  return {
    hasScores,
    of(members) {
      const all = range(members)
      const count = Math.max(0, Math.min(all.count - skipped, limit < 0 ? all.count : limit))
      const rank = isBack ? all.rank + all.count - skipped - count : all.rank + skipped
      return { count, found: members.range(rank, count, isBack) }
    },
  }
}

export function writeMembers(out: ReplyWriter, count: number, found: Iterable<ScoredMember>, hasScores: boolean): void {
  out.array(hasScores && out.protocol === 2 ? 2 * count : count)
  for (const { member, score } of found) {
    if (hasScores && out.protocol === 3) out.array(2)
    out.bulkBytes(member)
    if (hasScores) out.double(score)
  }
}
