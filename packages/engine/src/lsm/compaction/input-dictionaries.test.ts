import { expect, onTestFinished, test } from 'vitest'
import { openInline, storeDirectory } from '../../testing/inline-store.js'
import { PowerCutStorage } from '../../testing/power-cut-storage.js'
import { ValueCompressor } from '../table/value-compressor.js'

const keys = 8000
const keyOf = (i: number) => Buffer.from(`key${String(i).padStart(6, '0')}`)
const order = (i: number) =>
  `{"customer":"${(i * 7919) % 100_003}","state":"shipped to the customer","currency":"euro"}`
const sensor = (i: number) => `<reading unit="degrees Celsius" quality="calibrated">${(i * 104_729) % 99_991}</reading>`

async function compactedStore(contentOf: (i: number) => string) {
  const storage = new PowerCutStorage({ mapped: true })
  const policy = { level0Tables: 1, baseBytes: 64 << 20, growth: 4 }
  const store = await openInline(storage, { memtableBytes: 4 << 20, tableBytes: 4 << 20, policy })
  onTestFinished(() => store.close())
  const count = (name: string) => store.stats().details[`lsm.${name}`]!
  /** Writes every `step`th key, and waits for the compaction. */
  const write = async (step: number, contentOf: (i: number) => string) => {
    const before = count('compactions')
    store.atomic(() => {
      for (let i = 0; i < keys; i += step) store.putSync(keyOf(i), Buffer.from(contentOf(i)))
    })
    await store.flush()
    await expect.poll(() => count('compactions')).toBeGreaterThan(before)
  }
  for (let i = 0; i < keys; i++) store.putSync(keyOf(i), Buffer.from(contentOf(i)))
  await store.compactRange()
  const values = () => Array.from(store.scan(), ({ value }) => Buffer.from(value).toString())
  return { storage, store, write, values, tableBytes: () => count('level6.bytes') }
}

test('values that were compressed with the dictionary of the new table are only copied', async () => {
  const { store, write, values } = await compactedStore(order)
  const { compress } = ValueCompressor.prototype
  let compressed = 0
  ValueCompressor.prototype.compress = function (...args) {
    compressed++
    return compress.apply(this, args)
  }
  onTestFinished(() => void Object.assign(ValueCompressor.prototype, { compress }))
  await write(100, (i) => order(i + 1))
  // Only the new values are compressed, plus the table's first values, which are used to choose its dictionary.
  expect(compressed).toBeLessThan(keys / 3)
  expect(values()).toEqual(Array.from({ length: keys }, (_, i) => order(i % 100 === 0 ? i + 1 : i)))
  expect((await store.verify()).errors).toEqual([])
})

test('values that no longer fit get a new dictionary', async () => {
  const changed = await compactedStore(order)
  await changed.write(1, sensor)
  expect(changed.values()).toEqual(Array.from({ length: keys }, (_, i) => sensor(i)))
  expect(changed.tableBytes()).toBeLessThan(1.05 * (await compactedStore(sensor)).tableBytes())
})

test('compactRange leaves no piece of a deleted value in a dictionary', async () => {
  const { storage, store } = await compactedStore((i) => (i < 50 ? `${order(i)} a secret` : order(i)))
  const hasSecret = () =>
    storage.list(storeDirectory).some((name) => {
      if (!name.endsWith('.sst')) return false
      const file = storage.open(`${storeDirectory}/${name}`)
      const found = Buffer.from(file.mapping!).includes('a secret')
      file.close()
      return found
    })
  expect(hasSecret()).toBe(true)
  store.deleteRangeSync({ lt: keyOf(50) })
  await store.compactRange()
  expect(hasSecret()).toBe(false)
})
