import { MemoryStore, valueTag } from '@caskade/engine'
import { expect, test, vi } from 'vitest'
import { WriteListBuilder } from '../strong/journal/write-list.js'
import { EngineStrongStore, reservationKeys } from './engine-strong-store.js'

test('hidden records belong to their partition, whatever their name is', () => {
  const partitions = 1024
  const store = new EngineStrongStore(new MemoryStore(), { partitions, onDurable: () => {}, onSyncFailed: () => {} })
  for (let partition = 0; partition < partitions; partition++) {
    const key = Buffer.concat([store.hiddenPrefix(partition), Buffer.from('{other tag}')])
    expect(store.partitionOf(key, 0, key.length)).toBe(partition)
  }
})

test('a store with a long write delay is throttled, and the end of its pause wakes the node', async () => {
  const records = Object.assign(new MemoryStore(), { writeDelayMs: 0 })
  const onDurable = vi.fn()
  const store = new EngineStrongStore(records, { partitions: 1, onDurable, onSyncFailed: () => {} })
  expect(store.isThrottled()).toBe(false)
  records.writeDelayMs = 500
  expect(store.isThrottled()).toBe(true)
  await vi.waitFor(() => expect(onDurable).toHaveBeenCalledOnce())
})

test('only partitions with a hidden record that does not expire may have locks, also after a start', () => {
  const records = new MemoryStore()
  const open = () => new EngineStrongStore(records, { partitions: 4, onDurable: () => {}, onSyncFailed: () => {} })
  const store = open()
  const hidden = (partition: number, expiresAt: number, key = store.hiddenPrefix(partition)) => {
    const list = new WriteListBuilder()
    list.put(key, 0, key.length, key, 0, 0, expiresAt, valueTag.hidden, 1)
    return list.take()
  }
  store.apply(1, 1, { term: 1, time: 1, writes: hidden(1, 0) })
  store.restore(hidden(2, 0))
  store.restore(hidden(0, 0, reservationKeys(4)(0)))
  store.restore(hidden(3, Date.now() + 3_600_000))
  for (const each of [store, open()])
    expect([0, 1, 2, 3].filter((partition) => each.mayHaveLocks(partition))).toEqual([1, 2])
})
