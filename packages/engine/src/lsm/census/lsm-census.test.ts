import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { valueTag } from '../../interface/value-tag.js'
import { databasePrefixes } from '../../keys/database-key-format.js'
import { hiddenPrefix, hiddenSpace, transactionKeyPrefix } from '../../keys/hidden-key-format.js'
import { type CensusScope, keyCensus } from '../../store-parts/key-census.js'
import { runToCompletion } from '../../store-parts/listing.js'
import { InlineStoreDisk } from '../../testing/inline-store.js'
import { TableBlocks } from '../table/table-blocks.js'
import { type CensusLimits, censusLimits } from './census-plan.js'

const value = Buffer.from('value')
const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')
const keyOf = (prefix: string, i: number): Buffer => Buffer.from(prefix + i, 'latin1')

/**
 * Opens a test store. Lower `limits` force the key count estimate to sample this small store as sparsely as it would a
 * large one.
 */
async function start(limits: Partial<CensusLimits> = {}, tableBytes = 1 << 20) {
  const usual = { ...censusLimits }
  Object.assign(censusLimits, limits)
  onTestFinished(() => void Object.assign(censusLimits, usual))
  const time = { ms: 1 }
  const disk = new InlineStoreDisk({ mapped: true })
  const store = await disk.open({ memtableBytes: 2 << 20, tableBytes, clock: () => time.ms })
  onTestFinished(() => store.close().then(() => disk.expectNothingOpen()))
  const put = (prefix: string, count: number, expiresAt = 0, tag = 0): void => {
    for (let i = 0; i < count; i++) store.putSync(keyOf(prefix, i), value, { expiresAt, tag })
  }
  const count = (scope: CensusScope, database = 0): number =>
    Math.round(runToCompletion(keyCensus(store, scope))[database]!.keys)
  return { store, time, put, count }
}

describe.each(['memtables', 'tables'])('keys in %s', (location) => {
  test('a few expiring keys are found among many, until they lose their expiry in any way', async () => {
    const { store, time, put, count } = await start({ sampledBytes: 8192 })
    put('k', 5000)
    expect(count('expiring')).toBe(0)
    for (let round = 0; round < 3; round++) store.atomic(() => put('k3:', 4, 1000))
    put(`${latin1(databasePrefixes[3]!)}k`, 2, 1000, valueTag.hash)
    put(latin1(transactionKeyPrefix), 9, 1000, valueTag.hidden)
    if (location === 'tables') await store.compactRange({})
    expect([count('expiring'), count('expiring', 3)]).toEqual([4, 2])
    put('k3:', 1)
    store.deleteSync(keyOf('k3:', 1))
    await store.deleteRange({ prefix: keyOf('k3:', 2) })
    expect(count('expiring')).toBe(1)
    time.ms = 1000
    expect([count('expiring'), count('expiring', 3)]).toEqual([0, 0])
  })

  test('pages and overwritten records are no keys, and one survivor of many expired keys is seen', async () => {
    const { store, time, put, count } = await start()
    put('k', 3000, 1000)
    put('survivor', 1, 2000)
    put(latin1(hiddenPrefix(hiddenSpace.page)), 3000, 0, valueTag.page)
    if (location === 'tables') await store.compactRange({})
    put('k', 3000, 1000)
    expect([count('all'), count('expiring')]).toEqual([3001, 3001])
    time.ms = 1000
    expect(count('expiring')).toBe(1)
  })
})

test('a store with many tables is estimated from a few blocks, which are read once', async () => {
  const { store, put, count } = await start({ tablesMax: 8, sampledBytes: 8 * 2048, fullReadBytes: 0 }, 8192)
  for (let i = 0; i < 5000; i++) for (const name of 'abcd') put(`${i}${name}`, 1, name === 'a' ? 1000 : 0)
  await store.compactRange({})
  const reads = vi.spyOn(TableBlocks.prototype, 'readUncached')
  onTestFinished(() => reads.mockRestore())
  const abandoned = keyCensus(store, 'expiring')
  abandoned.next()
  abandoned.return([])
  for (let round = 0; round < 2; round++) expect(count('expiring') / 5000).toBeCloseTo(1, 1)
  expect(reads).toHaveBeenCalledTimes(8)
  expect(count('all')).toBe(20_000)
})

test.each([
  ['a key', 'k1:', 0, 1],
  ['a token', latin1(transactionKeyPrefix), valueTag.hidden, 0],
])('%s that expires in a table that is too large to search', async (_, prefix, tag, expected) => {
  const { store, put, count } = await start({ sampledBytes: 1, fullReadBytes: 0 })
  put('k', 5000)
  put(prefix, 1, 1000, tag)
  await store.compactRange({})
  expect(count('expiring')).toBe(expected)
  await store.deleteRange({ prefix: Buffer.from('k') })
  expect(count('expiring')).toBe(0)
})

test('keys that are overwritten during a census count once', async () => {
  const { store, put } = await start()
  put('k', 3000, 1000)
  const steps = keyCensus(store, 'expiring')
  steps.next()
  put('k', 3000, 1000)
  expect(runToCompletion(steps)[0]).toEqual({ keys: 3000, expirySum: 3000 * 1000 })
})
