import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { newEncryptionKey, type Store } from '@caskade/engine'
import { canEvict, diskCost, evictFiles } from '@caskade/engine/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { type EmbeddedDatabase, type OpenOptions, open } from './index.js'

const count = 12_000
const pool = randomBytes(count + 1000)
const keyOf = (i: number) => `key${100_000 + i}`
const contentOf = (i: number) => pool.subarray(i, i + 1000)
/** 60 keys of different blocks. Each `round` has other blocks. */
const sample = (round: number) => Array.from({ length: 60 }, (_, i) => ((37 * i) % 60) * 200 + 20 * round)
const lsm: OpenOptions = { compression: 'none', tableBytes: 3 << 20, memtableBytes: 3 << 20 }

async function filledDatabase(options: OpenOptions, reopens = true) {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-page-cache-'))
  let db = await open(directory, options)
  onTestFinished(() => db.close().then(() => rmSync(directory, { recursive: true })))
  for (let i = 0; i < count; i++) db.putSync(keyOf(i), contentOf(i))
  if (reopens) {
    await db.compact()
    await db.close()
    db = await open(directory, options)
  } else {
    const store = (db as unknown as { rawStore: Store }).rawStore
    await expect.poll(() => store.stats().details['lsm.memtables'], { timeout: 30_000 }).toBe(1)
  }
  const coldCost = (run: () => unknown) => {
    evictFiles(directory)
    return diskCost(run)
  }
  return { db, coldCost }
}

async function getEach(db: EmbeddedDatabase, numbers: number[]): Promise<void> {
  for (const i of numbers) expect(contentOf(i).equals((await db.get(keyOf(i))) as Buffer)).toBe(true)
}

const stores: [string, OpenOptions][] = [
  ['within mappedBytes', lsm],
  ['beyond mappedBytes', { ...lsm, mappedBytes: 8 << 20 }],
  ['with encryption', { ...lsm, encryption: { keys: [newEncryptionKey()] } }],
  ['in Bitcask', { store: 'bitcask' }],
  ['in Bitcask without mappings', { store: 'bitcask', mmap: 'off' }],
]

describe.skipIf(!canEvict())('with an empty page cache', () => {
  test.for(stores)('a key %s reads one block without a fault, and an absent key nothing', async ([, options]) => {
    const { db, coldCost } = await filledDatabase(options)
    const reads = [
      () => getEach(db, sample(0)),
      () => db.getMany(sample(1).map(keyOf)),
      () => Promise.all(sample(2).map((i) => db.getEntry(keyOf(i)))),
      () => Promise.all(sample(3).map((i) => db.has(keyOf(i)))),
    ]
    for (const read of reads) {
      const { bytes, faults } = await coldCost(read)
      expect(bytes / 60).toBeGreaterThan(2048)
      expect(bytes / 60).toBeLessThanOrEqual(16 << 10)
      expect(faults).toBeLessThanOrEqual(3)
    }
    const absent = await coldCost(() => db.getMany(sample(4).map((i) => `${keyOf(i)}x`)))
    expect(absent.bytes / 60).toBeLessThan(2048)
  })

  test.for<[string, OpenOptions, boolean]>([
    ['tables', lsm, true],
    ['the memtable', { memtableBytes: 32 << 20 }, false],
    ['data files', { store: 'bitcask' }, true],
  ])('keys in %s that were read before their eviction cause no faults', async ([, options, reopens]) => {
    const { db, coldCost } = await filledDatabase(options, reopens)
    const numbers = sample(0).filter((i) => i > 2000)
    await getEach(db, numbers)
    const { bytes, faults } = await coldCost(() => db.getMany(numbers.map(keyOf)))
    expect(bytes).toBeGreaterThan(0)
    expect(faults).toBeLessThanOrEqual(3)
  })

  test.for(stores.slice(0, 3))('a scan %s reads in proportion to its length, without faults', async ([, options]) => {
    const { db, coldCost } = await filledDatabase(options)
    for (const reverse of [false, true]) {
      const bound = reverse ? { lt: keyOf(2000) } : { gte: keyOf(4000) }
      const short = await coldCost(() => db.entries({ ...bound, reverse, limit: 10 }).toArray())
      expect(short.bytes).toBeLessThanOrEqual(48 << 10)
      const long = await coldCost(async () => expect(await db.keys({ reverse }).toArray()).toHaveLength(count))
      expect(short.faults + long.faults).toBeLessThanOrEqual(3)
    }
  })

  test('beyond mappedBytes, synchronous reads do not read around, and scans do not fault page by page', async () => {
    const { db, coldCost } = await filledDatabase(stores[1]![1])
    const gets = await coldCost(() => sample(0).map((i) => db.getSync(keyOf(i))))
    expect(gets.bytes / 60).toBeLessThanOrEqual(16 << 10)
    const short = await coldCost(() => [...db.keys({ gte: keyOf(1010), limit: 10 })])
    expect(short.bytes).toBeLessThanOrEqual(48 << 10)
    for (const reverse of [false, true])
      expect((await coldCost(() => [...db.keys({ reverse })])).faults).toBeLessThan(200)
  })

  test('Bitcask reads around cold keys only while it fits in its memory', async () => {
    const numbers = Array.from({ length: 400 }, (_, i) => (i * 7919) % count)
    for (const fits of [false, true]) {
      const { db, coldCost } = await filledDatabase({ store: 'bitcask', tableMemoryBytes: (fits ? 16 : 8) << 20 })
      const costs = [
        await coldCost(() => numbers.slice(0, 60).map((i) => db.getSync(keyOf(i + 100)))),
        await coldCost(() => getEach(db, numbers)),
      ]
      expect([costs[0]!.bytes / 60 > 8192, costs[1]!.bytes / 400 > 8192]).toEqual([fits, fits])
    }
  })

  test('Bitcask that outgrows its memory does not fault through a long record page by page', async () => {
    const { db, coldCost } = await filledDatabase({ store: 'bitcask', tableMemoryBytes: 13 << 20 })
    const long = randomBytes(2 << 20)
    db.putSync('long', long)
    await db.compact()
    expect((await coldCost(() => sample(0).map((i) => db.getSync(keyOf(i))))).bytes / 60).toBeLessThanOrEqual(8192)
    for (let round = 0; round < 2; round++) {
      const { bytes, faults } = await coldCost(() => expect(long.equals(db.getSync('long') as Buffer)).toBe(true))
      expect([bytes >= long.length, faults < 50]).toEqual([true, true])
    }
  })

  test('a store within mappedBytes reads around once much of it has been loaded', async () => {
    const { db, coldCost } = await filledDatabase({ compression: 'none' })
    const numbers = Array.from({ length: 400 }, (_, i) => (i * 7919) % count)
    expect((await coldCost(() => getEach(db, numbers))).bytes).toBeGreaterThan(count * 500)
  })
})
