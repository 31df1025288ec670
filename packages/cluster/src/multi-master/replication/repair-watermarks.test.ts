import { openInline, PowerCutStorage } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { EngineReplicaStore } from '../../store/engine-replica-store.js'
import { text } from '../../testing/small-cluster.js'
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
