import { Members, type ScoredMember, SortedMembers, scoreOf, valueTag } from '@caskade/engine'
import { lookup } from '../command-replies.js'
import { choiceAt, doubleAt, indexesFrom, integerAt, limitFrom, syntaxError } from './arguments.js'
import type { Call } from './call.js'
import { writeMembers } from './sorted-ranges.js'
import { type CollectionSpec, noFixedKeys } from './specs.js'

/* Unions, intersections and differences of sorted sets. The members of a plain set have the score 1. */

interface Source {
  readonly members: Members
  readonly scoreOf: (value: Buffer) => number
  weight: number
}

type Aggregate = (a: number, b: number) => number
type Operation = (sources: readonly Source[], aggregate: Aggregate) => Iterable<ScoredMember>

const numberOf = (value: number) => (Number.isNaN(value) ? 0 : value)
const aggregates = {
  sum: (a, b) => numberOf(a + b),
  min: (a, b) => (Number.isNaN(b) ? a : Math.min(a, b)),
  max: (a, b) => (Number.isNaN(b) ? a : Math.max(a, b)),
} satisfies Record<string, Aggregate>

function sourcesOf(call: Call, keyCountAt: number): Source[] {
  const { args, context } = call
  const count = integerAt(args, keyCountAt)
  if (count < 1) throw new RangeError(`at least 1 input key is needed for '${args.text(0).toLowerCase()}' command`)
  if (count > args.count - keyCountAt - 1) throw syntaxError()
  return indexesFrom(keyCountAt + 1, count).map((index) => {
    const record = lookup(context, args, index)
    const isSet = record?.tag === valueTag.set
    const { trees } = call.of(args.view(index), isSet ? 'set' : 'zset', record)
    return { members: new Members(trees.at(-1)!), scoreOf: isSet ? () => 1 : scoreOf, weight: 1 }
  })
}

/** Sums depend on their order, which is this one in Redis. */
const bySize = (sources: readonly Source[]) => sources.toSorted((a, b) => a.members.size - b.members.size)

function union(sources: readonly Source[], aggregate: Aggregate): Iterable<ScoredMember> {
  const found = new Map<string, ScoredMember>()
  for (const { members, scoreOf, weight } of bySize(sources))
    for (const { key, value } of members.entries()) {
      const name = key.toString('latin1')
      const [before, score] = [found.get(name), numberOf(weight * scoreOf(value))]
      found.set(name, { member: key, score: before === undefined ? score : aggregate(before.score, score) })
    }
  return found.values()
}

function* intersection(sources: readonly Source[], aggregate: Aggregate): Iterable<ScoredMember> {
  const [first, ...others] = bySize(sources) as [Source, ...Source[]]
  for (const { key, value } of first.members.entries()) {
    let score = numberOf(first.weight * first.scoreOf(value))
    const isInAll = others.every(({ members, scoreOf, weight }) => {
      const other = members.get(key)
      if (other !== undefined) score = aggregate(score, weight * scoreOf(other))
      return other !== undefined
    })
    if (isInAll) yield { member: key, score }
  }
}

function* difference([first, ...others]: readonly Source[]): Iterable<ScoredMember> {
  for (const { key, value } of first!.members.entries())
    if (others.every(({ members }) => members.get(key) === undefined))
      yield { member: key, score: first!.scoreOf(value) }
}

const combining = (operation: Operation, stores: boolean) => (call: Call) => {
  const { args, out } = call
  const keyCountAt = stores ? 2 : 1
  const sources = sourcesOf(call, keyCountAt)
  const isWeighted = operation !== difference
  let aggregate: Aggregate = aggregates.sum
  let hasScores = false
  for (let i = keyCountAt + sources.length + 1; i < args.count; i++) {
    if (isWeighted && args.is(i, 'weights') && i + sources.length < args.count)
      for (const source of sources) source.weight = doubleAt(args, ++i, 'weight value is not a float')
    else if (isWeighted && args.is(i, 'aggregate') && i + 1 < args.count)
      aggregate = aggregates[choiceAt(args, ++i, 'sum', 'min', 'max')]
    else if (!stores && args.is(i, 'withscores')) hasScores = true
    else throw syntaxError()
  }
  const result = [...operation(sources, aggregate)]
  result.sort((a, b) => (a.score === b.score ? a.member.compare(b.member) : a.score < b.score ? -1 : 1))
  if (stores) out.integer(storeMembers(call, args.text(0).toLowerCase(), result))
  else writeMembers(out, result.length, result, hasScores)
}

/** Makes them the content of the first key, and returns their number. They must differ. */
export const storeMembers = (call: Call, event: string, found: Iterable<ScoredMember>): number =>
  call.replace(1, 'zset', event, (set) => {
    const members = new SortedMembers(set)
    for (const { member, score } of found) members.put(member, score, undefined)
  })

function zintercard(call: Call): void {
  const sources = sourcesOf(call, 1)
  const limit = limitFrom(call.args, 2 + sources.length)
  let count = 0
  for (const _ of intersection(sources, aggregates.sum)) if (++count === limit) break
  call.out.integer(count)
}

const answers = {
  arity: -3,
  flags: 'readonly movablekeys',
  keys: noFixedKeys,
  keyCountAt: 1,
  keyFlags: ['RO access'],
  since: '6.2.0',
}
const stores = {
  arity: -4,
  flags: 'write denyoom movablekeys',
  keyCountAt: 2,
  keyFlags: ['OW update', 'RO access'],
  since: '2.0.0',
}

export const sortedSetAlgebra: readonly CollectionSpec[] = [
  { ...answers, name: 'zunion', summary: 'Get the members that any sorted set has', call: combining(union, false) },
  {
    ...answers,
    name: 'zinter',
    summary: 'Get the members that all sorted sets have',
    call: combining(intersection, false),
  },
  {
    ...answers,
    name: 'zdiff',
    summary: 'Get the members that only the first sorted set has',
    call: combining(difference, false),
  },
  {
    ...answers,
    name: 'zintercard',
    since: '7.0.0',
    summary: 'Count the members that all sorted sets have',
    call: zintercard,
  },
  { ...stores, name: 'zunionstore', summary: 'Store the result of ZUNION', call: combining(union, true) },
  { ...stores, name: 'zinterstore', summary: 'Store the result of ZINTER', call: combining(intersection, true) },
  {
    ...stores,
    name: 'zdiffstore',
    since: '6.2.0',
    summary: 'Store the result of ZDIFF',
    call: combining(difference, true),
  },
]
