import { runInNewContext } from 'node:vm'
import { describe, expect, test } from 'vitest'
import { versionMax, versionMin } from '../../bytes/hybrid-time.js'
import { type BatchOperation, keyBytesMax, valueBytesMax } from '../../interface/store.js'
import { bytes, keysOf, type SuiteStore } from './suite-store.js'

export function mistakeSuite(fixture: SuiteStore): void {
  const { get } = fixture
  describe('wrong arguments throw and change nothing', () => {
    const key = bytes('k')
    const value = bytes('v')
    test.each<[string, () => unknown, typeof TypeError | typeof RangeError]>([
      ['a text as a key', () => fixture.store.getSync('k' as never), TypeError],
      ['a text as a key to put', () => fixture.store.putSync('k' as never, value), TypeError],
      ['a text as a key to delete', () => fixture.store.deleteSync('k' as never), TypeError],
      ['no key', () => fixture.store.getEntry(undefined as never), TypeError],
      ['a text as a value', () => fixture.store.putSync(key, 'v' as never), TypeError],
      ['an empty key to get', () => fixture.store.getSync(new Uint8Array(0)), RangeError],
      ['an empty key to put', () => fixture.store.putSync(new Uint8Array(0), value), RangeError],
      ['an empty key to delete', () => fixture.store.deleteSync(new Uint8Array(0)), RangeError],
      ['an empty slice as a key', () => fixture.store.borrow(key, 1, 1), RangeError],
      ['a key too long to get', () => fixture.store.getSync(new Uint8Array(keyBytesMax + 1)), RangeError],
      ['a key too long to put', () => fixture.store.putSync(new Uint8Array(keyBytesMax + 1), value), RangeError],
      ['a value too long', () => fixture.store.putFrom(key, 0, 1, value, 0, valueBytesMax + 1, 0, 0, 0), RangeError],
      ['a tag too large', () => fixture.store.putSync(key, value, { tag: 16 }), RangeError],
      ['a negative tag', () => fixture.store.putSync(key, value, { tag: -1 }), RangeError],
      ['a fractional tag', () => fixture.store.putSync(key, value, { tag: 1.5 }), RangeError],
      ['a negative expiry', () => fixture.store.putSync(key, value, { expiresAt: -1 }), RangeError],
      ['a fractional expiry', () => fixture.store.putSync(key, value, { expiresAt: 1.5 }), RangeError],
      [
        'an expiry that is not a number',
        () => fixture.store.putSync(key, value, { expiresAt: Number.NaN }),
        RangeError,
      ],
      ['a negative time of writing', () => fixture.store.putSync(key, value, { writtenAt: -1 }), RangeError],
      ['a fractional time of writing', () => fixture.store.putSync(key, value, { writtenAt: 1.5 }), RangeError],
      ['a time of writing too large', () => fixture.store.putSync(key, value, { writtenAt: 2 ** 48 }), RangeError],
      ['a version too small', () => fixture.store.putSync(key, value, { version: versionMin - 1 }), RangeError],
      ['a version too large', () => fixture.store.putSync(key, value, { version: versionMax + 1 }), RangeError],
      ['a fractional version', () => fixture.store.putSync(key, value, { version: versionMin + 0.5 }), RangeError],
      [
        'a version and a time of writing',
        () => fixture.store.putSync(key, value, { version: versionMin, writtenAt: 1 }),
        TypeError,
      ],
      ['a stamp too large', () => fixture.store.putFrom(key, 0, 1, value, 0, 1, 0, 0, versionMax + 1), RangeError],
      ['a negative stamp', () => fixture.store.putFrom(key, 0, 1, value, 0, 1, 0, 0, -1), RangeError],
      ['a text as a bound', () => fixture.store.scan({ gte: 'a' as never }), TypeError],
      ['a text as a prefix', () => fixture.store.scan({ prefix: 'a' as never }), TypeError],
      ['a negative limit', () => fixture.store.scan({ limit: -1 }), RangeError],
      ['a text as a limit', () => fixture.store.scan({ limit: '5' as never }), TypeError],
      ['null as a limit', () => fixture.store.scan({ limit: null as never }), TypeError],
      ['a text as the direction', () => fixture.store.scan({ reverse: 'false' as never }), TypeError],
      ['bytes as the options of a scan', () => fixture.store.scan(key as never), TypeError],
      ['a number as the options of a write', () => fixture.store.putSync(key, value, 60_000 as never), TypeError],
      ['a date as the options of a write', () => fixture.store.putSync(key, value, new Date() as never), TypeError],
      ['null as an expiry', () => fixture.store.putSync(key, value, { expiresAt: null as never }), TypeError],
      ['a ttl', () => fixture.store.putSync(key, value, { ttl: 1 } as never), TypeError],
      ['a condition', () => fixture.store.writeSync([{ type: 'delete', key, ifVersion: 1 } as never]), TypeError],
      ['a number as the options of a read', () => fixture.store.getSync(key, 1 as never), TypeError],
      [
        'a snapshot as the options of a read',
        () => fixture.store.getSync(key, fixture.store.snapshot() as never),
        TypeError,
      ],
      ['a boolean as the options of changes', () => fixture.store.changes(0, true as never), TypeError],
      ['a slice without an end', () => fixture.store.deleteFrom(key, 0, undefined as never), RangeError],
      ['a limit that is not a number', () => fixture.store.scan({ limit: Number.NaN }), RangeError],
    ])('%s', (_name, mistake, type) => {
      expect(mistake).toThrow(type)
      expect([fixture.store.stats().sequence, keysOf(fixture.store.scan())]).toEqual([0, []])
    })

    test('a range to delete that would be taken as wider than it is', async () => {
      const { store } = fixture
      store.putSync(key, value)
      const bounds = ['prefix', 'gt', 'gte', 'lt', 'lte'].map((name) => ({ [name]: undefined }))
      for (const range of [...bounds, /^a/, [key], bytes('a'), new Map(), { start: bytes('x') }, { limit: 0 }])
        await expect(store.deleteRange(range as never)).rejects.toThrow(TypeError)
      await expect(Reflect.apply(store.clear, store, [{ prefix: bytes('a') }])).rejects.toThrow('use deleteRange()')
      await expect(store.flush(AbortSignal.abort() as never)).rejects.toThrow(TypeError)
      await expect(store.compactRange({ gte: 'a' as never })).rejects.toThrow(TypeError)
      expect(get('k')).toBe('v')
    })

    test('bytes and promises of another realm are no mistake, and are known as such', () => {
      const foreign: Uint8Array = runInNewContext('Uint8Array.of(107)')
      fixture.store.putSync(foreign, foreign)
      expect([get('k'), keysOf(fixture.store.scan({ prefix: foreign }))]).toEqual(['k', ['k']])
      const asynchronous = () => fixture.store.deleteSync(key) && runInNewContext('Promise.resolve()')
      expect(() => fixture.store.atomic(asynchronous)).toThrow('must be synchronous')
      expect(get('k')).toBe('k')
    })

    test('in a batch: none of its operations happens', async () => {
      const bad: BatchOperation[] = [
        { type: 'delete', key: new Uint8Array(0) },
        { type: 'put', key, value: 'v' as never },
        { type: 'put', key, value, tag: 16 },
        { type: 'put', key, value, writtenAt: -1 },
        { type: 'put', key, value, version: 1 },
        { type: 'neither', key } as never,
      ]
      for (const operation of bad) {
        const batch: BatchOperation[] = [{ type: 'put', key: bytes('a'), value }, operation]
        expect(() => fixture.store.writeSync(batch)).toThrow()
        await expect(fixture.store.write(batch)).rejects.toThrow()
        expect(get('a')).toBeUndefined()
      }
      expect(fixture.store.stats().sequence).toBe(0)
    })
  })
}
