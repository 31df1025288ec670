import { describe, expect, test } from 'vitest'
import { type KeyRange, keyBytesMax } from '../../interface/store.js'
import { SeededRandom } from '../seeded-random.js'
import { bytes, dataBytes, keysOf, numbered, type SuiteStore, text, texts } from './suite-store.js'

export function deleteRangeSuite(fixture: SuiteStore): void {
  const { get, put, remove, reopen } = fixture

  /** The storage stages to test, each with a function that moves the records to that stage. */
  const stages: [string, () => Promise<void>][] = [
    ['in memory', async () => {}],
    ['in tables', () => fixture.store.flush()],
    ['compacted', () => fixture.store.compactRange()],
    ['reopened', () => (fixture.location.persistent ? reopen() : Promise.resolve())],
  ]

  describe('deleteRange', () => {
    test.each(stages)('removes the records in the range, but no later ones: %s', async (_name, move) => {
      for (const key of ['a', 'b', 'c', 'd', 'e']) put(key, '1')
      await move()
      const before = fixture.store.stats().sequence
      expect(await fixture.store.deleteRange({ gte: bytes('b'), lt: bytes('e') })).toBeGreaterThan(before)
      const check = async () => {
        expect(texts(fixture.store.scan())).toEqual(['a=1', 'c=2', 'e=1'])
        expect(texts(fixture.store.scan({ reverse: true }))).toEqual(['e=1', 'c=2', 'a=1'])
        expect(['a', 'b', 'c', 'd', 'e'].map(get)).toEqual(['1', undefined, '2', undefined, '1'])
        expect((await fixture.store.getMany(['b', 'c'].map(bytes))).map(text)).toEqual([undefined, '2'])
        expect(fixture.store.borrow(bytes('d'), 0, 1)).toBeUndefined()
        expect(fixture.store.getEntry(bytes('d'))).toBeUndefined()
      }
      put('c', '2')
      await check()
      await move()
      await check()
      await fixture.store.compactRange()
      await check()
      await move()
      await check()
    })

    test('gives the same content as a map after many ranges of every kind', async () => {
      const random = new SeededRandom(4)
      const model = new Map<string, string>()
      const key = () => `${'abc'[random.below(3)]}${random.below(30)}`
      for (let i = 0; i < 3000; i++) {
        if (random.chance(0.05)) {
          const [low, high] = [key(), key()].sort() as [string, string]
          const shape = random.below(5)
          const range: KeyRange = [
            { gte: bytes(low), lt: bytes(high) },
            { gt: bytes(low), lte: bytes(high) },
            { prefix: bytes(low) },
            { gte: bytes(high) },
            { lt: bytes(low) },
          ][shape]!
          const inRange = [
            (each: string) => each >= low && each < high,
            (each: string) => each > low && each <= high,
            (each: string) => each.startsWith(low),
            (each: string) => each >= high,
            (each: string) => each < low,
          ][shape]!
          fixture.store.deleteRangeSync(range)
          for (const each of [...model.keys()].filter(inRange)) model.delete(each)
        } else if (random.chance(0.1)) {
          const each = key()
          remove(each)
          model.delete(each)
        } else {
          const each = key()
          put(each, `${i} `.repeat(10))
          model.set(each, `${i} `.repeat(10))
        }
        if (i % 400 === 399) await fixture.store.flush()
        if (i % 1100 === 1099) await fixture.store.compactRange()
        if (i % 1300 === 1299 && fixture.location.persistent) await reopen()
        if (i % 200 !== 199) continue
        const expected = [...model].sort(([a], [b]) => (a < b ? -1 : 1)).map(([k, v]) => `${k}=${v}`)
        expect(texts(fixture.store.scan())).toEqual(expected)
        expect(texts(fixture.store.scan({ reverse: true }))).toEqual(expected.toReversed())
        for (let n = 0; n < 30; n++) expect(get(`b${n}`)).toBe(model.get(`b${n}`))
      }
    })

    test('is one write in an ordered store', () => {
      for (const key of ['a', 'b', 'c']) put(key, '1')
      const { sequence } = fixture.store.stats()
      const deleted = fixture.store.deleteRangeSync({ gte: bytes('b') })
      if (fixture.store.capabilities.ordered) expect(deleted).toBe(sequence + 1)
      expect(fixture.store.stats().sequence).toBe(deleted)
      expect(put('d', '1')).toBe(deleted + 1)
    })

    test('without bounds removes everything, and with bounds that no key can satisfy nothing', () => {
      for (const key of ['a', 'b', 'c']) put(key, '1')
      for (const range of [
        { gte: bytes('b'), lt: bytes('b') },
        { gt: bytes('c'), lt: bytes('a') },
        { lt: new Uint8Array(0) },
        { prefix: bytes('b'), gte: bytes('c') },
      ])
        expect(fixture.store.deleteRangeSync(range)).toBe(3)
      expect(keysOf(fixture.store.scan())).toEqual(['a', 'b', 'c'])
      fixture.store.deleteRangeSync({})
      expect(keysOf(fixture.store.scan())).toEqual([])
    })

    test('accepts the smallest and the largest keys as bounds', () => {
      const keys = [Uint8Array.of(0), Uint8Array.of(0, 0), Uint8Array.of(255), new Uint8Array(keyBytesMax).fill(255)]
      const left = () => [...fixture.store.scan({ keysOnly: true })].map(({ key }) => key.length)
      for (const key of keys) fixture.store.putSync(key, bytes(''))
      fixture.store.deleteRangeSync({ gt: keys[3]! })
      fixture.store.deleteRangeSync({ lt: keys[0]! })
      expect(left()).toEqual([1, 2, 1, keyBytesMax])
      fixture.store.deleteRangeSync({ gt: keys[2]! })
      expect(left()).toEqual([1, 2, 1])
      fixture.store.deleteRangeSync({ lte: keys[0]! })
      expect(left()).toEqual([2, 1])
    })

    test('in an atomic batch happens in order with the other writes, and is rolled back with them', async () => {
      for (const key of ['a', 'b', 'c']) put(key, '1')
      fixture.store.atomic(() => {
        put('b', '2')
        fixture.store.deleteRangeSync({ gte: bytes('b') })
        expect(keysOf(fixture.store.scan())).toEqual(['a'])
        put('c', '3')
        expect(texts(fixture.store.scan())).toEqual(['a=1', 'c=3'])
      })
      const { sequence } = fixture.store.stats()
      expect(() =>
        fixture.store.atomic(() => {
          fixture.store.deleteRangeSync({})
          expect(keysOf(fixture.store.scan())).toEqual([])
          put('z', '1')
          throw new Error('stop')
        }),
      ).toThrow('stop')
      fixture.store.atomic(() => {
        put('d', '4')
        expect(() =>
          fixture.store.atomic(() => {
            fixture.store.deleteRangeSync({ gte: bytes('c') })
            expect(get('d')).toBeUndefined()
            throw new Error('stop')
          }),
        ).toThrow('stop')
        expect(get('d')).toBe('4')
      })
      expect(fixture.store.stats().sequence).toBe(sequence + 1)
      const check = () => expect(texts(fixture.store.scan())).toEqual(['a=1', 'c=3', 'd=4'])
      check()
      if (fixture.location.persistent) await reopen()
      check()
    })

    test('works in a batch that is larger than a memtable', async () => {
      for (let i = 0; i < 100; i++) fixture.store.putSync(numbered(i), bytes('old'))
      fixture.store.atomic(() => {
        fixture.store.deleteRangeSync({ gte: numbered(50) })
        for (let i = 0; i < 2000; i++) fixture.store.putSync(bytes(`new ${i}`), bytes('x'.repeat(100)))
        fixture.store.deleteRangeSync({ prefix: bytes('new 1') })
      })
      const check = () => expect([...fixture.store.scan({ keysOnly: true })]).toHaveLength(50 + 2000 - 1111)
      check()
      if (fixture.location.persistent) await reopen()
      check()
    })

    test('does not change open snapshots', async () => {
      if (!fixture.store.capabilities.snapshots) return
      for (const key of ['a', 'b', 'c']) put(key, '1')
      const first = fixture.store.snapshot()
      fixture.store.deleteRangeSync({ gte: bytes('b') })
      const second = fixture.store.snapshot()
      put('b', '2')
      fixture.store.deleteRangeSync({ lt: bytes('b') })
      for (const [, move] of stages.slice(0, 3)) {
        await move()
        await fixture.store.compactRange()
        expect(texts(fixture.store.scan({ snapshot: first }))).toEqual(['a=1', 'b=1', 'c=1'])
        expect(texts(fixture.store.scan({ snapshot: second }))).toEqual(['a=1'])
        expect(text(fixture.store.getSync(bytes('c'), { snapshot: first }))).toBe('1')
        expect(fixture.store.getSync(bytes('c'), { snapshot: second })).toBeUndefined()
        expect(texts(fixture.store.scan())).toEqual(['b=2'])
      }
      first.close()
      await fixture.store.compactRange()
      expect(texts(fixture.store.scan({ snapshot: second }))).toEqual(['a=1'])
      second.close()
      await fixture.store.compactRange()
      expect(texts(fixture.store.scan())).toEqual(['b=2'])
    })

    test('does not change running scans', async () => {
      for (let i = 0; i < 2000; i++) fixture.store.putSync(numbered(i), bytes('x'.repeat(50)))
      const scans = [fixture.store.scan(), fixture.store.scan({ reverse: true })].map((scan) => scan[Symbol.iterator]())
      scans[1]!.next()
      fixture.store.deleteRangeSync({ gte: numbered(3) })
      await fixture.store.compactRange()
      expect([...{ [Symbol.iterator]: () => scans[0]! }]).toHaveLength(2000)
      expect([...{ [Symbol.iterator]: () => scans[1]! }]).toHaveLength(1999)
      expect([...fixture.store.scan()]).toHaveLength(3)
    })

    test('frees disk space after a compaction', async () => {
      for (let i = 0; i < 5000; i++) fixture.store.putSync(numbered(i), bytes(`${i} `.repeat(30)))
      await fixture.store.compactRange()
      const full = fixture.store.stats()
      fixture.store.deleteRangeSync({ gte: numbered(10) })
      await fixture.store.flush()
      expect([...fixture.store.scan()]).toHaveLength(10)
      await fixture.store.compactRange()
      const empty = fixture.store.stats()
      expect(empty.keysEstimate).toBe(10)
      if (fixture.location.persistent) expect(dataBytes(empty)).toBeLessThan(dataBytes(full) / 2)
    })

    test('refuses bounds that are not bytes', async () => {
      put('a', '1')
      expect(() => fixture.store.deleteRangeSync({ gte: 'a' as never })).toThrow(TypeError)
      expect(() => fixture.store.deleteRangeSync(undefined as never)).toThrow(TypeError)
      await expect(fixture.store.deleteRange({ lt: 7 as never })).rejects.toThrow(TypeError)
      expect(() => fixture.store.approximateSize({ prefix: 'a' as never })).toThrow(TypeError)
      expect(keysOf(fixture.store.scan())).toEqual(['a'])
    })
  })

  describe('approximateSize', () => {
    test('is roughly proportional to the part of the records in the range', async () => {
      expect(fixture.store.approximateSize({ prefix: bytes('none') })).toBe(0)
      for (let i = 0; i < 3000; i++) fixture.store.putSync(numbered(i), bytes(`${i} `.repeat(10)))
      for (const [, move] of stages) {
        await move()
        const total = fixture.store.approximateSize({})
        const half = fixture.store.approximateSize({ lt: numbered(1500) })
        const tenth = fixture.store.approximateSize({ gte: numbered(300), lt: numbered(600) })
        expect(total).toBeGreaterThan(3000 * 10)
        expect(half / total).toBeGreaterThan(0.3)
        expect(half / total).toBeLessThan(0.7)
        expect(tenth / total).toBeGreaterThan(0.03)
        expect(tenth / total).toBeLessThan(0.25)
        expect(fixture.store.approximateSize({ gte: bytes('zzz') })).toBe(0)
        expect(fixture.store.approximateSize({ gte: numbered(9), lt: numbered(9) })).toBe(0)
      }
    })
  })
}
