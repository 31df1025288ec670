import { type Collection, Members, noPage } from '@caskade/engine'
import {
  aggregates,
  difference,
  hashBytes,
  intersection,
  type MemberSource,
  type SetOperation,
  union,
} from '@caskade/engine/internal'
import { countAt, integerAtLeast, limitFrom, syntaxError } from './arguments.js'
import type { CollectionCall } from './collection-call.js'
import { randomMembers, scanMembers, writeAllMembers } from './member-reads.js'
import { anyOrder, anyResult, type CollectionSpec, noFixedKeys } from './specs.js'

const membersOf = ({ trees }: Collection) => new Members(trees[0]!)
const read = (call: CollectionCall, index = 1) => membersOf(call.read(index, 'set'))

/** Adds or removes the member in argument `index`. Returns whether the set changed. */
type Change = (call: CollectionCall, members: Members, index: number) => boolean

const add: Change = (call, members, index) => {
  const isNew = !call.find(members, index)
  if (isNew) members.putFound(false, noPage, 0, 0)
  return isNew
}

const remove: Change = ({ args }, members, index) => members.deleteFrom(args.bytes, args.start(index), args.end(index))

/** Builds SADD or SREM. */
const changeCommand = (event: string, change: Change) => (call: CollectionCall) => {
  const set = call.open(1, 'set')
  const members = membersOf(set)
  let changed = 0
  call.loadMembers(members, 2)
  for (let i = 2; i < call.args.count; i++) if (change(call, members, i)) changed++
  if (changed > 0) call.save(set, event)
  call.out.integer(changed)
}

function smove(call: CollectionCall): void {
  const { args, out } = call
  const source = call.open(1, 'set')
  if (!source.exists) return void out.integer(0)
  if (args.equal(1, 2)) return void out.integer(Number(call.find(membersOf(source), 3)))
  const target = call.open(2, 'set')
  if (!remove(call, membersOf(source), 3)) return void out.integer(0)
  call.save(source, 'srem')
  if (add(call, membersOf(target), 3)) call.save(target, 'sadd')
  out.integer(1)
}

function spop(call: CollectionCall): void {
  const { args, out } = call
  if (args.count > 3) throw syntaxError()
  const requested = args.count === 3 ? countAt(args, 2) : undefined
  const set = call.open(1, 'set')
  const { size } = set
  const tree = set.trees[0]!
  const { cursor } = tree
  const count = Math.min(requested ?? 1, size)
  call.expectMembers(count)
  if (requested !== undefined) out.set(count)
  else if (count === 0) out.null()
  if (count === size) {
    writeAllMembers(out, membersOf(set), true, false)
    tree.deleteAt(0, size)
  } else
    for (let i = 0, random = call.random; i < count; i++) {
      cursor.seekRandom(random)
      out.bulkIn(cursor, cursor.keyStart + hashBytes, cursor.keyEnd)
      cursor.remove()
    }
  if (count > 0) call.save(set, 'spop')
}

function smismember(call: CollectionCall): void {
  const { args, out } = call
  const members = read(call)
  call.loadMembers(members, 2)
  out.array(args.count - 2)
  for (let i = 2; i < args.count; i++) out.integer(Number(call.find(members, i)))
}

function smembers(call: CollectionCall): void {
  const members = read(call)
  call.out.set(members.size)
  writeAllMembers(call.out, members, true, false)
}

const setsFrom = (call: CollectionCall, first: number, count = call.args.count - first): MemberSource[] =>
  call.readAll(first, count, (index) => call.read(index, 'set')).map(({ trees }) => ({ tree: trees[0]!, weight: 1 }))

const setOperationCommand = (operation: SetOperation) => (call: CollectionCall) => {
  const { out } = call
  const start = out.length
  let count = 0
  operation(setsFrom(call, 1), aggregates.sum, (member) => {
    out.bulkIn(member, member.keyStart + hashBytes, member.keyEnd)
    count++
    return false
  })
  out.setFrom(start, count)
}

const setOperationStoreCommand = (operation: SetOperation) => (call: CollectionCall) => {
  const sets = setsFrom(call, 2)
  const size = call.replace(1, 'set', call.args.text(0).toLowerCase(), ({ trees: [tree] }) =>
    operation(sets, aggregates.sum, (member) => {
      tree!.append(member, member.keyStart, member.keyEnd, member.keyEnd)
      return false
    }),
  )
  call.out.integer(size)
}

function sintercard(call: CollectionCall): void {
  const { args, out } = call
  const keyCount = integerAtLeast(1, args, 1, 'numkeys should be greater than 0')
  if (keyCount > args.count - 2) throw new RangeError("Number of keys can't be greater than number of args")
  const limit = limitFrom(args, 2 + keyCount)
  let count = 0
  intersection(setsFrom(call, 2, keyCount), aggregates.sum, () => ++count === limit)
  out.integer(count)
}

const since = '1.0.0'
const everyKey = [1, -1, 1] as const
const readSpec = { flags: 'readonly', keyFlags: ['RO access'], since }
const metadataSpec = { flags: 'readonly fast', keyFlags: ['RO'], since }
const setOperationSpec = { ...readSpec, arity: -2, keys: everyKey, tips: anyOrder }
const storeSpec = { arity: -3, flags: 'write denyoom', keys: everyKey, keyFlags: ['OW update', 'RO access'], since }

export const setCommands: readonly CollectionSpec[] = [
  {
    name: 'sadd',
    arity: -3,
    flags: 'write denyoom fast',
    keyFlags: ['RW insert'],
    since,
    summary: 'Add members',
    call: changeCommand('sadd', add),
  },
  {
    name: 'srem',
    arity: -3,
    flags: 'write fast',
    keyFlags: ['RW delete'],
    since,
    summary: 'Delete members',
    call: changeCommand('srem', remove),
  },
  {
    name: 'smove',
    arity: 4,
    flags: 'write fast',
    keys: [1, 2, 1],
    keyFlags: ['RW access delete', 'RW insert'],
    since,
    summary: 'Move a member to another set',
    call: smove,
  },
  {
    name: 'spop',
    arity: -2,
    flags: 'write fast',
    keyFlags: ['RW access delete'],
    tips: anyResult,
    since,
    summary: 'Take random members',
    call: spop,
  },
  {
    ...metadataSpec,
    name: 'scard',
    arity: 2,
    summary: 'Count the members',
    call: (call) => call.out.integer(read(call).size),
  },
  {
    ...metadataSpec,
    name: 'sismember',
    arity: 3,
    summary: 'Tell whether a value is a member',
    call: (call) => call.out.integer(Number(call.find(read(call), 2))),
  },
  {
    ...metadataSpec,
    name: 'smismember',
    arity: -3,
    keyFlags: ['RO access'],
    since: '6.2.0',
    summary: 'Tell for each value whether it is a member',
    call: smismember,
  },
  { ...readSpec, name: 'smembers', arity: 2, tips: anyOrder, summary: 'Get all members', call: smembers },
  {
    ...readSpec,
    name: 'srandmember',
    arity: -2,
    tips: anyResult,
    summary: 'Get random members',
    call: (call) => randomMembers(call, () => read(call)),
  },
  {
    ...readSpec,
    name: 'sscan',
    arity: -3,
    tips: anyResult,
    since: '2.8.0',
    summary: 'Iterate over the members',
    call: (call) => scanMembers(call, () => read(call)),
  },
  {
    ...setOperationSpec,
    name: 'sinter',
    summary: 'Get the members that all sets have',
    call: setOperationCommand(intersection),
  },
  {
    ...setOperationSpec,
    name: 'sunion',
    summary: 'Get the members that any set has',
    call: setOperationCommand(union),
  },
  {
    ...setOperationSpec,
    name: 'sdiff',
    summary: 'Get the members that only the first set has',
    call: setOperationCommand(difference),
  },
  {
    ...storeSpec,
    name: 'sinterstore',
    keyFlags: ['RW update', 'RO access'],
    summary: 'Store the result of SINTER',
    call: setOperationStoreCommand(intersection),
  },
  { ...storeSpec, name: 'sunionstore', summary: 'Store the result of SUNION', call: setOperationStoreCommand(union) },
  {
    ...storeSpec,
    name: 'sdiffstore',
    summary: 'Store the result of SDIFF',
    call: setOperationStoreCommand(difference),
  },
  {
    ...readSpec,
    name: 'sintercard',
    arity: -3,
    flags: 'readonly movablekeys',
    keys: noFixedKeys,
    keyCountAt: 1,
    since: '7.0.0',
    summary: 'Count the members that all sets have',
    call: sintercard,
  },
]
