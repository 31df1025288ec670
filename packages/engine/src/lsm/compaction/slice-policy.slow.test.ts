import { expect, test } from 'vitest'
import { openInline } from '../../testing/inline-store.js'
import { PowerCutStorage } from '../../testing/power-cut-storage.js'
import { ciCases } from '../../testing/rounds.js'
import { SeededRandom } from '../../testing/seeded-random.js'

const keys = 20_000
const keyOf = (number: number) => Buffer.from(String(number).padStart(6, '0'))
// Disable compression, which would make the table sizes uneven. To choose a compression dictionary, the table builder
// buffers more records than fit into one of these tiny tables.
const tables = { blockBytes: 4096, bloomBitsPerKey: 10, compression: 'none' } as const
const options = { tables, tableBytes: 8 << 10, policy: { level0Tables: 4, baseBytes: 64 << 10, growth: 4 } }

/**
 * Opens a store with about twenty independently compacted key ranges (slices), and returns it with its expected
 * contents.
 */
async function filled(seed: number) {
  const random = new SeededRandom(seed)
  const store = await openInline(new PowerCutStorage({ mapped: true }), options)
  const expected = new Map<number, string>()
  const put = (number: number) => {
    expected.set(number, `${random.next().toString(36)}${random.next().toString(36)}`)
    return store.put(keyOf(number), Buffer.from(expected.get(number)!))
  }
  for (let number = 0; number < keys; number++) await put(number)
  await store.compactRange()
  return { random, store, expected, put, stat: (name: string) => store.stats().details[`lsm.${name}`]! }
}

test('a large store rewrites a random write a few times, and its runs keep their share', async () => {
  const { random, store, put, stat } = await filled(1)
  const before = stat('recordsCompacted')
  for (let i = 0; i < 2 * keys; i++) await put(random.below(keys))
  const runs = [1, 2, 3, 4, 5].map((level) => stat(`level${level}.bytes`) / stat('level6.bytes'))
  expect((stat('recordsCompacted') - before) / (2 * keys)).toBeLessThan(4)
  expect(runs.filter((share) => share > 0).length).toBeGreaterThanOrEqual(3)
  expect(runs.reduce((a, b) => a + b)).toBeCloseTo(0.22, 1)
  await store.close()
})

test.each([
  [0, keys - 500],
  [keys - 10, 0],
])(
  'a range deleted at key %i, far from other writes, and its compaction rewrite only its slice',
  async (from, written) => {
    const { store, put, stat } = await filled(1)
    const before = stat('recordsCompacted')
    const range = { gte: keyOf(from), lt: keyOf(from + 10) }
    for (let i = 0; i < 100; i++) await put(written + i)
    await store.deleteRange(range)
    await store.compactRange(range)
    expect(stat('recordsCompacted') - before).toBeLessThan(keys / 10)
    expect([...store.scan({ keysOnly: true })].length).toBe(keys - 10)
    await store.close()
  },
)

test.each(ciCases([1, 2, 3], 0))(
  'deletions, ranges, snapshots and ingested tables across slices lose nothing: seed %i',
  async (seed) => {
    const { random, store, expected, put, stat } = await filled(seed)
    for (let round = 0; round < 8; round++) {
      const [snapshot, then] = [store.snapshot(), new Map(expected)]
      const from = random.below(keys)
      const to = from + random.pick([10, 3000])
      await store.deleteRange({ gte: keyOf(from), lt: keyOf(to) })
      for (let number = from; number < to; number++) expected.delete(number)
      for (let i = 0; i < 4000; i++) {
        const number = random.below(keys)
        if (random.chance(0.1) && expected.delete(number)) await store.delete(keyOf(number))
        else await put(number)
      }
      const ends = [round, keys - 1 - round]
      await store.ingest(ends.map((number) => ({ key: keyOf(number), value: Buffer.from('ingested') })))
      for (const number of ends) expected.set(number, 'ingested')
      for (const [read, values] of [
        [{}, expected],
        [{ snapshot }, then],
      ] as const) {
        const isRight = (number: number) => store.getSync(keyOf(number), read)?.toString() === values.get(number)
        expect([...Array(keys).keys()].filter((number) => !isRight(number))).toEqual([])
        expect([...store.scan({ ...read, keysOnly: true })].length).toBe(values.size)
      }
      snapshot[Symbol.dispose]()
    }
    await store.flush()
    expect(stat('debtBytes')).toBe(0)
    await store.close()
  },
)
