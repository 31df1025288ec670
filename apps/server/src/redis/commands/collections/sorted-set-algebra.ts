import { valueTag } from '@caskade/engine'
import {
  aggregates,
  difference,
  hashBytes,
  intersection,
  type MemberSource,
  ScoredList,
  type SetOperation,
  scoreBytes,
  union,
} from '@caskade/engine/internal'
import { lookup } from '../../command-replies.js'
import { choiceAt, doubleAt, integerAt, limitFrom, syntaxError } from './arguments.js'
import type { CollectionCall } from './collection-call.js'
import { beginMembers } from './sorted-ranges.js'
import { type CollectionSpec, noFixedKeys } from './specs.js'

/* Unions, intersections and differences of sorted sets. The members of a plain set have the score 1. */

function sourcesOf(call: CollectionCall, keyCountAt: number): MemberSource[] {
  const { args, context } = call
  const count = integerAt(args, keyCountAt)
  if (count < 1) throw new RangeError(`at least 1 input key is needed for '${args.text(0).toLowerCase()}' command`)
  if (count > args.count - keyCountAt - 1) throw syntaxError()
  const sets = call.readAll(keyCountAt + 1, count, (index) => {
    const record = lookup(context, args, index)
    return call.openRecord(args.view(index), record?.tag === valueTag.set ? 'set' : 'zset', record)
  })
  return sets.map(({ trees }) => ({ tree: trees.at(-1)!, weight: 1 }))
}

const setOperationCommand = (operation: SetOperation, isStore: boolean) => (call: CollectionCall) => {
  const { args, out } = call
  const keyCountAt = isStore ? 2 : 1
  const sources = sourcesOf(call, keyCountAt)
  const isWeighted = operation !== difference
  let aggregate = aggregates.sum
  let hasScores = false
  for (let i = keyCountAt + sources.length + 1; i < args.count; i++) {
    if (isWeighted && args.is(i, 'weights') && i + sources.length < args.count)
      for (const source of sources) source.weight = doubleAt(args, ++i, 'weight value is not a float')
    else if (isWeighted && args.is(i, 'aggregate') && i + 1 < args.count)
      aggregate = aggregates[choiceAt(args, ++i, 'sum', 'min', 'max')]
    else if (!isStore && args.is(i, 'withscores')) hasScores = true
    else throw syntaxError()
  }
  const result = new ScoredList(call)
  operation(sources, aggregate, (member, score) => {
    result.add(member, hashBytes, score)
    return false
  })
  if (isStore) return storeMembers(call, args.text(0).toLowerCase(), result)
  const order = result.byScore()
  const isPaired = beginMembers(out, order.length, hasScores)
  for (const index of order) {
    if (isPaired) out.array(2)
    out.bulkIn(result, result.bounds[index]! + scoreBytes, result.bounds[index + 1]!)
    if (hasScores) out.double(result.scoreOf(index))
  }
}

/** Stores `members` as the sorted set at the first key, and replies with their count. */
export const storeMembers = (call: CollectionCall, event: string, members: ScoredList): void =>
  call.out.integer(call.replace(1, 'zset', event, (set) => members.fill(set)))

function zintercard(call: CollectionCall): void {
  const sources = sourcesOf(call, 1)
  const limit = limitFrom(call.args, 2 + sources.length)
  let count = 0
  intersection(sources, aggregates.sum, () => ++count === limit)
  call.out.integer(count)
}

const readSpec = {
  arity: -3,
  flags: 'readonly movablekeys',
  keys: noFixedKeys,
  keyCountAt: 1,
  keyFlags: ['RO access'],
  since: '6.2.0',
}
const storeSpec = {
  arity: -4,
  flags: 'write denyoom movablekeys',
  keyCountAt: 2,
  keyFlags: ['OW update', 'RO access'],
  since: '2.0.0',
}

export const sortedSetAlgebra: readonly CollectionSpec[] = [
  {
    ...readSpec,
    name: 'zunion',
    summary: 'Get the members that any sorted set has',
    call: setOperationCommand(union, false),
  },
  {
    ...readSpec,
    name: 'zinter',
    summary: 'Get the members that all sorted sets have',
    call: setOperationCommand(intersection, false),
  },
  {
    ...readSpec,
    name: 'zdiff',
    summary: 'Get the members that only the first sorted set has',
    call: setOperationCommand(difference, false),
  },
  {
    ...readSpec,
    name: 'zintercard',
    since: '7.0.0',
    summary: 'Count the members that all sorted sets have',
    call: zintercard,
  },
  { ...storeSpec, name: 'zunionstore', summary: 'Store the result of ZUNION', call: setOperationCommand(union, true) },
  {
    ...storeSpec,
    name: 'zinterstore',
    summary: 'Store the result of ZINTER',
    call: setOperationCommand(intersection, true),
  },
  {
    ...storeSpec,
    name: 'zdiffstore',
    since: '6.2.0',
    summary: 'Store the result of ZDIFF',
    call: setOperationCommand(difference, true),
  },
]
