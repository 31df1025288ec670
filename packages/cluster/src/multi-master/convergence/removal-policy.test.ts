import { expect, test } from 'vitest'
import { siblingOf, stateOf } from '../../testing/test-records.js'
import { evaluateValue, type ReplicaResponse } from './removal-policy.js'

const responseOf = (record: string | undefined, repairedMs: number): ReplicaResponse => ({
  member: 0,
  record: undefined,
  state: record === undefined ? undefined : stateOf(record),
  repairedMs,
})

/** Responses about the value A2 with the stamp 10. */
const responses = {
  confirms: responseOf(undefined, 10),
  confirmsBesideOthers: responseOf('A1 B1 | A1=o@1 B1=n@20', 10),
  behind: responseOf(undefined, 9),
  holds: responseOf('A2 B1 | A2=x@10 B1=n@20', 10),
  hasOverwritten: responseOf('A2 B1 | B1=n@20', 10),
}

test.each<[(keyof typeof responses)[], others: number, verdict: string, atTarget: string]>([
  [[], 0, 'live', 'live'],
  [[], 2, 'live', 'live'],
  [['holds'], 1, 'live', 'live'],
  [['behind', 'behind'], 2, 'live', 'live'],
  [['holds', 'hasOverwritten'], 2, 'live', 'live'],
  [['confirms'], 1, 'deleted', 'deleted'],
  [['confirms', 'confirmsBesideOthers'], 2, 'deleted', 'deleted'],
  [['confirms'], 2, 'unconfirmed', 'unconfirmed'],
  [['confirms', 'behind'], 2, 'unconfirmed', 'unconfirmed'],
  [['confirms', 'holds'], 2, 'disputed', 'deleted'],
  [['hasOverwritten', 'confirms'], 2, 'disputed', 'deleted'],
  [['confirms', 'holds'], 3, 'disputed', 'disputed'],
  [['confirms', 'holds', 'holds'], 3, 'disputed', 'disputed'],
  [['confirms', 'confirms', 'holds'], 3, 'disputed', 'deleted'],
])('if %j of %i others respond, a value is %s, and %s at the target of a move', (names, others, ...expected) => {
  const given = names.map((name) => responses[name])
  expect([false, true].map((isTarget) => evaluateValue(siblingOf('A2=x@10'), given, others, isTarget))).toEqual(
    expected,
  )
})
