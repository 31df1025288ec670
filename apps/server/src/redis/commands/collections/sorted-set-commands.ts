import { type Collection, SortedMembers, scoreOf } from '@caskade/engine'
import { ScoredList, scoreAt, scoreBytes } from '@caskade/engine/internal'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { doubleText } from '../../double-text.js'
import { wrongArity } from '../../error-replies.js'
import { countAt, doubleAt, indexesFrom, popOfKeysAt, syntaxError, timeoutAt } from './arguments.js'
import type { Call } from './call.js'
import { randomMembers, scanMembers } from './samples.js'
import { beginMembers, type RangeForm, type RangeKind, rangeAt, selectionAt, writeMembers } from './sorted-ranges.js'
import { storeMembers } from './sorted-set-algebra.js'
import { anyResult, type CollectionSpec, noFixedKeys } from './specs.js'

type Side = 'min' | 'max'

const read = (call: Call, index = 1) => new SortedMembers(call.read(index, 'zset'))
const scoreIn = (members: SortedMembers, args: CommandArguments, index: number) =>
  members.score(args.bytes, args.start(index), args.end(index))
const addOptions = ['nx', 'xx', 'gt', 'lt', 'ch', 'incr'] as const
type AddOptions = Partial<Record<(typeof addOptions)[number], true>>

/** Returns where the scores and members begin. */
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

function add(call: Call, options: AddOptions): void {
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

const writeScore = ({ out }: Call, score: number | undefined) => (score === undefined ? out.none() : out.double(score))

function zmscore(call: Call): void {
  const { args, out } = call
  const members = read(call)
  call.loadMembers(members.byName, 2)
  out.array(args.count - 2)
  for (let i = 2; i < args.count; i++) writeScore(call, scoreIn(members, args, i))
}

const ranking = (isBack: boolean) => (call: Call) => {
  const { args, out } = call
  if (args.count > 4) return out.error(wrongArity(args.text(0).toLowerCase()))
  const hasScore = args.count === 4
  if (hasScore && !args.is(3, 'withscore')) throw syntaxError()
  const [members, member] = [read(call), args.view(2)]
  const score = members.score(member)
  if (score === undefined) return hasScore ? out.noneArray() : out.none()
  const rank = members.rankOf(score, member)
  if (hasScore) out.array(2)
  out.integer(isBack ? members.size - 1 - rank : rank)
  if (hasScore) out.double(score)
}

function zrem(call: Call): void {
  const { args, out } = call
  const set = call.open(1, 'zset')
  const members = new SortedMembers(set)
  let removed = 0
  call.loadMembers(members.byName, 2)
  for (let i = 2; i < args.count; i++) if (members.deleteFrom(args.bytes, args.start(i), args.end(i))) removed++
  if (removed > 0) call.save(set, 'zrem')
  out.integer(removed)
}

const removing = (kind: RangeKind) => (call: Call) => {
  const range = rangeAt(call.args, 2, kind)
  const set = call.open(1, 'zset')
  const members = new SortedMembers(set)
  const { rank, count } = range(members)
  members.deleteAt(rank, count)
  if (count > 0) call.save(set, `zremrangeby${kind}`)
  call.out.integer(count)
}

const counting = (kind: RangeKind) => (call: Call) => call.out.integer(rangeAt(call.args, 2, kind)(read(call)).count)

const ranging = (form: RangeForm) => (call: Call) => {
  const { range, isBack, hasScores } = selectionAt(call.args, 2, form)
  const members = read(call)
  const ranks = range(members)
  writeMembers(call.out, members, ranks, isBack, hasScores, beginMembers(call.out, ranks.count, hasScores))
}

function zrangestore(call: Call): void {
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

/** Writes the members that it removes, with their scores. The set must have so many. */
function pop(call: Call, set: Collection, side: Side, count: number, isPaired: boolean): void {
  const members = new SortedMembers(set)
  const rank = side === 'min' ? 0 : set.size - count
  writeMembers(call.out, members, { rank, count }, side === 'max', true, isPaired)
  members.deleteAt(rank, count)
  if (count > 0) call.save(set, side === 'min' ? 'zpopmin' : 'zpopmax')
}

const popping = (side: Side) => (call: Call) => {
  const { args, out } = call
  if (args.count > 3) throw syntaxError()
  const wanted = args.count === 3 ? countAt(args, 2) : undefined
  const set = call.open(1, 'zset')
  const count = Math.min(wanted ?? 1, set.size)
  if (wanted === undefined) out.array(2 * count)
  pop(call, set, side, count, wanted !== undefined && beginMembers(out, count, true))
}

/** From the first of the keys that exists. `wanted`: the members come as an array. */
function popFirst(call: Call, keys: readonly number[], side: Side, wanted?: number): void {
  const { out } = call
  for (const index of keys) {
    const set = call.open(index, 'zset')
    if (!set.exists) {
      call.closeLast()
      continue
    }
    const count = Math.min(wanted ?? 1, set.size)
    out.array(wanted === undefined ? 3 : 2)
    out.bulkBytes(set.key)
    if (wanted !== undefined) out.array(count)
    return void pop(call, set, side, count, wanted !== undefined)
  }
  out.noneArray()
}

const poppingFirst = (side: Side) => (call: Call) => {
  timeoutAt(call.args, call.args.count - 1)
  popFirst(call, indexesFrom(1, call.args.count - 2), side)
}

/** `keyCountAt` 2: a timeout comes before. */
const poppingMany = (keyCountAt: number) => (call: Call) => {
  const { keys, side, count } = popOfKeysAt(call.args, keyCountAt, 'min', 'max')
  if (keyCountAt === 2) timeoutAt(call.args, 1)
  popFirst(call, keys, side, count)
}

const since = '1.2.0'
const adds = { flags: 'write denyoom fast', since }
const gets = { arity: 3, flags: 'readonly fast', keyFlags: ['RO access'], since: '2.0.0' }
const ranges = { ...gets, arity: -4, flags: 'readonly', since }
const removes = { arity: 4, flags: 'write', keyFlags: ['RW delete'], since }
const pops = { arity: -2, flags: 'write fast', keyFlags: ['RW access delete'], since: '5.0.0' }
const waitsToPop = {
  ...pops,
  arity: -3,
  flags: 'write blocking fast',
  keys: [1, -2, 1],
  waits: { type: 'zset', timeoutMs: (args: CommandArguments) => timeoutAt(args, args.count - 1) },
} as const
const popsMany = { ...pops, keys: noFixedKeys, since: '7.0.0' }

export const sortedSetCommands: readonly CollectionSpec[] = [
  {
    ...adds,
    name: 'zadd',
    arity: -4,
    keyFlags: ['RW update'],
    summary: 'Add members, or change their scores',
    call: (call) => add(call, {}),
  },
  {
    ...adds,
    name: 'zincrby',
    arity: 4,
    keyFlags: ['RW access update'],
    summary: 'Add a number to the score of a member',
    call: (call) => add(call, { incr: true }),
  },
  {
    ...gets,
    name: 'zcard',
    arity: 2,
    keyFlags: ['RO'],
    since,
    summary: 'Count the members',
    call: (call) => call.out.integer(read(call).size),
  },
  {
    ...gets,
    name: 'zscore',
    since,
    summary: 'Get the score of a member',
    call: (call) => writeScore(call, scoreIn(read(call), call.args, 2)),
  },
  { ...gets, name: 'zmscore', arity: -3, since: '6.2.0', summary: 'Get the scores of members', call: zmscore },
  { ...gets, name: 'zrank', arity: -3, summary: 'Count the members before one', call: ranking(false) },
  { ...gets, name: 'zrevrank', arity: -3, summary: 'Count the members after one', call: ranking(true) },
  { ...gets, name: 'zcount', arity: 4, summary: 'Count the members between two scores', call: counting('score') },
  {
    ...gets,
    name: 'zlexcount',
    arity: 4,
    since: '2.8.9',
    summary: 'Count the members between two values',
    call: counting('lex'),
  },
  { ...ranges, name: 'zrange', summary: 'Get members by rank, score or value', call: ranging({}) },
  {
    ...ranges,
    name: 'zrevrange',
    summary: 'Get members by rank, the highest first',
    call: ranging({ kind: 'rank', isBack: true }),
  },
  {
    ...ranges,
    name: 'zrangebyscore',
    since: '1.0.5',
    summary: 'Get the members between two scores',
    call: ranging({ kind: 'score', isBack: false }),
  },
  {
    ...ranges,
    name: 'zrevrangebyscore',
    since: '2.2.0',
    summary: 'Get the members between two scores, the highest first',
    call: ranging({ kind: 'score', isBack: true }),
  },
  {
    ...ranges,
    name: 'zrangebylex',
    since: '2.8.9',
    summary: 'Get the members between two values',
    call: ranging({ kind: 'lex', isBack: false }),
  },
  {
    ...ranges,
    name: 'zrevrangebylex',
    since: '2.8.9',
    summary: 'Get the members between two values, the highest first',
    call: ranging({ kind: 'lex', isBack: true }),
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
    ...ranges,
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
    ...ranges,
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
  { ...removes, name: 'zrem', arity: -3, flags: 'write fast', summary: 'Delete members', call: zrem },
  {
    ...removes,
    name: 'zremrangebyrank',
    since: '2.0.0',
    summary: 'Delete the members between two ranks',
    call: removing('rank'),
  },
  { ...removes, name: 'zremrangebyscore', summary: 'Delete the members between two scores', call: removing('score') },
  {
    ...removes,
    name: 'zremrangebylex',
    since: '2.8.9',
    summary: 'Delete the members between two values',
    call: removing('lex'),
  },
  { ...pops, name: 'zpopmin', summary: 'Take the lowest members', call: popping('min') },
  { ...pops, name: 'zpopmax', summary: 'Take the highest members', call: popping('max') },
  { ...waitsToPop, name: 'bzpopmin', summary: 'Take the lowest member, or wait for one', call: poppingFirst('min') },
  { ...waitsToPop, name: 'bzpopmax', summary: 'Take the highest member, or wait for one', call: poppingFirst('max') },
  {
    ...popsMany,
    name: 'zmpop',
    arity: -4,
    flags: 'write movablekeys',
    keyCountAt: 1,
    summary: 'Take members from the first sorted set that has some',
    call: poppingMany(1),
  },
  {
    ...popsMany,
    name: 'bzmpop',
    arity: -5,
    flags: 'write blocking movablekeys',
    keyCountAt: 2,
    waits: {
      type: 'zset',
      timeoutMs(args) {
        popOfKeysAt(args, 2, 'min', 'max')
        return timeoutAt(args, 1)
      },
    },
    summary: 'Take members from the first sorted set that has some, or wait for them',
    call: poppingMany(2),
  },
]
