import { expect, test, vi } from 'vitest'
import { indexesOf, MemoryStore, valueTag } from '../../index.js'
import { diagnoseEmptyIndex } from './unindexed-records.js'

async function indexed(values: unknown[]) {
  const store = new MemoryStore()
  const indexes = indexesOf(store)
  await indexes.create('by-a', { paths: ['a'] })
  await expect.poll(async () => (await indexes.list())[0]!.isReady, { timeout: 30_000 }).toBe(true)
  for (const [i, a] of values.entries())
    store.putSync(Buffer.from(`${i}`), Buffer.from(JSON.stringify({ a })), { tag: valueTag.json })
  return { store, indexes }
}

test('an explanation does not read all entries whose long values begin alike', async () => {
  const long = 'x'.repeat(300)
  const { indexes } = await indexed(Array.from({ length: 200 }, (_, i) => long + i))
  const query = vi.spyOn(indexes, 'query')
  expect(await indexes.explain('by-a', { eq: [`${long}absent`] })).toBeUndefined()
  expect(query.mock.calls.length).toBeLessThan(5)
})

test('the range of all numbers is no mistake', async () => {
  expect(await (await indexed([1])).indexes.explain('by-a', { gt: true, lt: '' })).toBeUndefined()
})

test('records that a cluster cannot list give no hint, and no error', async () => {
  const { store } = await indexed([])
  const list = () => Promise.reject(Object.assign(new Error('no leader'), { code: 'CASKADE_UNAVAILABLE' }))
  expect(await diagnoseEmptyIndex({ list }, store.catalog.value!.indexes![0]!)).toBeUndefined()
})
