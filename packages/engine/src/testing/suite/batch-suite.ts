import { describe, expect, test } from 'vitest'
import type { BatchOperation } from '../../interface/store.js'
import { bytes, numbered, type SuiteStore } from './suite-store.js'

export function batchSuite(fixture: SuiteStore): void {
  const { get, reopen } = fixture
  describe('batches', () => {
    test('can be larger than a memtable', async () => {
      const batch: BatchOperation[] = Array.from({ length: 4000 }, (_, i) =>
        i % 5 === 4
          ? { type: 'delete', key: numbered(i - 1) }
          : {
              type: 'put',
              key: numbered(i),
              value: bytes(`value ${i} `.repeat(10)),
              tag: i % 16,
              expiresAt: fixture.now + i,
              writtenAt: i % 3 ? fixture.now + i : 0,
            },
      )
      expect(await fixture.store.write(batch)).toBe(4000)
      const check = () => {
        expect([...fixture.store.scan()]).toHaveLength(2399)
        expect(fixture.store.getEntry(numbered(1002))).toMatchObject({
          sequence: 1003,
          tag: 10,
          expiresAt: fixture.now + 1002,
          writtenAt: 0,
        })
        expect(fixture.store.getEntry(numbered(1001))?.writtenAt).toBe(fixture.now + 1001)
        expect(fixture.store.getSync(numbered(1003))).toBeUndefined()
      }
      check()
      if (fixture.location.persistent) await reopen()
      check()
    })

    test('the last operation on a key counts', () => {
      const key = bytes('a')
      fixture.store.writeSync([
        { type: 'put', key, value: bytes('1') },
        { type: 'delete', key },
        { type: 'put', key, value: bytes('2') },
      ])
      expect(get('a')).toBe('2')
      fixture.store.writeSync([
        { type: 'put', key, value: bytes('3') },
        { type: 'delete', key },
      ])
      expect(get('a')).toBeUndefined()
    })
  })
}
