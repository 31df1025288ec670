import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { KeyResult } from '../../port/result.js'
import { SmallCluster, siblingsBucket, text, valuesOf } from '../../testing/small-cluster.js'
import { actorOf } from '../causality/actor.js'
import { findCounter, leftKnowsMore, rightKnowsMore, vectorOrder, writeVector } from '../causality/vector-bytes.js'
import { counterOf, descends, joinVectors, type VersionVector } from '../causality/version-vector.js'
import { mergeRecords } from './merge-records.js'
import { historyEntriesOf } from './record-format.js'

const config = { repairIntervalMs: 200, tombstoneGraceMs: 50 }
const bucket = 's'
const contextIn = (result: KeyResult) => (result.status === 'error' ? expect.fail(result.message) : result.context)

test('the history of a hot key does not grow while other keys are collected', () => {
  const of = new SmallCluster({ config })
  for (let i = 0; i < 40; i++) {
    of.put(1 + (i % 3), 'hot', 'value')
    of.put(1 + (i % 3), `short${i}`, 'value', { expiresAt: of.wallMs + 10 })
    of.run(100)
  }
  expect(of.nodes[1]!.repair.collection.collected).toBeGreaterThan(25)
  expect(historyEntriesOf(of.stored(1, 'hot')!)).toBe(1)
})

test('epochs of crashes are folded after repair, and old copies, contexts and siblings keep their meaning', () => {
  const of = new SmallCluster({ config })
  const oldContext = contextIn(of.put(1, 'key', 'replaced', { bucket }))
  const oldRecord = of.stored(1, 'key', 1)!
  for (let i = 0; i < 5; i++) {
    of.crash(1)
    of.put(1, 'key', `v${i}`, { bucket, context: contextIn(of.get(1, 'key', { bucket })) })
  }
  of.crash(1)
  of.put(1, 'other', 'value')
  expect(historyEntriesOf(of.stored(1, 'key', 1)!)).toBe(6)
  of.run(1500)
  of.put(1, 'key', 'beside', { bucket, context: oldContext, level: 'all' })
  const record = of.stored(2, 'key', 1)!
  expect(historyEntriesOf(record)).toBe(2)
  expect(mergeRecords(record, oldRecord, siblingsBucket.resolution)).toBe(record)
  const read = of.get(2, 'key', { bucket, level: 'session', sessionContext: oldContext })
  expect(valuesOf(read)).toEqual(['beside', 'v4'])
  of.put(1, 'key', 'last', { bucket, context: contextIn(read) })
  expect(valuesOf(of.get(3, 'key', { bucket, level: 'all' }))).toEqual(['last'])
})

test('an epoch is not folded before repair has brought back what its crash lost', () => {
  const of = new SmallCluster({ config })
  of.put(1, 'key', 'first', { bucket })
  of.run(1500)
  of.stores[1]!.slow = true
  of.request(1, { type: 'put', bucket, key: text('key'), value: text('lost here') })
  of.run(3)
  of.crash(1)
  of.put(1, 'key', 'new', { bucket })
  expect(valuesOf(of.get(2, 'key', { bucket, level: 'all' }))).toEqual(['new', 'lost here', 'first'])
})

test('vectors with folds are joined and compared as the sets of dots that they cover', async () => {
  const actors = [1, 2].flatMap((member) => [0, 1, 2, 3].map((epoch) => actorOf(member, epoch)))
  const vectors = fc
    .array(fc.tuple(fc.constantFrom(...actors), fc.integer({ min: 1, max: 3 })), { maxLength: 6 })
    .map((entries) => entries.reduce<VersionVector>(joinVectors, []))
  const encoded = (vector: VersionVector) => {
    const bytes = new Uint8Array(200)
    writeVector(bytes, 0, vector)
    return [bytes, 0, vector.length / 2] as const
  }
  const knowsMore = (a: VersionVector, b: VersionVector) =>
    actors.some((each) => counterOf(a, each) > counterOf(b, each))
  await fc.assert(
    fc.property(vectors, vectors, (a, b) => {
      const joined = joinVectors(a, b)
      for (const each of actors)
        expect(findCounter(...encoded(joined), each)).toBe(Math.max(counterOf(a, each), counterOf(b, each)))
      expect(descends(a, b)).toBe(!knowsMore(b, a))
      if (descends(a, b)) expect(joined).toEqual(a)
      expect(vectorOrder(...encoded(a), ...encoded(b))).toBe(
        (knowsMore(a, b) ? leftKnowsMore : 0) | (knowsMore(b, a) ? rightKnowsMore : 0),
      )
    }),
    { numRuns: 500 },
  )
})
