import { expect, test } from 'vitest'
import { keyOf, ReplicaRig, statusName, writeOf } from '../../testing/replica-rig.js'
import { siblingsBucket } from '../../testing/small-cluster.js'
import type { ClientWrite } from '../../wire/replication-messages.js'
import { recordTimestampMs, recordVersion } from '../record/read-record.js'

const guessMs = 9_000_000

/** Mints with the lower bound 1000, and returns the write's timestamp or its refusal. */
function mint({ deps: { local } }: ReplicaRig, name: string, guess?: number, write: Partial<ClientWrite> = {}) {
  const bucket = { ...siblingsBucket, resolution: { rule: 'siblings', siblingsMax: 2 } } as const
  const status = statusName(local.mint(0, keyOf(name), writeOf(write), bucket, 1000, guess))
  return status === 'ok' ? recordTimestampMs(local.record!) : status
}

test('a guess gives the timestamp of its own write, and of later ones only on the same key', () => {
  const rig = new ReplicaRig()
  expect([mint(rig, 'a', guessMs), mint(rig, 'b', 2000), mint(rig, 'c'), mint(rig, 'a'), mint(rig, 'd')]).toEqual([
    guessMs,
    2000,
    1000,
    guessMs,
    1000,
  ])
})

test('a guess that is behind still gives a timestamp above the fences', () => {
  const rig = new ReplicaRig()
  rig.deps.clock.raise(5000)
  expect(mint(rig, 'a', 1500)).toBe(5000)
})

test('each timestamp that is lower than all before it is reported ahead of its write', () => {
  const rig = new ReplicaRig()
  const reported: number[] = []
  rig.deps.local.beforeFirstWrite = (stampMs) => reported.push(stampMs)
  for (const [i, guess] of [guessMs, guessMs, guessMs + 1, 2000, undefined, undefined].entries())
    mint(rig, `${i}`, guess)
  expect(reported).toEqual([guessMs, 2000, 1000])
})

test('a sibling that has expired only by the guess is not dropped, but the version leaves it out', () => {
  const rig = new ReplicaRig()
  mint(rig, 'a', undefined, { expiresAt: 2000 })
  const ifVersion = recordVersion(rig.deps.local.record!, 1000)
  expect([mint(rig, 'a', guessMs, { ifVersion }), mint(rig, 'a', guessMs, { ifVersion: 0 })]).toEqual([
    'condition',
    guessMs,
  ])
  expect(mint(rig, 'a', guessMs)).toBe('tooManySiblings')
})
