import { type Collection, Members } from '@caskade/engine'
import { countAt, indexesFrom, integerFrom, limitFrom, syntaxError } from './arguments.js'
import type { Call } from './call.js'
import { distinctMembers, randomMembers, scanMembers } from './samples.js'
import { anyOrder, anyResult, type CollectionSpec, noFixedKeys } from './specs.js'

const membersOf = ({ trees }: Collection) => new Members(trees[0]!)
const read = (call: Call, index = 1) => membersOf(call.read(index, 'set'))
const has = (members: Members, member: Uint8Array) => members.get(member) !== undefined

/** SADD and SREM. `change` tells whether it has changed the set. */
const changing = (event: string, change: (members: Members, member: Buffer) => boolean) => (call: Call) => {
  const { args, out } = call
  const set = call.open(1, 'set')
  const members = membersOf(set)
  let changed = 0
  for (let i = 2; i < args.count; i++) changed += Number(change(members, args.view(i)))
  if (changed > 0) call.save(set, event)
  out.integer(changed)
}

const add = (members: Members, member: Buffer) => !has(members, member) && members.put(member)

function smove(call: Call): void {
  const { args, out } = call
  const member = args.view(3)
  const source = call.open(1, 'set')
  if (!source.exists) return void out.integer(0)
  if (args.equal(1, 2)) return void out.integer(Number(has(membersOf(source), member)))
  const target = call.open(2, 'set')
  if (!membersOf(source).delete(member)) return void out.integer(0)
  call.save(source, 'srem')
  if (add(membersOf(target), member)) call.save(target, 'sadd')
  out.integer(1)
}

function spop(call: Call): void {
  const { args, out } = call
  if (args.count > 3) throw syntaxError()
  const count = args.count === 3 ? countAt(args, 2) : undefined
  const set = call.open(1, 'set')
  const members = membersOf(set)
  const taken = distinctMembers(members, count ?? 1, call.context.collections.random)
  if (count !== undefined) out.set(taken.length)
  else if (taken.length === 0) out.none()
  for (const { key } of taken) {
    out.bulkBytes(key)
    members.delete(key)
  }
  if (taken.length > 0) call.save(set, 'spop')
}

function smismember(call: Call): void {
  const { args, out } = call
  const members = read(call)
  out.array(args.count - 2)
  for (let i = 2; i < args.count; i++) out.integer(Number(has(members, args.view(i))))
}

/** Each member of the result comes once. */
type Operation = (sets: readonly Members[]) => Iterable<Buffer>

function* intersection(sets: readonly Members[]): Iterable<Buffer> {
  const [smallest, ...others] = sets.toSorted((a, b) => a.size - b.size)
  for (const { key } of smallest!.entries()) if (others.every((other) => has(other, key))) yield key
}

function* union(sets: readonly Members[]): Iterable<Buffer> {
  const seen = new Set<string>()
  for (const set of sets)
    for (const { key } of set.entries()) if (seen.size < seen.add(key.toString('latin1')).size) yield key
}

function* difference([first, ...others]: readonly Members[]): Iterable<Buffer> {
  for (const { key } of first!.entries()) if (!others.some((other) => has(other, key))) yield key
}

const setsFrom = (call: Call, first: number, count = call.args.count - first) =>
  indexesFrom(first, count).map((index) => read(call, index))

const answering = (operation: Operation) => (call: Call) => {
  const members = [...operation(setsFrom(call, 1))]
  call.out.set(members.length)
  for (const member of members) call.out.bulkBytes(member)
}

const storing = (operation: Operation) => (call: Call) => {
  const result = operation(setsFrom(call, 2))
  const size = call.replace(1, 'set', call.args.text(0).toLowerCase(), (set) => {
    const members = membersOf(set)
    for (const member of result) members.put(member)
  })
  call.out.integer(size)
}

function sintercard(call: Call): void {
  const { args, out } = call
  const keyCount = integerFrom(1, args, 1, 'numkeys should be greater than 0')
  if (keyCount > args.count - 2) throw new RangeError("Number of keys can't be greater than number of args")
  const limit = limitFrom(args, 2 + keyCount)
  let count = 0
  for (const _ of intersection(setsFrom(call, 2, keyCount))) if (++count === limit) break
  out.integer(count)
}

const since = '1.0.0'
const everyKey = [1, -1, 1] as const
const reads = { flags: 'readonly', keyFlags: ['RO access'], since }
const looks = { flags: 'readonly fast', keyFlags: ['RO'], since }
const combines = { ...reads, arity: -2, keys: everyKey, tips: anyOrder }
const stores = { arity: -3, flags: 'write denyoom', keys: everyKey, keyFlags: ['OW update', 'RO access'], since }

export const setCommands: readonly CollectionSpec[] = [
  {
    name: 'sadd',
    arity: -3,
    flags: 'write denyoom fast',
    keyFlags: ['RW insert'],
    since,
    summary: 'Add members',
    call: changing('sadd', add),
  },
  {
    name: 'srem',
    arity: -3,
    flags: 'write fast',
    keyFlags: ['RW delete'],
    since,
    summary: 'Delete members',
    call: changing('srem', (members, member) => members.delete(member)),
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
    ...looks,
    name: 'scard',
    arity: 2,
    summary: 'Count the members',
    call: (call) => call.out.integer(read(call).size),
  },
  {
    ...looks,
    name: 'sismember',
    arity: 3,
    summary: 'Tell whether a value is a member',
    call: (call) => call.out.integer(Number(has(read(call), call.args.view(2)))),
  },
  {
    ...looks,
    name: 'smismember',
    arity: -3,
    keyFlags: ['RO access'],
    since: '6.2.0',
    summary: 'Tell for each value whether it is a member',
    call: smismember,
  },
  { ...reads, name: 'smembers', arity: 2, tips: anyOrder, summary: 'Get all members', call: answering(intersection) },
  {
    ...reads,
    name: 'srandmember',
    arity: -2,
    tips: anyResult,
    summary: 'Get random members',
    call: (call) => randomMembers(call, () => read(call)),
  },
  {
    ...reads,
    name: 'sscan',
    arity: -3,
    tips: anyResult,
    since: '2.8.0',
    summary: 'Iterate over the members',
    call: (call) => scanMembers(call, () => read(call)),
  },
  { ...combines, name: 'sinter', summary: 'Get the members that all sets have', call: answering(intersection) },
  { ...combines, name: 'sunion', summary: 'Get the members that any set has', call: answering(union) },
  { ...combines, name: 'sdiff', summary: 'Get the members that only the first set has', call: answering(difference) },
  {
    ...stores,
    name: 'sinterstore',
    keyFlags: ['RW update', 'RO access'],
    summary: 'Store the result of SINTER',
    call: storing(intersection),
  },
  { ...stores, name: 'sunionstore', summary: 'Store the result of SUNION', call: storing(union) },
  { ...stores, name: 'sdiffstore', summary: 'Store the result of SDIFF', call: storing(difference) },
  {
    ...reads,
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
