import { MemoryStore, valueTag } from '@caskade/engine'
import { openInline, PowerCutStorage, SeededRandom } from '@caskade/engine/testing'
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

test.each([false, true])(
  'a block has the same effects as its entries one by one; with a listener: %s',
  async (listens) => {
    async function open() {
      const records = await openInline(new PowerCutStorage({ mapped: true }))
      const store = new EngineStrongStore(records, { partitions: 4, onDurable: () => {}, onSyncFailed: () => {} })
      const calls: unknown[] = []
      store.onCollection = (source, start, end) => calls.push(source.slice(start, end).join())
      if (listens)
        store.onRecord = (source, start, end, ...times) => calls.push([source.slice(start, end).join(), times])
      const state = () => {
        const locks = [0, 1, 2, 3].map((partition) => store.mayHaveLocks(partition))
        return { entries: [...records.scan()], calls, locks, sequence: store.sequence, derived: store.derivedBytes }
      }
      return { store, state }
    }
    const [inBlocks, singly] = [await open(), await open()]
    const random = new SeededRandom(1)
    const list = new WriteListBuilder()
    const tags = [valueTag.json, valueTag.hash, valueTag.page, valueTag.derived, valueTag.hidden]
    for (let round = 0; round < 40; round++) {
      const unusual = round % 2 === 0 ? 0.01 : 0.2
      const block = Array.from({ length: random.between(2, 100) }, () => {
        for (let writes = random.chance(unusual) ? random.below(4) : 1; writes > 0; writes--) {
          const key = Buffer.from(`key ${random.below(200)}`)
          const value = Buffer.alloc(random.below(200), round)
          const tag = random.chance(unusual) ? tags[random.below(tags.length)]! : valueTag.raw
          if (random.chance(unusual)) list.delete(key, 0, key.length)
          else list.put(key, 0, key.length, value, 0, value.length, random.below(2) * 1e12, tag, random.below(2) * 1e11)
        }
        list.sealed.time += 2 ** 40
        const entry = list.seal(0, false).toEntry()
        list.clear()
        singly.store.apply(0, 0, entry)
        return entry.bytes.subarray(entry.from, entry.to)
      })
      const bytes = Buffer.concat([Buffer.alloc(8), ...block, Buffer.alloc(8)])
      inBlocks.store.applyBlock(bytes, 8, bytes.length - 8)
      expect(inBlocks.state()).toEqual(singly.state())
    }
  },
)
