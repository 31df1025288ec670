import { type Collection, SortedMembers, scoreOf } from '@caskade/engine'
import { ScoredList, scoreAt, scoreBytes } from '@caskade/engine/internal'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { doubleText } from '../../double-text.js'
import { wrongArity } from '../../error-replies.js'
import { countAt, doubleAt, indexesFrom, multiPopAt, syntaxError, timeoutAt } from './arguments.js'
import type { CollectionCall } from './collection-call.js'
import { randomMembers, scanMembers } from './member-reads.js'
import { beginMembers, type RangeForm, type RangeKind, rangeAt, selectionAt, writeMembers } from './sorted-ranges.js'
import { storeMembers } from './sorted-set-algebra.js'
import { anyResult, type CollectionSpec, noFixedKeys } from './specs.js'

type Side = 'min' | 'max'

const read = (call: CollectionCall, index = 1) => new SortedMembers(call.read(index, 'zset'))
const scoreIn = (members: SortedMembers, args: CommandArguments, index: number) =>
  members.score(args.bytes, args.start(index), args.end(index))
const addOptions = ['nx', 'xx', 'gt', 'lt', 'ch', 'incr'] as const
type AddOptions = Partial<Record<(typeof addOptions)[number], true>>

/** Parses ZADD's flags into `options`, and returns the index of the first score argument. */
function readAddOptions(args: CommandArguments, options: AddOptions): number {
  let first = 2
  for (; first < args.count; first++) {
    const option = args.length(first) > 4 ? undefined : addOptions.find((word) => args.is(first, word))
    if (option === undefined) break
    options[option] = true
  }
  const { nx, xx, gt, lt, incr } = options
  const left = args.count - first
  if (left === 0 || left % 2 === 1) throw syntaxError()
  if (nx && xx) throw new RangeError('XX and NX options at the same time are not compatible')
  if ((gt && lt) || (nx && (gt || lt)))
    throw new RangeError('GT, LT, and/or NX options at the same time are not compatible')
  if (incr && left > 2) throw new RangeError('INCR option supports a single increment-element pair')
  return first
}

function add(call: CollectionCall, options: AddOptions): void {
  const { args, out } = call
  const first = readAddOptions(args, options)
  const { nx, xx, gt, lt, ch, incr } = options
  const firstScore = doubleAt(args, first)
  for (let i = first + 2; i < args.count; i += 2) doubleAt(args, i)
  const set = call.open(1, 'zset')
  const members = new SortedMembers(set)
  let added = 0
  let updated = 0
  let latest: number | undefined
  call.loadMembers(members.byName, first + 1, 2)
  for (let i = first; i < args.count; i += 2) {
    const given = i === first ? firstScore : doubleAt(args, i)
    const old = scoreIn(members, args, i + 1)
    if (old === undefined ? xx : nx) continue
    const score = incr && old !== undefined ? old + given : given
    if (Number.isNaN(score)) throw new RangeError('resulting score is not a number (NaN)')
    if (old !== undefined && ((gt && score <= old) || (lt && score >= old))) continue
    latest = score
    if (score === old) continue
    if (call.cache.loads.mayWait) members.lookAt(args.bytes, args.start(i + 1), args.end(i + 1), score)
    members.putFound(args.bytes, args.start(i + 1), args.end(i + 1), score, old)
    if (old === undefined) added++
    else updated++
  }
  if (added + updated > 0) call.save(set, incr ? 'zincr' : 'zadd')
  if (incr) writeScore(call, latest)
  else out.integer(ch ? added + updated : added)
}

const writeScore = ({ out }: CollectionCall, score: number | undefined) =>
  score === undefined ? out.null() : out.double(score)

function zmscore(call: CollectionCall): void {
  const { args, out } = call
  const members = read(call)
  call.loadMembers(members.byName, 2)
  out.array(args.count - 2)
  for (let i = 2; i < args.count; i++) writeScore(call, scoreIn(members, args, i))
}

const rankCommand = (isReverse: boolean) => (call: CollectionCall) => {
  const { args, out } = call
  if (args.count > 4) return out.error(wrongArity(args.text(0).toLowerCase()))
  const hasScore = args.count === 4
  if (hasScore && !args.is(3, 'withscore')) throw syntaxError()
  const [members, member] = [read(call), args.view(2)]
  const score = members.score(member)
  if (score === undefined) return hasScore ? out.nullArray() : out.null()
  const rank = members.rankOf(score, member)
  if (hasScore) out.array(2)
  out.integer(isReverse ? members.size - 1 - rank : rank)
  if (hasScore) out.double(score)
}

function zrem(call: CollectionCall): void {
  const { args, out } = call
  const set = call.open(1, 'zset')
  const members = new SortedMembers(set)
  let removed = 0
  call.loadMembers(members.byName, 2)
  for (let i = 2; i < args.count; i++) if (members.deleteFrom(args.bytes, args.start(i), args.end(i))) removed++
  if (removed > 0) call.save(set, 'zrem')
  out.integer(removed)
}

const removeRangeCommand = (kind: RangeKind) => (call: CollectionCall) => {
  const range = rangeAt(call.args, 2, kind)
  const set = call.open(1, 'zset')
  const members = new SortedMembers(set)
  const { rank, count } = range(members)
  members.deleteAt(rank, count)
  if (count > 0) call.save(set, `zremrangeby${kind}`)
  call.out.integer(count)
}

const countCommand = (kind: RangeKind) => (call: CollectionCall) =>
  call.out.integer(rangeAt(call.args, 2, kind)(read(call)).count)

const rangeCommand = (form: RangeForm) => (call: CollectionCall) => {
  const { range, isReverse, hasScores } = selectionAt(call.args, 2, form)
  const members = read(call)
  const ranks = range(members)
  writeMembers(call.out, members, ranks, isReverse, hasScores, beginMembers(call.out, ranks.count, hasScores))
}

function zrangestore(call: CollectionCall): void {
  const { range } = selectionAt(call.args, 3, { stores: true })
  const members = read(call, 2)
  const { rank, count } = range(members)
  const { cursor } = members.byScore
  const found = new ScoredList(call)
  if (count > 0) cursor.seekRank(rank)
  for (let i = 0; i < count; i++) {
    cursor.advance(false)
    found.add(cursor, scoreBytes, scoreAt(cursor.view, cursor.keyStart))
  }
  storeMembers(call, 'zrangestore', found)
}

/**
 * Removes `count` members and writes them to the reply with their scores. The set must have at least `count` members.
 */
function pop(call: CollectionCall, set: Collection, side: Side, count: number, isPaired: boolean): void {
  const members = new SortedMembers(set)
  const rank = side === 'min' ? 0 : set.size - count
  writeMembers(call.out, members, { rank, count }, side === 'max', true, isPaired)
  members.deleteAt(rank, count)
  if (count > 0) call.save(set, side === 'min' ? 'zpopmin' : 'zpopmax')
}

const popCommand = (side: Side) => (call: CollectionCall) => {
  const { args, out } = call
  if (args.count > 3) throw syntaxError()
  const requested = args.count === 3 ? countAt(args, 2) : undefined
  const set = call.open(1, 'zset')
  const count = Math.min(requested ?? 1, set.size)
  if (requested === undefined) out.array(2 * count)
  pop(call, set, side, count, requested !== undefined && beginMembers(out, count, true))
}

/** Pops from the first key that exists. If a count is given in `requested`, the members are written as an array. */
function popFirst(call: CollectionCall, keys: readonly number[], side: Side, requested?: number): void {
  const { out } = call
  for (const index of keys) {
    const set = call.open(index, 'zset')
    if (!set.exists) {
      call.closeLast()
      continue
    }
    const count = Math.min(requested ?? 1, set.size)
    out.array(requested === undefined ? 3 : 2)
    out.bulkBytes(set.key)
    if (requested !== undefined) out.array(count)
    return void pop(call, set, side, count, requested !== undefined)
  }
  out.nullArray()
}

const blockingPopCommand = (side: Side) => (call: CollectionCall) => {
  timeoutAt(call.args, call.args.count - 1)
  popFirst(call, indexesFrom(1, call.args.count - 2), side)
}

/** Builds ZMPOP, or BZMPOP if `keyCountAt` is 2, where a timeout precedes the key count. */
const multiPopCommand = (keyCountAt: number) => (call: CollectionCall) => {
  const { keys, side, count } = multiPopAt(call.args, keyCountAt, 'min', 'max')
  if (keyCountAt === 2) timeoutAt(call.args, 1)
  popFirst(call, keys, side, count)
}

const since = '1.2.0'
const addSpec = { flags: 'write denyoom fast', since }
const getSpec = { arity: 3, flags: 'readonly fast', keyFlags: ['RO access'], since: '2.0.0' }
const rangeSpec = { ...getSpec, arity: -4, flags: 'readonly', since }
const removeSpec = { arity: 4, flags: 'write', keyFlags: ['RW delete'], since }
const popSpec = { arity: -2, flags: 'write fast', keyFlags: ['RW access delete'], since: '5.0.0' }
const blockingPopSpec = {
  ...popSpec,
  arity: -3,
  flags: 'write blocking fast',
  keys: [1, -2, 1],
  blocking: { type: 'zset', timeoutMs: (args: CommandArguments) => timeoutAt(args, args.count - 1) },
} as const
const multiPopSpec = { ...popSpec, keys: noFixedKeys, since: '7.0.0' }

export const sortedSetCommands: readonly CollectionSpec[] = [
  {
    ...addSpec,
    name: 'zadd',
    arity: -4,
    keyFlags: ['RW update'],
    summary: 'Add members, or change their scores',
    call: (call) => add(call, {}),
  },
  {
    ...addSpec,
    name: 'zincrby',
    arity: 4,
    keyFlags: ['RW access update'],
    summary: 'Add a number to the score of a member',
    call: (call) => add(call, { incr: true }),
  },
  {
    ...getSpec,
    name: 'zcard',
    arity: 2,
    keyFlags: ['RO'],
    since,
    summary: 'Count the members',
    call: (call) => call.out.integer(read(call).size),
  },
  {
    ...getSpec,
    name: 'zscore',
    since,
    summary: 'Get the score of a member',
    call: (call) => writeScore(call, scoreIn(read(call), call.args, 2)),
  },
  { ...getSpec, name: 'zmscore', arity: -3, since: '6.2.0', summary: 'Get the scores of members', call: zmscore },
  { ...getSpec, name: 'zrank', arity: -3, summary: 'Count the members before one', call: rankCommand(false) },
  { ...getSpec, name: 'zrevrank', arity: -3, summary: 'Count the members after one', call: rankCommand(true) },
  {
    ...getSpec,
    name: 'zcount',
    arity: 4,
    summary: 'Count the members between two scores',
    call: countCommand('score'),
  },
  {
    ...getSpec,
    name: 'zlexcount',
    arity: 4,
    since: '2.8.9',
    summary: 'Count the members between two values',
    call: countCommand('lex'),
  },
  { ...rangeSpec, name: 'zrange', summary: 'Get members by rank, score or value', call: rangeCommand({}) },
  {
    ...rangeSpec,
    name: 'zrevrange',
    summary: 'Get members by rank, the highest first',
    call: rangeCommand({ kind: 'rank', isReverse: true }),
  },
  {
    ...rangeSpec,
    name: 'zrangebyscore',
    since: '1.0.5',
    summary: 'Get the members between two scores',
    call: rangeCommand({ kind: 'score', isReverse: false }),
  },
  {
    ...rangeSpec,
    name: 'zrevrangebyscore',
    since: '2.2.0',
    summary: 'Get the members between two scores, the highest first',
    call: rangeCommand({ kind: 'score', isReverse: true }),
  },
  {
    ...rangeSpec,
    name: 'zrangebylex',
    since: '2.8.9',
    summary: 'Get the members between two values',
    call: rangeCommand({ kind: 'lex', isReverse: false }),
  },
  {
    ...rangeSpec,
    name: 'zrevrangebylex',
    since: '2.8.9',
    summary: 'Get the members between two values, the highest first',
    call: rangeCommand({ kind: 'lex', isReverse: true }),
  },
  {
    name: 'zrangestore',
    arity: -5,
    flags: 'write denyoom',
    keys: [1, 2, 1],
    keyFlags: ['OW update', 'RO access'],
    since: '6.2.0',
    summary: 'Store the result of ZRANGE',
    joinsGroup: false,
    call: zrangestore,
  },
  {
    ...rangeSpec,
    name: 'zrandmember',
    arity: -2,
    tips: anyResult,
    since: '6.2.0',
    summary: 'Get random members',
    call: (call) =>
      randomMembers(call, () => read(call).byName, {
        word: 'withscores',
        write: (out, value) => out.double(scoreOf(value)),
      }),
  },
  {
    ...rangeSpec,
    name: 'zscan',
    arity: -3,
    tips: anyResult,
    since: '2.8.0',
    summary: 'Iterate over the members',
    call: (call) =>
      scanMembers(
        call,
        () => read(call).byName,
        (out, value) => out.bulkText(doubleText(scoreOf(value))),
      ),
  },
  { ...removeSpec, name: 'zrem', arity: -3, flags: 'write fast', summary: 'Delete members', call: zrem },
  {
    ...removeSpec,
    name: 'zremrangebyrank',
    since: '2.0.0',
    summary: 'Delete the members between two ranks',
    call: removeRangeCommand('rank'),
  },
  {
    ...removeSpec,
    name: 'zremrangebyscore',
    summary: 'Delete the members between two scores',
    call: removeRangeCommand('score'),
  },
  {
    ...removeSpec,
    name: 'zremrangebylex',
    since: '2.8.9',
    summary: 'Delete the members between two values',
    call: removeRangeCommand('lex'),
  },
  { ...popSpec, name: 'zpopmin', summary: 'Take the lowest members', call: popCommand('min') },
  { ...popSpec, name: 'zpopmax', summary: 'Take the highest members', call: popCommand('max') },
  {
    ...blockingPopSpec,
    name: 'bzpopmin',
    summary: 'Take the lowest member, or wait for one',
    call: blockingPopCommand('min'),
  },
  {
    ...blockingPopSpec,
    name: 'bzpopmax',
    summary: 'Take the highest member, or wait for one',
    call: blockingPopCommand('max'),
  },
  {
    ...multiPopSpec,
    name: 'zmpop',
    arity: -4,
    flags: 'write movablekeys',
    keyCountAt: 1,
    summary: 'Take members from the first sorted set that has some',
    call: multiPopCommand(1),
  },
  {
    ...multiPopSpec,
    name: 'bzmpop',
    arity: -5,
    flags: 'write blocking movablekeys',
    keyCountAt: 2,
    blocking: {
      type: 'zset',
      timeoutMs(args) {
        multiPopAt(args, 2, 'min', 'max')
        return timeoutAt(args, 1)
      },
    },
    summary: 'Take members from the first sorted set that has some, or wait for them',
    call: multiPopCommand(2),
  },
]
