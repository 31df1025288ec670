import { describe, expect, test } from 'vitest'
import type { Snapshot } from '../../interface/store.js'
import { MemoryStore } from '../../memory-store.js'
import { SeededRandom } from '../seeded-random.js'
import { bytes, dataBytes, keysOf, numbered, type SuiteStore, text, texts } from './suite-store.js'

/** Defines the tests for stores that have the capability `snapshots`. */
export function snapshotSuite(fixture: SuiteStore): void {
  const { put, remove, reopen } = fixture

  describe('snapshots', () => {
    const getAt = (snapshot: Snapshot, key: string) => text(fixture.store.getSync(bytes(key), { snapshot }))

    test('show the state at their sequence to every read, also after later writes', async () => {
      put('a', '1')
      put('b', '1')
      remove('c')
      using snapshot = fixture.store.snapshot()
      expect(snapshot.sequence).toBe(3)
      put('a', '2')
      remove('b')
      put('c', '2')
      const check = async () => {
        expect(['a', 'b', 'c'].map((key) => getAt(snapshot, key))).toEqual(['1', '1', undefined])
        expect(text(await fixture.store.get(bytes('a'), { snapshot }))).toBe('1')
        const found = await fixture.store.getMany(['a', 'b', 'c'].map(bytes), { snapshot })
        expect(found.map(text)).toEqual(['1', '1', undefined])
        expect(fixture.store.getEntry(bytes('b'), { snapshot })).toMatchObject({ sequence: 2 })
        expect(fixture.store.getEntry(bytes('c'), { snapshot })).toBeUndefined()
        expect(texts(fixture.store.scan({ snapshot }))).toEqual(['a=1', 'b=1'])
        expect(texts(fixture.store.scan({ snapshot, reverse: true }))).toEqual(['b=1', 'a=1'])
        expect(texts(fixture.store.scan({ snapshot, gt: bytes('a') }))).toEqual(['b=1'])
      }
      await check()
      await fixture.store.flush()
      await check()
      put('a', '3')
      await fixture.store.compactRange()
      await check()
      await fixture.store.clear()
      await check()
      await fixture.store.compactRange()
      await check()
      expect(keysOf(fixture.store.scan())).toEqual([])
    })

    test('can be many at the same time, during flushes and compactions', async () => {
      const random = new SeededRandom(9)
      const model = new Map<string, string>()
      const state = () => [...model].sort(([a], [b]) => (a < b ? -1 : 1)).map(([key, value]) => `${key}=${value}`)
      const open: { snapshot: Snapshot; expected: string[] }[] = []
      for (let i = 0; i < 4000; i++) {
        const key = `key ${random.below(50)}`
        if (random.chance(0.2)) {
          remove(key)
          model.delete(key)
        } else {
          put(key, `${i} `.repeat(20))
          model.set(key, `${i} `.repeat(20))
        }
        if (random.chance(0.01)) open.push({ snapshot: fixture.store.snapshot(), expected: state() })
        if (open.length > 0 && random.chance(0.008)) open.splice(random.below(open.length), 1)[0]!.snapshot.close()
        if (i % 700 === 699) await fixture.store.flush()
        if (i % 1500 === 1499) await fixture.store.compactRange()
        if (i % 500 !== 499) continue
        for (const { snapshot, expected } of open) {
          expect(texts(fixture.store.scan({ snapshot }))).toEqual(expected)
          for (const entry of expected) expect(getAt(snapshot, entry.split('=')[0]!)).toBe(entry.split('=')[1])
        }
      }
      for (const { snapshot, expected } of open) {
        expect(texts(fixture.store.scan({ snapshot, reverse: true }))).toEqual(expected.toReversed())
        snapshot.close()
      }
      await fixture.store.compactRange()
      expect(texts(fixture.store.scan())).toEqual(state())
      if (fixture.location.persistent) await reopen()
      expect(texts(fixture.store.scan())).toEqual(state())
    })

    test('do not show expired records', () => {
      fixture.store.putSync(bytes('a'), bytes('1'), { expiresAt: fixture.now + 5 })
      using snapshot = fixture.store.snapshot()
      expect(getAt(snapshot, 'a')).toBe('1')
      fixture.now += 5
      expect(getAt(snapshot, 'a')).toBeUndefined()
    })

    test('free their disk space when they are closed', async () => {
      const fill = (round: number) => {
        for (let i = 0; i < 2000; i++) fixture.store.putSync(numbered(i), bytes(`${round} ${i} `.repeat(8)))
      }
      fill(0)
      await fixture.store.compactRange()
      const diskBytes = dataBytes(fixture.store.stats())
      const snapshot = fixture.store.snapshot()
      fill(1)
      await fixture.store.compactRange()
      expect(text(fixture.store.getSync(numbered(7), { snapshot }))).toBe('0 7 '.repeat(8))
      snapshot.close()
      await fixture.store.compactRange()
      expect(dataBytes(fixture.store.stats())).toBeLessThanOrEqual(diskBytes * 1.1)
      expect(fixture.store.stats().keysEstimate).toBe(2000)
    })

    test('can be closed while scans of them are running', async () => {
      for (let i = 0; i < 100; i++) put(`key ${i}`, '1')
      const snapshot = fixture.store.snapshot()
      const iterator = fixture.store.scan({ snapshot })[Symbol.iterator]()
      const unstarted = fixture.store.scan({ snapshot })[Symbol.iterator]()
      iterator.next()
      snapshot.close()
      await fixture.store.clear()
      await fixture.store.compactRange()
      expect([...{ [Symbol.iterator]: () => iterator }]).toHaveLength(99)
      expect([...{ [Symbol.iterator]: () => unstarted }]).toHaveLength(100)
    })

    test('cannot be read after they were closed, and can be closed twice', async () => {
      const snapshot = fixture.store.snapshot()
      snapshot.close()
      snapshot.close()
      await snapshot[Symbol.asyncDispose]()
      const closed = expect.objectContaining({ code: 'CASKADE_CLOSED' })
      const key = bytes('a')
      expect(() => fixture.store.getSync(key, { snapshot })).toThrow(closed)
      expect(() => fixture.store.getEntry(key, { snapshot })).toThrow(closed)
      expect(() => fixture.store.scan({ snapshot })).toThrow(closed)
      await expect(fixture.store.get(key, { snapshot })).rejects.toEqual(closed)
      await expect(fixture.store.getMany([key], { snapshot })).rejects.toEqual(closed)
    })

    test('of another store are refused, as other objects are', () => {
      const other = new MemoryStore()
      using snapshot = other.snapshot()
      expect(() => fixture.store.getSync(bytes('a'), { snapshot })).toThrow(TypeError)
      expect(() => fixture.store.scan({ snapshot: { sequence: 1 } as never })).toThrow(TypeError)
    })

    test('cannot be opened inside an atomic batch', () => {
      fixture.store.atomic(() => expect(() => fixture.store.snapshot()).toThrow(TypeError))
    })

    test('do not show writes that were rolled back before', () => {
      put('a', '1')
      expect(() =>
        fixture.store.atomic(() => {
          put('a', '2')
          throw new Error('stop')
        }),
      ).toThrow('stop')
      using snapshot = fixture.store.snapshot()
      put('a', '3')
      expect(getAt(snapshot, 'a')).toBe('1')
    })

    test('may be open when the store is closed', async () => {
      put('a', '1')
      const snapshot = fixture.store.snapshot()
      await reopen()
      snapshot.close()
      expect(() => fixture.store.getSync(bytes('a'), { snapshot })).toThrow(TypeError)
    })
  })
}
