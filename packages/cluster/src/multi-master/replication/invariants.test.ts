import { rounds, takeBrokenInvariants } from '@caskade/engine/testing'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ModelReplicaStore } from '../../testing/model-replica-store.js'
import { defaultBucket, SmallCluster, siblingsBucket, text } from '../../testing/small-cluster.js'
import { recordOf, siblingOf } from '../../testing/test-records.js'
import { actorOf } from '../causality/actor.js'
import { HybridClock, logicalMax, stampMsMax } from '../causality/hybrid-clock.js'
import { counterMax } from '../causality/vector-bytes.js'
import { covers } from '../causality/version-vector.js'
import { encodeContext } from '../record/context-format.js'
import { checkRecord, encodeRecord } from '../record/record-format.js'
import { compareDots } from '../record/record-state.js'
import { RecordLoads } from './record-loads.js'
import { RepairWatermarks } from './repair-watermarks.js'
import { storedKey } from './stored-key.js'

function expectBroken(work: () => unknown, rule: string): void {
  expect(work).toThrow(rule)
  expect(takeBrokenInvariants().map((error) => error.rule)).toEqual([rule])
}

test('a hybrid clock that does not advance breaks an invariant', () => {
  const clock = Object.assign(new HybridClock(0), { ms: 2 ** 53, logical: logicalMax })
  expectBroken(() => clock.tick(1), `the hybrid clock must advance from ${2 ** 53}`)
})

test('a stamp before the overwritten one breaks an invariant, but the greatest stamp can be overwritten', () => {
  const clock = new HybridClock(0)
  clock.tick(1, stampMsMax, logicalMax)
  expect([clock.stampMs, clock.stampLogical]).toEqual([stampMsMax, logicalMax])
  expectBroken(() => clock.tick(1, 9, logicalMax + 1), 'the stamp 9 must not precede the stamp 9 that it overwrites')
})

test('a write that is not above the own fence breaks an invariant, and is not stored', () => {
  const cluster = new SmallCluster({ nodes: 1 })
  const { wallMs } = cluster
  cluster.nodes[1]!.local.watermarks.fencedMs = wallMs
  const rule = `the stamp ${wallMs} of a new write must be above this node's fence ${wallMs}`
  expectBroken(() => cluster.put(1, 'k', 'v'), rule)
  expect(cluster.stored(1, 'k')).toBeUndefined()
})

test('a node restarts above its stored fence, even if its clock is far behind', () => {
  const cluster = new SmallCluster({ nodes: 1 })
  const fencedMs = cluster.wallMs + 1e9
  cluster.nodes[1]!.local.watermarks.raiseFence(fencedMs)
  cluster.start(1)
  expect(cluster.put(1, 'k', 'v')).toMatchObject({ status: 'ok', timestampMs: fencedMs + 30_001 })
})

test('a minted dot that is not above the counter floor breaks an invariant, and is not stored', () => {
  const cluster = new SmallCluster({ nodes: 1 })
  const { epoch } = cluster.nodes[1]!
  epoch.mayFold = () => {
    epoch.counterFloor += 1
    return false
  }
  expectBroken(() => cluster.put(1, 'k', 'v'), "a minted record's new dot must be above the counter floor")
  expect(cluster.stored(1, 'k')).toBeUndefined()
})

test('a repaired time that goes back breaks an invariant, and is not stored', () => {
  const store = new ModelReplicaStore()
  const watermarks = new RepairWatermarks(store, 2)
  for (const ms of [10, 10]) watermarks.markRepaired(1, ms)
  expectBroken(() => watermarks.markRepaired(1, 9), 'the repaired time must not go back from 10 to 9')
  expect([...new RepairWatermarks(store, 2).repairedMs]).toEqual([0, 10])
})

test.each([
  [-1000, false, 'the -484 bytes of requests that wait for 1 loads'],
  [Number.NaN, true, 'the NaN bytes of requests that wait for 0 loads'],
])('a waiting request of %i bytes breaks an invariant', (bytes, hasEnded, subject) => {
  const store = new ModelReplicaStore()
  const ends: (() => void)[] = []
  store.loadLater = (end) => ends.push(end)
  const loads = new RecordLoads(store)
  loads.mustWait(0, text('four'))
  loads.postpone(text('four'), bytes, 100, () => {})
  if (hasEnded) ends[0]!()
  const rule = `${subject} must not be negative, and must be 0 without loads`
  expectBroken(() => loads.onTimer({ monotonicMs: 0, wallMs: 0 }), rule)
})

const actors = [0, 1, 2, 3].flatMap((epoch) => [actorOf(1, epoch), actorOf(2, epoch)]).sort((a, b) => a - b)
const counters = fc.constantFrom(1, 2, 3, counterMax)
const stamps = fc.record({
  stampMs: fc.constantFrom(0, 5, 1e12, stampMsMax),
  stampLogical: fc.constantFrom(0, logicalMax),
})
const vectors = fc
  .tuple(fc.subarray(actors, { minLength: 1 }), fc.array(counters, { minLength: 8, maxLength: 8 }))
  .map(([chosen, drawn]) => chosen.flatMap((actor, i) => [actor, drawn[i]!]))
const dots = fc.uniqueArray(fc.record({ actor: fc.constantFrom(...actors), counter: counters, stamp: stamps }), {
  selector: ({ actor, counter }) => `${actor} ${counter}`,
})
/** Any record that `checkRecord` accepts: with reused dots, redundant folds, dots of epoch 0 and extreme stamps. */
const records = fc.tuple(vectors, dots).map(([history, drawn]) => {
  const siblings = drawn
    .filter(({ actor, counter }) => covers(history, actor, counter))
    .map(({ stamp, ...dot }) => ({ ...siblingOf('A1=x@1'), ...dot, ...stamp }))
  return siblings.length > 0 ? encodeRecord({ history, siblings: siblings.sort(compareDots) }) : recordOf('A1 | A1-@1')
})

test.each([defaultBucket, siblingsBucket])(
  'no record or context breaks an invariant with $resolution.rule',
  async (bucket) => {
    const cluster = new SmallCluster({ nodes: 1 })
    const { local, epoch } = cluster.nodes[1]!
    for (let i = 0; i < 2; i++) epoch.raise()
    const contexts = fc
      .tuple(vectors, stamps)
      .map(([history, stamp]) => encodeContext({ keyHash: 0, history, ...stamp }))
    const flags = fc.record({
      folds: fc.boolean(),
      restores: fc.boolean(),
      wallMs: fc.constantFrom(-1, 7, 1e12, 2 ** 49),
    })
    let keys = 0
    const property = fc.property(records, records, fc.option(contexts), flags, (a, b, context, drawn) => {
      const key = storedKey(bucket.number, text(`k${keys++}`))
      const value = { value: text('v'), expiresAt: 0 }
      const restoredRecord = drawn.restores ? { values: [value, value], replaces: drawn.folds } : undefined
      const fixed = { endsAtMs: 0, w: 0, sloppy: false, tombstone: false, requestHigh: 0, requestLow: 0, ifVersion: -1 }
      epoch.mayFold = () => drawn.folds
      for (const record of [a, b]) {
        checkRecord(record)
        local.mergeAndStore(0, key, record, bucket)
        local.mint(0, key, { ...fixed, ...value, context: context ?? undefined, restoredRecord }, bucket, drawn.wallMs)
      }
      expect(takeBrokenInvariants()).toEqual([])
    })
    await fc.assert(property, { numRuns: rounds(3000, 100) })
  },
)
