import { expect, test } from 'vitest'
import { ModelReplicaStore } from '../../testing/model-replica-store.js'
import { storedKey } from '../replication/stored-key.js'
import { EarlyMarks } from './early-marks.js'
import { Marks } from './marks.js'

test('once the time is known, only the marks that were dated by its lower bound get the time of the start', () => {
  const marks = new Marks(new ModelReplicaStore(), 8)
  const early = new EarlyMarks(marks)
  const add = (bucket: number, sinceMs: number) =>
    marks.add(0, storedKey(bucket, Buffer.from('k')), undefined, false, sinceMs)
  add(1, 500)
  early.onTimer({ monotonicMs: 10, wallMs: 500, guessMs: 70_000 })
  add(2, 499)
  add(3, 500)
  early.onTimer({ monotonicMs: 20, wallMs: 510, guessMs: 70_010 })
  add(4, 510)
  marks.spill(marks.all.at(-1)!)
  expect([...marks.oldestByBucket().values()]).toEqual([500, 499, 500, 510])
  early.onTimer({ monotonicMs: 40.5, wallMs: 9000 })
  add(5, 9000)
  early.onTimer({ monotonicMs: 50, wallMs: 9100 })
  expect(Object.fromEntries(marks.oldestByBucket())).toEqual({ 1: 500, 2: 499, 3: 8969, 4: 8969, 5: 9000 })
})
