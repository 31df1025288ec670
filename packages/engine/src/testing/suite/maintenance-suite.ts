import { describe, expect, test } from 'vitest'
import { bytes, dataBytes, keysOf, numbered, type SuiteStore, texts } from './suite-store.js'

export function maintenanceSuite(fixture: SuiteStore): void {
  const { put, reopen } = fixture
  describe('maintenance', () => {
    test('clear removes everything, also while a flush is running', async () => {
      await fixture.store.clear()
      for (let round = 0; round < 3; round++) {
        for (let i = 0; i < 3000; i++) fixture.store.putSync(numbered(i), bytes('x'.repeat(100)))
        const flushed = fixture.store.flush()
        const cleared = fixture.store.clear()
        expect(keysOf(fixture.store.scan())).toEqual([])
        expect(fixture.store.getSync(numbered(1))).toBeUndefined()
        put('kept', String(round))
        await Promise.all([flushed, cleared])
        expect(texts(fixture.store.scan())).toEqual([`kept=${round}`])
      }
      await fixture.store.compactRange()
      if (fixture.location.persistent) await reopen()
      expect(texts(fixture.store.scan())).toEqual(['kept=2'])
    })

    test('a compaction after deletes frees disk space', async () => {
      for (let i = 0; i < 5000; i++) fixture.store.putSync(numbered(i), bytes(`${i} `.repeat(30)))
      await fixture.store.compactRange()
      const full = fixture.store.stats()
      for (let i = 0; i < 5000; i++) fixture.store.deleteSync(numbered(i))
      expect(keysOf(fixture.store.scan())).toEqual([])
      await fixture.store.compactRange()
      const empty = fixture.store.stats()
      expect(empty.keysEstimate).toBe(0)
      if (fixture.location.persistent) expect(dataBytes(empty)).toBeLessThan(dataBytes(full) / 2)
      expect(keysOf(fixture.store.scan())).toEqual([])
    })

    test('compactRange of a part of the keys changes no content', async () => {
      for (let i = 0; i < 3000; i++) fixture.store.putSync(numbered(i % 1000), bytes(`value ${i} `.repeat(5)))
      for (let i = 0; i < 1000; i += 2) fixture.store.deleteSync(numbered(i))
      const before = texts(fixture.store.scan())
      await fixture.store.compactRange({ gte: numbered(200), lt: numbered(400) })
      expect(texts(fixture.store.scan())).toEqual(before)
      await fixture.store.compactRange({ gte: numbered(990) })
      await fixture.store.compactRange({ lt: numbered(1) })
      expect(texts(fixture.store.scan())).toEqual(before)
      await fixture.store.compactRange({ gte: bytes('zzz') })
      expect(texts(fixture.store.scan())).toEqual(before)
    })

    test('flush, compactRange, verify and writes can run at the same time', async () => {
      for (let i = 0; i < 2000; i++) fixture.store.putSync(numbered(i), bytes(`value ${i} `.repeat(5)))
      const before = texts(fixture.store.scan())
      const calls: Promise<unknown>[] = [
        fixture.store.flush(),
        fixture.store.compactRange(),
        fixture.store.flush(),
        fixture.store.compactRange(),
        fixture.store.verify(),
      ]
      for (let i = 0; i < 100; i++) calls.push(fixture.store.put(numbered(i), fixture.store.getSync(numbered(i))!))
      await Promise.all(calls)
      expect(texts(fixture.store.scan())).toEqual(before)
    })

    test('verify counts the records, and finds no errors', async () => {
      for (let i = 0; i < 2000; i++) fixture.store.putSync(numbered(i), bytes(`value ${i} `.repeat(5)))
      await fixture.store.flush()
      put('a', '1')
      const report = await fixture.store.verify()
      expect(report.errors).toEqual([])
      expect(report.records).toBe(2001)
    })

    test('the estimate of keys follows deletions', async () => {
      const keys = () => fixture.store.stats().keysEstimate
      const change = (from: number, to: number, apply: (key: Uint8Array) => unknown) => {
        for (let i = from; i < to; i++) apply(numbered(i))
      }
      const write = (key: Uint8Array) => fixture.store.putSync(key, bytes('value'))
      const remove = (key: Uint8Array) => fixture.store.deleteSync(key)
      change(0, 2000, write)
      await fixture.store.flush()
      change(2000, 3000, write)
      change(1000, 3000, remove)
      expect(keys()).toBe(1000)
      change(1500, 2500, write)
      expect(keys()).toBe(2000)
      expect(() =>
        fixture.store.atomic(() => {
          change(0, 3000, remove)
          throw new Error('taken back')
        }),
      ).toThrow('taken back')
      expect(keys()).toBe(2000)
      change(0, 1000, remove)
      change(1500, 2500, remove)
      expect(keys()).toBe(0)
      await fixture.store.compactRange()
      expect(keys()).toBe(0)
    })

    test('stats are numbers', async () => {
      for (let i = 0; i < 2000; i++) fixture.store.putSync(numbered(i), bytes(`value ${i} `.repeat(5)))
      await fixture.store.flush()
      const stats = fixture.store.stats()
      expect(stats).toMatchObject({ sequence: 2000, readOnlyReason: undefined })
      expect(stats.keysEstimate).toBe(2000)
      const values = [stats.diskBytes, stats.memoryBytes, ...Object.values(stats.details)]
      for (const value of values) expect(Number.isFinite(value) && value >= 0).toBe(true)
    })
  })
}
