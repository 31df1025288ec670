import { openInline, PowerCutStorage } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { EngineReplicaStore } from '../../store/engine-replica-store.js'
import { ModelReplicaStore } from '../../testing/model-replica-store.js'
import { defaultBucket, siblingsBucket, text } from '../../testing/small-cluster.js'
import { RepairWatermarks } from './repair-watermarks.js'

test('what was pulled before a report survives a power cut, also while the fence stands still', async () => {
  const options = { onDurable() {}, onSyncFailed() {}, mustReachDisk: () => true }
  const storage = new PowerCutStorage({ mapped: true })
  const engine = await openInline(storage, { durability: 'os' })
  const store = new EngineReplicaStore(engine, options)
  const watermarks = new RepairWatermarks(store, 1)
  for (const key of ['first', 'second']) {
    store.put(0, text(key), text('tombstone'))
    watermarks.raiseFence(1000)
    store.sync()
    await expect.poll(() => store.durableTicket).toBe(store.ticket)
  }
  const afterCut = await openInline(storage.crashClone(0, 1), {})
  expect(new EngineReplicaStore(afterCut, options).scan(0, undefined, 10)).toHaveLength(2)
  await Promise.all([engine.close(), afterCut.close()])
})

function repairedThrough(...times: number[]) {
  const store = new ModelReplicaStore()
  const marks = new RepairWatermarks(store, times.length)
  for (const [partition, ms] of times.entries()) marks.markRepaired(partition, ms)
  return {
    store,
    marks,
    both: () => [marks, new RepairWatermarks(store, times.length)].map((each) => [...each.repairedMs]),
  }
}

test('the repaired times of release 0.4.0 prove no deletion', () => {
  const store = new ModelReplicaStore()
  for (const [partition, ms] of [9, 7].entries())
    store.putMeta(`repaired/${partition}`, Uint8Array.of(0, 0, 0, 0, 0, ms))
  const { repairedMs, legacyRepairedMs } = new RepairWatermarks(store, 2)
  expect([[...repairedMs], legacyRepairedMs]).toEqual([[0, 0], 9])
})

test('repaired times are withdrawn to below an unfenced write', () => {
  const { marks, both } = repairedThrough(40, 50, 60)
  marks.withdrawFrom(50)
  expect(both()).toEqual(Array(2).fill([40, 49, 49]))
})

test('a repaired time is forgotten for a gained bucket at once, is stored when the disk has room, and returns with the next round', () => {
  const { store, marks } = repairedThrough(40, 50)
  const times = () =>
    [marks, new RepairWatermarks(store, 2)].map((each) =>
      [defaultBucket, siblingsBucket].map((bucket) => each.repairedMsFor(1, bucket)).join(),
    )
  store.full = true
  expect(() => marks.forget(new Map([[1, [siblingsBucket.number]]]))).toThrow('full')
  expect(times()).toEqual(['50,0', '50,50'])
  store.full = false
  marks.forget(new Map())
  marks.withdrawFrom(46)
  expect(times()).toEqual(['45,0', '45,0'])
  marks.forget(new Map([[1, [defaultBucket.number]]]))
  expect(times()).toEqual(['0,0', '0,0'])
  marks.markRepaired(1, 60)
  expect(times()).toEqual(['60,60', '60,60'])
})
