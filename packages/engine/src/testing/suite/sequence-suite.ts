import { describe, expect, test } from 'vitest'
import type { BatchOperation } from '../../interface/store.js'
import { bytes, type SuiteStore } from './suite-store.js'

export function sequenceSuite(fixture: SuiteStore): void {
  const { put, remove, reopen } = fixture
  describe('sequences', () => {
    test('are consecutive over all writes, and kept with the records', async () => {
      expect(fixture.store.stats().sequence).toBe(0)
      expect(put('a', '1')).toBe(1)
      expect(remove('nothing')).toBe(2)
      expect(await fixture.store.put(bytes('b'), bytes('2'))).toBe(3)
      expect(await fixture.store.delete(bytes('a'))).toBe(4)
      const batch: BatchOperation[] = [
        { type: 'put', key: bytes('c'), value: bytes('3') },
        { type: 'put', key: bytes('d'), value: bytes('4') },
      ]
      expect(fixture.store.writeSync(batch)).toBe(6)
      expect(await fixture.store.write(batch)).toBe(8)
      expect(fixture.store.writeSync([])).toBe(8)
      await fixture.store.flush()
      expect([...fixture.store.scan()].map(({ sequence }) => sequence)).toEqual([3, 7, 8])
      await fixture.store.clear()
      expect(put('a', '1')).toBeGreaterThan(8)
    })

    test('continue after a reopen', async () => {
      if (!fixture.location.persistent) return
      for (let i = 0; i < 10; i++) put('a', String(i))
      await reopen()
      expect(fixture.store.stats().sequence).toBe(10)
      expect(fixture.store.getEntry(bytes('a'))?.sequence).toBe(10)
      expect(remove('a')).toBe(11)
      await fixture.store.compactRange()
      await reopen()
      expect(put('a', 'x')).toBe(12)
      await fixture.store.clear()
      await reopen()
      expect(put('a', 'x')).toBeGreaterThan(12)
    })
  })
}
