import { expect, test } from 'vitest'
import { storeErrorCode } from '../store/store-error.js'
import { ModelReplicaStore } from './model-replica-store.js'
import { replicaStoreSuite } from './replica-store-suite.js'

const bytes = (text: string) => new Uint8Array(Buffer.from(text))
const text = (value: Uint8Array | undefined) => value && Buffer.from(value).toString()

replicaStoreSuite('the model', async () => {
  const store = new ModelReplicaStore()
  return { open: () => store, durable: async () => {} }
})

function codeOf(act: () => unknown): string | undefined {
  try {
    act()
    return undefined
  } catch (error) {
    return storeErrorCode(error)
  }
}

test('a crash loses only the newest writes that were not durable', () => {
  const store = new ModelReplicaStore()
  store.put(1, bytes('a'), bytes('kept'))
  store.sync()
  store.put(1, bytes('a'), bytes('second'))
  store.put(1, bytes('b'), bytes('third'))
  store.remove(1, bytes('a'))
  store.crash(store.ticket - 1)
  expect([text(store.get(1, bytes('a'))), text(store.get(1, bytes('b')))]).toEqual(['second', 'third'])
  expect(store.lostUnsynced).toBe(true)
  expect([store.ticket, store.durableTicket]).toEqual([0, 0])
  store.put(1, bytes('b'), bytes('lost'))
  store.dropPartition(1)
  store.crash()
  expect(store.scan(1, undefined, 9).map(({ key, record }) => [text(key), text(record)])).toEqual([
    ['a', 'second'],
    ['b', 'third'],
  ])
})

test('a clean restart keeps everything and reports no loss', () => {
  const store = new ModelReplicaStore()
  store.slow = true
  store.put(1, bytes('a'), bytes('1'))
  store.restart()
  store.crash()
  expect(text(store.get(1, bytes('a')))).toBe('1')
  store.restart()
  expect(store.lostUnsynced).toBe(false)
})

test('on a slow disk, writes become durable by becomeDurable(), up to the last sync()', () => {
  const store = new ModelReplicaStore()
  store.slow = true
  store.put(1, bytes('a'), bytes('1'))
  store.put(1, bytes('b'), bytes('1'))
  store.sync()
  store.put(1, bytes('c'), bytes('1'))
  expect([store.durableTicket, store.syncWantedLsn]).toEqual([0, 2])
  store.becomeDurable(1)
  expect(store.durableTicket).toBe(1)
  store.becomeDurable(3)
  expect(store.durableTicket).toBe(2)
  store.crash()
  expect(store.scan(1, undefined, 9).map(({ key }) => text(key))).toEqual(['a', 'b'])
})

test('a full disk refuses writes and answers reads', () => {
  const store = new ModelReplicaStore()
  store.put(1, bytes('a'), bytes('1'))
  store.full = true
  const writes = [
    () => store.put(1, bytes('a'), bytes('2')),
    () => store.remove(1, bytes('a')),
    () => store.dropPartition(1),
    () => store.putMeta('m', bytes('1')),
  ]
  expect(writes.map(codeOf)).toEqual(writes.map(() => 'CASKADE_DISK_FULL'))
  expect([text(store.get(1, bytes('a'))), store.ticket]).toEqual(['1', 1])
  store.full = false
  store.put(1, bytes('a'), bytes('2'))
  expect(text(store.get(1, bytes('a')))).toBe('2')
})

test('after a failed sync no write becomes durable and the store is read-only', () => {
  const store = new ModelReplicaStore()
  store.put(1, bytes('a'), bytes('1'))
  store.failSync()
  store.sync()
  expect(store.durableTicket).toBe(0)
  expect(codeOf(() => store.put(1, bytes('b'), bytes('1')))).toBe('CASKADE_READ_ONLY')
  store.restart()
  expect([store.get(1, bytes('a')), store.lostUnsynced]).toEqual([undefined, true])
})

test('a damaged record is an error until it is written again, and again after a crash that loses that write', () => {
  const store = new ModelReplicaStore()
  store.put(1, bytes('a'), bytes('1'))
  store.put(1, bytes('b'), bytes('1'))
  store.sync()
  expect([store.corrupt(1, bytes('a')), store.corrupt(1, bytes('absent'))]).toEqual([true, false])
  const read = () => [codeOf(() => store.get(1, bytes('a'))), codeOf(() => store.scan(1, undefined, 9))]
  expect(read()).toEqual(['CASKADE_CORRUPTION', 'CASKADE_CORRUPTION'])
  expect(text(store.get(1, bytes('b')))).toBe('1')
  store.put(1, bytes('a'), bytes('2'))
  expect(read()).toEqual([undefined, undefined])
  store.crash()
  expect(read()).toEqual(['CASKADE_CORRUPTION', 'CASKADE_CORRUPTION'])
})

test('a new disk is empty', () => {
  const store = new ModelReplicaStore()
  store.put(7, bytes('a'), bytes('1'))
  store.putMeta('identity', bytes('me'))
  expect(store.partitions()).toEqual([7])
  store.wipe()
  expect([store.partitions(), store.getMeta('identity'), store.lostUnsynced]).toEqual([[], undefined, true])
})
