import { type Collection, noPage, sameSlices, type Tree } from '@caskade/engine'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import {
  choiceAt,
  countAt,
  indexesFrom,
  integerAt,
  integerAtLeast,
  multiPopAt,
  ranksOf,
  signedCountAt,
  syntaxError,
  timeoutAt,
} from './arguments.js'
import type { CollectionCall } from './collection-call.js'
import { type CollectionSpec, noFixedKeys } from './specs.js'

type Side = 'left' | 'right'

const treeOf = ({ trees }: Collection) => trees[0]!
const sideAt = (args: CommandArguments, index: number) => choiceAt(args, index, 'left', 'right')
const events = { left: { push: 'lpush', pop: 'lpop' }, right: { push: 'rpush', pop: 'rpop' } }
const eventsAt = (side: Side) => (side === 'left' ? events.left : events.right)

/** Inserts argument `index` at `rank`, or overwrites the element at that rank if `replaces` is set. */
function put({ cursor }: Tree, rank: number, replaces: boolean, args: CommandArguments, index: number): void {
  cursor.seekRank(rank)
  cursor.put(replaces, noPage, 0, 0, args.bytes, args.start(index), args.end(index))
}

/** Writes `count` elements starting at `rank` to the reply, in reverse order if `isReverse` is set. */
function writeElements({ out }: CollectionCall, tree: Tree, rank: number, count: number, isReverse = false): void {
  const { cursor } = tree
  // `tree.show` moves the B-tree cursor to the element and leaves it there, so a pop can delete the element without a
  // second tree search.
  if (count === 1) return void out.bulkIn(tree.show(rank), cursor.keyEnd, cursor.end)
  if (count > 0) cursor.seekRank(isReverse ? rank + count : rank)
  for (let i = 0; i < count; i++) {
    cursor.advance(isReverse)
    out.bulkIn(cursor, cursor.keyEnd, cursor.end)
  }
}

const pushCommand = (side: Side, onlyExisting: boolean) => (call: CollectionCall) => {
  const { args, out } = call
  const list = call.open(1, 'list')
  if (list.exists || !onlyExisting) {
    for (let i = 2; i < args.count; i++) put(treeOf(list), side === 'left' ? 0 : list.size, false, args, i)
    call.save(list, eventsAt(side).push)
  }
  out.integer(list.size)
}

/** Removes `count` elements and writes them to the reply. The list must have at least `count` elements. */
function pop(call: CollectionCall, list: Collection, side: Side, count: number): void {
  const tree = treeOf(list)
  const rank = side === 'left' ? 0 : tree.count - count
  writeElements(call, tree, rank, count, side === 'right')
  tree.deleteAt(rank, count)
  if (count > 0) call.save(list, eventsAt(side).pop)
}

const popCommand = (side: Side) => (call: CollectionCall) => {
  const { args, out } = call
  if (args.count > 3) throw new RangeError(`wrong number of arguments for '${side[0]}pop' command`)
  const requested = args.count === 3 ? countAt(args, 2) : undefined
  const list = call.open(1, 'list')
  if (!list.exists) return requested === undefined ? out.null() : out.nullArray()
  const count = Math.min(requested ?? 1, list.size)
  if (requested !== undefined) out.array(count)
  pop(call, list, side, count)
}

/** Pops from the first key that exists. If a count is given in `requested`, the elements are written as an array. */
function popFirst(call: CollectionCall, keys: readonly number[], side: Side, requested?: number): void {
  const { out } = call
  for (const index of keys) {
    const list = call.open(index, 'list')
    if (!list.exists) {
      call.closeLast()
      continue
    }
    const count = Math.min(requested ?? 1, list.size)
    out.array(2)
    out.bulkBytes(list.key)
    if (requested !== undefined) out.array(count)
    return void pop(call, list, side, count)
  }
  out.nullArray()
}

const blockingPopCommand = (side: Side) => (call: CollectionCall) => {
  timeoutAt(call.args, call.args.count - 1)
  popFirst(call, indexesFrom(1, call.args.count - 2), side)
}

/** Builds LMPOP, or BLMPOP if `keyCountAt` is 2, where a timeout precedes the key count. */
const multiPopCommand = (keyCountAt: number) => (call: CollectionCall) => {
  const { keys, side, count } = multiPopAt(call.args, keyCountAt, 'left', 'right')
  if (keyCountAt === 2) timeoutAt(call.args, 1)
  popFirst(call, keys, side, count)
}

function move(call: CollectionCall, fromSide: Side, toSide: Side, hasTimeout: boolean): void {
  const { args, out } = call
  if (hasTimeout) timeoutAt(args, args.count - 1)
  const source = call.open(1, 'list')
  if (!source.exists) return void out.null()
  const target = args.equal(1, 2) ? source : call.open(2, 'list')
  const rank = fromSide === 'left' ? 0 : source.size - 1
  const { value } = treeOf(source).at(rank)
  out.bulkBytes(value)
  treeOf(source).deleteAt(rank)
  treeOf(target).insertAt(toSide === 'left' ? 0 : target.size, noPage, value)
  const pushed = eventsAt(toSide).push
  const popped = eventsAt(fromSide).pop
  if (target === source) return void call.save(source, pushed, popped)
  call.save(target, pushed)
  call.save(source, popped)
}

function lrange(call: CollectionCall): void {
  const [first, last] = [integerAt(call.args, 2), integerAt(call.args, 3)]
  const tree = treeOf(call.read(1, 'list'))
  const { rank, count } = ranksOf(first, last, tree.count)
  call.out.array(count)
  writeElements(call, tree, rank, count)
}

/** Converts the list index in argument 2 to a rank, or returns `undefined` if the index is out of range. */
function rankIn({ size }: Collection, args: CommandArguments): number | undefined {
  const index = integerAt(args, 2)
  return index >= size || index < -size ? undefined : index < 0 ? size + index : index
}

function lindex(call: CollectionCall): void {
  const list = call.read(1, 'list')
  const rank = list.exists ? rankIn(list, call.args) : undefined
  if (rank === undefined) call.out.null()
  else writeElements(call, treeOf(list), rank, 1)
}

function lset(call: CollectionCall): void {
  const list = call.open(1, 'list')
  if (!list.exists) throw new RangeError('no such key')
  const rank = rankIn(list, call.args)
  if (rank === undefined) throw new RangeError('index out of range')
  put(treeOf(list), rank, true, call.args, 3)
  call.save(list, 'lset')
  call.out.ok()
}

function ltrim(call: CollectionCall): void {
  const [first, last] = [integerAt(call.args, 2), integerAt(call.args, 3)]
  const list = call.open(1, 'list')
  const { rank, count } = ranksOf(first, last, list.size)
  treeOf(list).deleteAt(rank + count, list.size - rank - count)
  treeOf(list).deleteAt(0, rank)
  if (list.exists) call.save(list, 'ltrim')
  call.out.ok()
}

/**
 * Returns the ranks of up to `count` elements equal to argument `index`. Scans at most `scannedMax` elements, starting
 * at `side`.
 */
function find(
  tree: Tree,
  side: Side,
  args: CommandArguments,
  index: number,
  count: number,
  scannedMax = tree.count,
): number[] {
  const { cursor, count: size } = tree
  const isReverse = side === 'right'
  const start = args.start(index)
  const end = args.end(index)
  const ranks: number[] = []
  cursor.seekRank(isReverse ? size : 0)
  for (let scanned = 0; scanned < size && scanned < scannedMax && ranks.length < count; scanned++) {
    cursor.advance(isReverse)
    if (sameSlices(cursor.bytes, cursor.keyEnd, cursor.end, args.bytes, start, end))
      ranks.push(isReverse ? size - 1 - scanned : scanned)
  }
  return ranks
}

function linsert(call: CollectionCall): void {
  const { args, out } = call
  const isAfter = choiceAt(args, 2, 'before', 'after') === 'after'
  const list = call.open(1, 'list')
  const [rank] = find(treeOf(list), 'left', args, 3, 1)
  if (rank === undefined) return void out.integer(list.exists ? -1 : 0)
  put(treeOf(list), rank + Number(isAfter), false, args, 4)
  call.save(list, 'linsert')
  out.integer(list.size)
}

function lrem(call: CollectionCall): void {
  const count = integerAt(call.args, 2)
  const list = call.open(1, 'list')
  const ranks = find(treeOf(list), count < 0 ? 'right' : 'left', call.args, 3, Math.abs(count) || list.size)
  if (count >= 0) ranks.reverse()
  // Delete each run of adjacent elements in one call.
  for (let i = 0, run = 1; i < ranks.length; i++, run++) {
    if (i + 1 < ranks.length && ranks[i + 1] === ranks[i]! - 1) continue
    treeOf(list).deleteAt(ranks[i]!, run)
    run = 0
  }
  if (ranks.length > 0) call.save(list, 'lrem')
  call.out.integer(ranks.length)
}

const rankIsZero =
  "RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list"

function lpos(call: CollectionCall): void {
  const { args, out } = call
  let [match, scannedMax] = [1, 0]
  let count: number | undefined
  for (let i = 3; i < args.count; i += 2) {
    if (i + 1 === args.count) throw syntaxError()
    const option = choiceAt(args, i, 'rank', 'count', 'maxlen')
    if (option === 'rank') match = signedCountAt(args, i + 1)
    else if (option === 'count') count = integerAtLeast(0, args, i + 1, "COUNT can't be negative")
    else scannedMax = integerAtLeast(0, args, i + 1, "MAXLEN can't be negative")
    if (match === 0) throw new RangeError(rankIsZero)
  }
  const tree = treeOf(call.read(1, 'list'))
  const skipped = Math.abs(match) - 1
  const requested = skipped + (count === 0 ? tree.count : (count ?? 1))
  const ranks = find(tree, match < 0 ? 'right' : 'left', args, 2, requested, scannedMax || tree.count).slice(skipped)
  if (count !== undefined) out.array(ranks.length)
  else if (ranks.length === 0) out.null()
  for (const rank of ranks) out.integer(rank)
}

const since = '1.0.0'
const pushSpec = { arity: -3, flags: 'write denyoom fast', keyFlags: ['RW insert'], since }
const popSpec = { arity: -2, flags: 'write fast', keyFlags: ['RW access delete'], since }
const moveSpec = {
  flags: 'write denyoom',
  keys: [1, 2, 1],
  keyFlags: ['RW access delete', 'RW insert'],
  since: '6.2.0',
} as const
const readSpec = { flags: 'readonly', keyFlags: ['RO access'], since }
const linearComplexity = 'O(N) where N is the length of the list.'
const lastArgumentTimeout = {
  type: 'list',
  timeoutMs: (args: CommandArguments) => timeoutAt(args, args.count - 1),
} as const
const blockingPopSpec = {
  ...popSpec,
  arity: -3,
  flags: 'write blocking',
  keys: [1, -2, 1],
  since: '2.0.0',
  blocking: lastArgumentTimeout,
} as const
const blockingMoveSpec = {
  ...moveSpec,
  flags: 'write denyoom blocking',
  blocking: { ...lastArgumentTimeout, keyCount: 1 },
}
const multiPopSpec = { ...popSpec, keys: noFixedKeys, since: '7.0.0' }

export const listCommands: readonly CollectionSpec[] = [
  { ...pushSpec, name: 'lpush', summary: 'Add elements at the left', call: pushCommand('left', false) },
  { ...pushSpec, name: 'rpush', summary: 'Add elements at the right', call: pushCommand('right', false) },
  {
    ...pushSpec,
    name: 'lpushx',
    since: '2.2.0',
    summary: 'Add elements at the left of a list that exists',
    call: pushCommand('left', true),
  },
  {
    ...pushSpec,
    name: 'rpushx',
    since: '2.2.0',
    summary: 'Add elements at the right of a list that exists',
    call: pushCommand('right', true),
  },
  { ...popSpec, name: 'lpop', summary: 'Take elements from the left', call: popCommand('left') },
  { ...popSpec, name: 'rpop', summary: 'Take elements from the right', call: popCommand('right') },
  {
    ...blockingPopSpec,
    name: 'blpop',
    summary: 'Take an element from the left, or wait for one',
    call: blockingPopCommand('left'),
  },
  {
    ...blockingPopSpec,
    name: 'brpop',
    summary: 'Take an element from the right, or wait for one',
    call: blockingPopCommand('right'),
  },
  {
    ...multiPopSpec,
    name: 'lmpop',
    arity: -4,
    flags: 'write movablekeys',
    keyCountAt: 1,
    summary: 'Take elements from the first list that has some',
    call: multiPopCommand(1),
  },
  {
    ...multiPopSpec,
    name: 'blmpop',
    arity: -5,
    flags: 'write blocking movablekeys',
    keyCountAt: 2,
    blocking: {
      type: 'list',
      timeoutMs(args) {
        multiPopAt(args, 2, 'left', 'right')
        return timeoutAt(args, 1)
      },
    },
    summary: 'Take elements from the first list that has some, or wait for them',
    call: multiPopCommand(2),
  },
  {
    ...moveSpec,
    name: 'lmove',
    arity: 5,
    summary: 'Move an element to another list',
    call: (call) => move(call, sideAt(call.args, 3), sideAt(call.args, 4), false),
  },
  {
    ...blockingMoveSpec,
    name: 'blmove',
    arity: 6,
    blocking: {
      ...blockingMoveSpec.blocking,
      timeoutMs(args) {
        sideAt(args, 3)
        sideAt(args, 4)
        return timeoutAt(args, 5)
      },
    },
    summary: 'Move an element to another list, or wait for one',
    call: (call) => move(call, sideAt(call.args, 3), sideAt(call.args, 4), true),
  },
  {
    ...moveSpec,
    name: 'rpoplpush',
    arity: 3,
    since: '1.2.0',
    summary: 'Move an element from the right to the left of another list',
    call: (call) => move(call, 'right', 'left', false),
  },
  {
    ...blockingMoveSpec,
    name: 'brpoplpush',
    arity: 4,
    since: '2.2.0',
    summary: 'Do what RPOPLPUSH does, or wait for an element',
    call: (call) => move(call, 'right', 'left', true),
  },
  {
    name: 'llen',
    arity: 2,
    flags: 'readonly fast',
    keyFlags: ['RO'],
    since,
    summary: 'Count the elements',
    call: (call) => call.out.integer(call.read(1, 'list').size),
  },
  { ...readSpec, name: 'lrange', arity: 4, summary: 'Get the elements between two indexes', call: lrange },
  { ...readSpec, name: 'lindex', arity: 3, summary: 'Get an element by its index', call: lindex },
  {
    ...readSpec,
    name: 'lpos',
    arity: -3,
    since: '6.0.6',
    complexity: linearComplexity,
    summary: 'Find the indexes of a value',
    call: lpos,
  },
  {
    name: 'lset',
    arity: 4,
    flags: 'write denyoom',
    keyFlags: ['RW update'],
    since,
    summary: 'Replace an element by its index',
    call: lset,
  },
  {
    name: 'linsert',
    arity: 5,
    flags: 'write denyoom',
    keyFlags: ['RW insert'],
    since: '2.2.0',
    complexity: linearComplexity,
    summary: 'Add an element before or after a value',
    call: linsert,
  },
  {
    name: 'lrem',
    arity: 4,
    flags: 'write',
    keyFlags: ['RW delete'],
    since,
    complexity: linearComplexity,
    summary: 'Delete elements by their value',
    call: lrem,
  },
  {
    name: 'ltrim',
    arity: 4,
    flags: 'write',
    keyFlags: ['RW delete'],
    since,
    summary: 'Keep only the elements between two indexes',
    call: ltrim,
  },
]
