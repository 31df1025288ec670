import { expect, test } from 'vitest'
import { openInline } from './inline-store.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { SeededRandom } from './seeded-random.js'

const keys = 6000
const keyOf = (number: number) => Buffer.from(String(number).padStart(6, '0'))
const tables = { blockBytes: 1024, bloomBitsPerKey: 10, compression: 'none' } as const

const cases = [32 << 10, 1 << 30].flatMap((baseBytes) =>
  ['the last level', 'level 0', 'a run'].map((place, i) => ({ baseBytes, place, willHeal: i === 1 })),
)

test.for(cases)(
  'others are compacted while a table of $place is damaged (baseBytes $baseBytes)',
  async ({ baseBytes, place, willHeal }) => {
    const random = new SeededRandom(1)
    const disk = new PowerCutStorage({ mapped: true })
    const events = new Set<string>()
    const policy = { level0Tables: 4, baseBytes, growth: 4 }
    const store = await openInline(disk, {
      tables,
      tableBytes: 8 << 10,
      policy,
      onEvent: ({ name }) => events.add(name),
    })
    store.healing.onDamage = () => willHeal
    const expected = new Map<number, string>()
    const put = (number: number) => {
      expected.set(number, `${random.next().toString(36)}${random.next().toString(36)}`)
      return store.put(keyOf(number), Buffer.from(expected.get(number)!))
    }
    const overwrite = async (count: number) => {
      for (let i = 0; i < count; i++) await put(random.below(keys))
      await store.flush()
    }
    const files = () =>
      disk
        .list('/store')
        .filter((name) => name.endsWith('.sst'))
        .map((name) => disk.contentOf(`/store/${name}`))
    const bytes = () => files().reduce((sum, { length }) => sum + length, 0)
    for (let number = 0; number < keys; number++) await put(number)
    const victim = Buffer.from(`${keyOf(keys / 2)}x`)
    if (place !== 'the last level') await store.compactRange()
    await store.put(victim, Buffer.from('the victim'))
    if (place === 'the last level') await store.compactRange()
    else await overwrite(place === 'level 0' ? 100 : 1000)
    const bytesBefore = bytes()
    const content = files().find((each) => Buffer.from(each).includes('the victim'))!
    content[Buffer.from(content).indexOf('the victim')]! ^= 1

    await overwrite(6 * keys)
    expect(events).toContain('tables-set-aside')
    expect(store.stats().details['lsm.level0.tables']).toBeLessThanOrEqual(4)
    // Allow the store to grow more if the damaged table is in level 0. That table spans all keys and no compaction can
    // move newer records past it, so the obsolete records below it are never removed.
    expect(bytes() / bytesBefore).toBeLessThan(place === 'level 0' ? 2.8 : 1.7)
    expect(() => store.getSync(victim)).toThrow('is damaged')
    const { gte, lte } = (await store.healing.discardDamagedBlocks())!
    const wrong = [...expected].filter(([number, value]) => String(store.getSync(keyOf(number))) !== value)
    expect(wrong.filter(([number]) => keyOf(number).compare(gte) < 0 || keyOf(number).compare(lte) > 0)).toEqual([])
    await store.close()
  },
)
