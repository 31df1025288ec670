import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MemoryStore, type OpenOptions, openStore, type Store } from '@caskade/engine'
import { openInline, PowerCutStorage, storeDirectory, tableDataEnd } from '@caskade/engine/testing'
import { afterEach, describe, expect, test } from 'vitest'
import { replicaStoreSuite } from '../testing/replica-store-suite.js'
import { EngineReplicaStore, replicaEngineOptions } from './engine-replica-store.js'
import { replicaKeyBytesMax } from './replica-store.js'
import { storeErrorCode } from './store-error.js'

const bytes = (text: string) => new Uint8Array(Buffer.from(text))
const text = (value: Uint8Array | undefined) => value && Buffer.from(value).toString()
const silent = { onDurable: () => {}, onSyncFailed: () => {} }

const cleanUps: (() => Promise<void>)[] = []
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0)) await cleanUp()
})

async function inTemporaryDirectory(options: OpenOptions): Promise<Store> {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-replica-'))
  const store = await openStore(directory, { memtableBytes: 64 << 10, ...options })
  cleanUps.push(async () => {
    await store.close()
    rmSync(directory, { recursive: true })
  })
  return store
}

function suite(name: string, open: () => Promise<Store>): void {
  replicaStoreSuite(name, async () => {
    const store = await open()
    return { open: () => new EngineReplicaStore(store, silent), durable: async () => store.durable() }
  })
}
suite('the engine in memory', async () => new MemoryStore({}))
suite('LSM', () => inTemporaryDirectory({}))
suite('LSM, each write on disk', () => inTemporaryDirectory({ durability: 'sync' }))

/** Opens a store on simulated storage that can lose power. The store uses the durability setting `sync`. */
const openOn = (storage: PowerCutStorage) => openInline(storage, { durability: 'sync' })

test.each([
  ['a key is too long', replicaKeyBytesMax + 1, 10, undefined],
  ['the disk is full', 10, 4 << 20, 'CASKADE_DISK_FULL'],
])('putAll stores nothing if, at its last record, %s', async (_, keyBytes, recordBytes, code) => {
  const storage = new PowerCutStorage({ mapped: true })
  const store = new EngineReplicaStore(await openOn(storage), silent)
  const { ticket } = store
  const count = 50
  const batch = {
    source: new Uint8Array(keyBytes),
    count,
    partitions: Int32Array.from({ length: count }, (_, i) => i),
    keyStarts: new Int32Array(count),
    keyEnds: new Int32Array(count).fill(1).fill(keyBytes, -1),
    records: Array.from({ length: count }, (_, i) => new Uint8Array(i < count - 1 ? 1 : recordBytes)),
  }
  storage.totalBytes = storage.usedBytes + 8192
  expect(() => store.putAll(batch)).toThrow(code === undefined ? RangeError : expect.objectContaining({ code }))
  expect([store.get(0, Uint8Array.of(0)), store.ticket]).toEqual([undefined, ticket])
  if (code !== undefined) expect(store.refusesValues).toBe(true)
})

describe('forgotWrites', () => {
  async function open(storage: PowerCutStorage, durability: 'sync' | 'os') {
    const engine = await openInline(storage, { durability })
    const witness = { witnesses: storage.witnesses, syncsWrites: durability === 'sync' }
    return { engine, store: new EngineReplicaStore(engine, { ...silent, witness }) }
  }

  /** A store that has fsynced one write, and acknowledged another. */
  async function used(durability: 'sync' | 'os') {
    const storage = new PowerCutStorage({ mapped: true })
    const { engine, store } = await open(storage, durability)
    store.put(0, bytes('first'), bytes('1'))
    await engine.sync()
    store.put(0, bytes('second'), bytes('2'))
    store.sync()
    await expect.poll(() => store.durableTicket).toBe(store.ticket)
    return { storage, engine, store }
  }

  test.each([
    ['a kill', 'os', (storage: PowerCutStorage) => storage.processCrashClone(), false, '2'],
    ['a power cut', 'os', (storage: PowerCutStorage) => storage.crashClone(0, 1), true, undefined],
    ['a truncated log', 'os', (storage: PowerCutStorage) => storage.crashClone(0, 1, true), true, undefined],
    ['a power cut', 'sync', (storage: PowerCutStorage) => storage.crashClone(0, 1), undefined, '2'],
  ] as const)('after %s with durability %s', async (_, durability, crash, forgotWrites, second) => {
    const { store } = await open(crash((await used(durability)).storage), durability)
    expect([store.forgotWrites, text(store.get(0, bytes('second')))]).toEqual([forgotWrites, second])
  })

  test('is false after a clean shutdown and a reboot', async () => {
    const { storage, engine, store } = await used('os')
    store.markClosed()
    await engine.sync()
    await engine.close()
    expect((await open(storage.crashClone(0, 1), 'os')).store.forgotWrites).toBe(false)
  })

  test('stays true until the first sync, by which the node has recorded the loss', async () => {
    const storage = (await used('os')).storage.crashClone(0, 1)
    const { store } = await open(storage, 'os')
    const before = storage.processCrashClone()
    store.sync()
    const stores = await Promise.all([before, storage.processCrashClone()].map((each) => open(each, 'os')))
    expect(stores.map((each) => each.store.forgotWrites)).toEqual([true, false])
  })
})

describe('a full disk', () => {
  const keyOf = (i: number) => bytes(`key${Math.imul(i, 0x9e3779b1) >>> 0}`)

  /** Stores 1 MiB of records, and then simulates another program that takes all free space except `leftBytes`. */
  async function filled(recordBytes: number, leftBytes: number) {
    const storage = new PowerCutStorage({ mapped: true })
    storage.totalBytes = 8 << 20
    const tables = { blockBytes: 4096, bloomBitsPerKey: 10, compression: 'none' } as const
    const sizes = { memtableBytes: 128 << 10, tableBytes: 128 << 10, tables }
    const open = () => openInline(storage, { ...sizes, softDeletes: true, blocksWriters: false, retryMs: 1 })
    const engine = await open()
    const store = new EngineReplicaStore(engine, silent)
    const keys = Array.from({ length: (1 << 20) / recordBytes }, (_, i) => keyOf(i))
    for (const key of keys) store.put(5, key, new Uint8Array(recordBytes))
    await engine.compactRange()
    storage.totalBytes = storage.usedBytes + leftBytes
    return { storage, engine, store, keys, open }
  }

  test.each([100, 5000])('tombstones give back the space of records of %i bytes', async (recordBytes) => {
    const { storage, engine, store, keys } = await filled(recordBytes, 500 << 10)
    for (let i = 0; !store.refusesValues; i++) store.put(5, keyOf(i), new Uint8Array(recordBytes))
    await engine.flush()
    const { usedBytes } = storage
    for (const key of keys.slice(0, keys.length / 2)) store.putReserved(5, key, new Uint8Array(20))
    const freedInNextSecond = async () => {
      storage.passSecond()
      await engine.reclaimer.running
      return usedBytes - storage.usedBytes
    }
    // Poll, because a background job of the engine that finds the disk full is retried on a real timer.
    await expect.poll(freedInNextSecond, { interval: 1, timeout: 30_000 }).toBeGreaterThan(200 << 10)
    expect(store.refusesValues).toBe(false)
    await engine.close()
  })

  test('without any space, tombstones, metadata and the mark of a clean stop use the reserve file', async () => {
    const { engine, store, keys, open } = await filled(5000, 0)
    expect(codeOf(() => store.put(5, keyOf(0), new Uint8Array(200_000)))).toBe('CASKADE_DISK_FULL')
    expect(store.refusesValues).toBe(true)
    for (const key of keys) store.putReserved(5, key, new Uint8Array(1000))
    store.putMeta('vote', bytes('promised'))
    store.markClosed()
    await engine.close()
    await using second = await open()
    const reopened = new EngineReplicaStore(second, silent)
    expect([text(reopened.getMeta('vote')), reopened.lostUnsynced]).toEqual(['promised', false])
  })
})

describe('durability', () => {
  test('durable writes survive a power cut, and the next open reports that others may be lost', async () => {
    const storage = new PowerCutStorage({ mapped: true })
    const engine = await openOn(storage)
    let rises = 0
    const store = new EngineReplicaStore(engine, { ...silent, onDurable: () => rises++ })
    store.put(5, bytes('a'), bytes('synced'))
    store.sync()
    const requestedLsn = store.ticket
    store.sync()
    await engine.durable()
    expect([store.durableTicket, rises]).toEqual([requestedLsn, 1])
    store.put(5, bytes('b'), bytes('not synced'))
    expect(store.durableTicket).toBe(requestedLsn)
    const afterCut = await openOn(storage.crashClone(0, 1))
    const reopened = new EngineReplicaStore(afterCut, silent)
    expect([text(reopened.get(5, bytes('a'))), reopened.get(5, bytes('b'))]).toEqual(['synced', undefined])
    expect(reopened.lostUnsynced).toBe(true)
    await afterCut.close()
    await engine.close()
  })

  test('the next open after a clean stop reports no loss', async () => {
    const storage = new PowerCutStorage({ mapped: true })
    const engine = await openOn(storage)
    const store = new EngineReplicaStore(engine, silent)
    store.put(5, bytes('a'), bytes('1'))
    store.markClosed()
    expect(codeOf(() => store.put(5, bytes('a'), bytes('2')))).toBe('CASKADE_READ_ONLY')
    await engine.sync()
    await engine.close()
    const second = await openOn(storage)
    expect(new EngineReplicaStore(second, silent).lostUnsynced).toBe(false)
    await second.sync()
    const afterCut = await openOn(storage.crashClone(0, 1))
    expect(new EngineReplicaStore(afterCut, silent).lostUnsynced).toBe(true)
    await afterCut.close()
    await second.close()
  })

  test('a clean stop is never reported if a power cut has lost a write before it', async () => {
    for (let seed = 0; seed < 20; seed++) {
      const storage = new PowerCutStorage({ mapped: true })
      const engine = await openOn(storage)
      const store = new EngineReplicaStore(engine, silent)
      for (let i = 0; i < 200; i++) store.put(5, bytes(`${i}`), Buffer.alloc(100, i))
      store.markClosed()
      const afterCut = await openOn(storage.crashClone(0.5, seed))
      const reopened = new EngineReplicaStore(afterCut, silent)
      if (!reopened.lostUnsynced) expect(reopened.scan(5, undefined, 1000)).toHaveLength(200)
      await afterCut.close()
      await engine.close()
    }
  })

  test('after a failed sync no write becomes durable', async () => {
    const storage = new PowerCutStorage({ mapped: true })
    const engine = await openOn(storage)
    const failures: unknown[] = []
    const store = new EngineReplicaStore(engine, { ...silent, onSyncFailed: (error) => failures.push(error) })
    store.put(5, bytes('a'), bytes('1'))
    const failing = new Error('I/O error')
    engine.durable = () => Promise.reject(failing)
    const before = store.durableTicket
    store.sync()
    await new Promise(setImmediate)
    expect([store.durableTicket, failures]).toEqual([before, [failing]])
    await engine.close()
  })
})

describe('damage', () => {
  const names = Array.from({ length: 300 }, (_, i) => `key${String(i).padStart(3, '0')}`)
  const options = { durability: 'sync', ...replicaEngineOptions } as const

  /** Writes two partitions into one table, and flips a bit in the block that has records of both. */
  async function damagedDisk(): Promise<PowerCutStorage> {
    const disk = new PowerCutStorage({ mapped: true })
    const engine = await openInline(disk, { ...options, tableBytes: 1 << 20 })
    const store = new EngineReplicaStore(engine, silent)
    for (const partition of [5, 6])
      for (const name of names) store.put(partition, bytes(name), bytes(`${partition}${name}`))
    await engine.compactRange()
    await engine.close()
    const path = `${storeDirectory}/${disk.list(storeDirectory).find((name) => name.endsWith('.sst'))}`
    const content = disk.contentOf(path).slice()
    content[tableDataEnd(content) >>> 1]! ^= 1
    disk.putFile(path, content)
    return disk
  }

  const keysOf = (store: EngineReplicaStore, partition: number) =>
    store.scan(partition, undefined, 1000).map(({ key }) => text(key))

  /**
   * Deletes a partition's corrupt key ranges. Each call scans only three records, so that one SSTable block takes
   * several calls.
   */
  function discardAll(store: EngineReplicaStore, partition: number): void {
    let after: Uint8Array | undefined
    do after = store.discardDamaged(partition, after, 3).last
    while (after !== undefined)
  }

  test('discarding keeps all readable records, also those written again, with a power cut at any time', async () => {
    const disk = await damagedDisk()
    const engine = await openInline(disk, options)
    const store = new EngineReplicaStore(engine, silent)
    const isReadable = (partition: number) => (name: string) => !codeOf(() => store.get(partition, bytes(name)))
    expect(codeOf(() => keysOf(store, 5))).toBe('CASKADE_CORRUPTION')
    const lost = names.filter((name) => !isReadable(5)(name))
    expect(lost.length).toBeGreaterThan(3)
    store.put(5, bytes(lost[1]!), bytes('again'))
    await engine.sync()
    const kept = [5, 6].map((partition) => [partition, names.filter(isReadable(partition))] as const)
    const clones = [disk.crashClone(1, 1)]
    for (const [partition, keys] of kept) {
      discardAll(store, partition)
      expect(keysOf(store, partition)).toEqual(keys)
      clones.push(disk.crashClone(0, 1), disk.crashClone(0.5, 2), disk.crashClone(1, 3))
    }
    await engine.close()
    for (const clone of clones) {
      const next = await openInline(clone, options)
      const reopened = new EngineReplicaStore(next, silent)
      for (const [partition, keys] of kept) {
        discardAll(reopened, partition)
        expect(keysOf(reopened, partition)).toEqual(keys)
      }
      await next.compactRange()
      expect((await next.verify()).errors).toEqual([])
      await next.close()
    }
  })
})

test('a store without order is refused', async () => {
  const engine = await inTemporaryDirectory({ store: 'bitcask' })
  expect(() => new EngineReplicaStore(engine, silent)).toThrow('needs the LSM store')
})

test('accepts keys up to the maximum size', async () => {
  const store = new EngineReplicaStore(await inTemporaryDirectory({}), silent)
  const largest = new Uint8Array(replicaKeyBytesMax).fill(7)
  store.put(16_383, largest, bytes('1'))
  expect(Buffer.compare(store.scan(16_383, undefined, 2)[0]!.key, largest)).toBe(0)
  expect(() => store.put(0, new Uint8Array(replicaKeyBytesMax + 1), bytes('1'))).toThrow(RangeError)
})

function codeOf(act: () => unknown): string | undefined {
  try {
    act()
    return undefined
  } catch (error) {
    return storeErrorCode(error)
  }
}
