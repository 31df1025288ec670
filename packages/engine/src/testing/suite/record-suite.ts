import { describe, expect, test } from 'vitest'
import { compareBytes } from '../../bytes/bytes.js'
import { hybridTimeOf, versionMax, versionMin, versionOf, wallMsOf, writtenAtOf } from '../../bytes/hybrid-time.js'
import { keyBytesMax, writtenAtMax } from '../../interface/store.js'
import { SeededRandom } from '../seeded-random.js'
import { stampOptions } from '../stamp-options.js'
import { bytes, keysOf, numbered, type SuiteStore, text, texts } from './suite-store.js'

export function recordSuite(fixture: SuiteStore): void {
  const { get, put, reopen } = fixture
  describe('one record', () => {
    test('every read returns the newest value, and nothing after a delete', async () => {
      expect(get('a')).toBeUndefined()
      put('a', '1')
      expect(get('a')).toBe('1')
      await fixture.store.put(bytes('a'), bytes('2'))
      expect(text(await fixture.store.get(bytes('a')))).toBe('2')
      expect((await fixture.store.getMany([bytes('b'), bytes('a'), bytes('a')])).map(text)).toEqual([
        undefined,
        '2',
        '2',
      ])
      expect(fixture.store.getEntry(bytes('a'))).toMatchObject({ sequence: 2, expiresAt: 0, tag: 0, writtenAt: 0 })
      await fixture.store.delete(bytes('a'))
      expect(get('a')).toBeUndefined()
      expect(await fixture.store.get(bytes('a'))).toBeUndefined()
      expect(fixture.store.getEntry(bytes('a'))).toBeUndefined()
      expect(fixture.store.borrow(bytes('a'), 0, 1)).toBeUndefined()
      expect(keysOf(fixture.store.scan())).toEqual([])
    })

    test('getMany returns values in the order of the keys, which may be absent or repeated', async () => {
      const { store } = fixture
      // Give all keys the same Redis hash tag, which puts them in one hash table of Bitcask's keydir. That table
      // compares short hashes of the keys, so with this many keys the test also covers collisions.
      const key = (i: number) => bytes(`{tag}${i}`)
      for (let i = 0; i < 20_000; i++) store.putSync(key(i), bytes(`value ${i}`))
      const snapshot = store.snapshot()
      for (let i = 0; i < 20_000; i += 5) store.deleteSync(key(i))
      const requested = Array.from({ length: 500 }, (_, n) => (n * 7919) % 20_100)
      const before = requested.map((i) => (i < 20_000 ? `value ${i}` : undefined))
      const after = before.map((value, n) => (requested[n]! % 5 === 0 ? undefined : value))
      expect((await store.getMany(requested.map(key))).map(text)).toEqual(after)
      expect((await store.getMany(requested.map(key), { snapshot })).map(text)).toEqual(before)
      await expect(store.getMany([key(1), new Uint8Array(0)])).rejects.toThrow(RangeError)
      snapshot.close()
    })

    test('putFrom, borrow and deleteFrom work on slices of larger buffers', () => {
      const source = bytes('<key|value>')
      expect(fixture.store.putFrom(source, 1, 4, source, 5, 10, 0, 3, 1_790_000_000_000)).toBe(1)
      const borrowed = fixture.store.borrow(bytes('?key?'), 1, 4)!
      expect(text(borrowed.bytes.subarray(borrowed.valueStart, borrowed.valueEnd))).toBe('value')
      expect(borrowed).toMatchObject({ sequence: 1, expiresAt: 0, tag: 3, stamp: 1_790_000_000_000 })
      expect(fixture.store.deleteFrom(source, 1, 4)).toBe(2)
      expect(get('key')).toBeUndefined()
    })

    test('a borrowed record has the whole value, from memory and from tables', async () => {
      for (let i = 0; i < 500; i++) fixture.store.putSync(numbered(i), bytes(`value ${i}`.repeat(20)))
      for (const move of [() => {}, () => fixture.store.flush(), () => fixture.store.compactRange()]) {
        await move()
        for (let i = 0; i < 500; i += 7) {
          const key = numbered(i)
          const borrowed = fixture.store.borrow(key, 0, key.length)!
          expect(text(borrowed.bytes.subarray(borrowed.valueStart, borrowed.valueEnd))).toBe(`value ${i}`.repeat(20))
        }
      }
    })

    test('the caller may change all bytes that it has passed or received', async () => {
      const key = bytes('key')
      const value = bytes('value')
      fixture.store.putSync(key, value)
      key.fill(0)
      value.fill(0)
      expect(get('key')).toBe('value')
      for (const move of [() => {}, () => fixture.store.flush()]) {
        await move()
        fixture.store.getSync(bytes('key'))!.fill(0)
        const entry = fixture.store.getEntry(bytes('key'))!
        entry.value.fill(0)
        entry.key.fill(0)
        for (const scanned of fixture.store.scan()) {
          scanned.value.fill(0)
          scanned.key.fill(0)
        }
        expect(get('key')).toBe('value')
        expect(texts(fixture.store.scan())).toEqual(['key=value'])
      }
    })

    test('values can be empty, and keys and values can have any bytes', () => {
      for (let byte = 0; byte < 256; byte++) {
        fixture.store.putSync(Uint8Array.of(byte), Uint8Array.of(byte, 0, 255))
        fixture.store.putSync(Uint8Array.of(0, byte), new Uint8Array(0))
      }
      expect(fixture.store.getSync(Uint8Array.of(0, 7))).toHaveLength(0)
      for (let byte = 0; byte < 256; byte++)
        expect(Buffer.compare(fixture.store.getSync(Uint8Array.of(byte))!, Uint8Array.of(byte, 0, 255))).toBe(0)
      const keys = [...fixture.store.scan()].map(({ key }) => key)
      expect(keys).toHaveLength(512)
      for (let i = 1; i < keys.length; i++) expect(compareBytes(keys[i - 1]!, keys[i]!)).toBeLessThan(0)
    })

    test('keys can be prefixes of each other, up to the longest key', async () => {
      const lengths = [1, 2, 3, 4, 5, 7, 8, 9, 255, 256, 257, 4095, 4096, keyBytesMax - 1, keyBytesMax]
      for (const length of lengths) fixture.store.putSync(new Uint8Array(length).fill(0x61), bytes(String(length)))
      for (const move of [() => {}, () => fixture.store.flush(), () => fixture.store.compactRange(), reopen]) {
        if (move !== reopen || fixture.location.persistent) await move()
        for (const length of lengths)
          expect(text(fixture.store.getSync(new Uint8Array(length).fill(0x61)))).toBe(String(length))
        expect(fixture.store.getSync(new Uint8Array(6).fill(0x61))).toBeUndefined()
        expect([...fixture.store.scan()].map(({ key }) => key.length)).toEqual(lengths)
        expect([...fixture.store.scan({ reverse: true })].map(({ key }) => key.length)).toEqual(lengths.toReversed())
      }
    })

    test('values can be far larger than a memtable', async () => {
      const sizes = [65_535, 65_536, 65_537, 3 << 20]
      const random = new SeededRandom(1)
      const values = sizes.map(
        (size) =>
          new Uint8Array(
            Uint32Array.from({ length: Math.ceil(size / 4) }, () => random.below(2 ** 32)).buffer,
            0,
            size,
          ),
      )
      for (const [i, value] of values.entries()) fixture.store.putSync(numbered(i), value)
      for (const move of [() => {}, () => fixture.store.flush(), () => fixture.store.compactRange(), reopen]) {
        if (move !== reopen || fixture.location.persistent) await move()
        for (const [i, value] of values.entries())
          expect(Buffer.compare(fixture.store.getSync(numbered(i))!, value), `${value.length} bytes`).toBe(0)
      }
    })

    test('writtenAt is kept with each record', async () => {
      const times = [0, 1, 1_790_000_000_000, 1_790_000_000_001, 1_789_913_600_000, 0, 2 ** 33, writtenAtMax]
      const write = (i: number) => {
        const key = numbered(i)
        const writtenAt = times[i]!
        // Alternate between a single put with an expiry and a batch without one.
        if (i % 2) fixture.store.putFrom(key, 0, key.length, bytes('v'), 0, 1, fixture.now + 1000, 1, writtenAt)
        else fixture.store.writeSync([{ type: 'put', key, value: bytes('v'), writtenAt }])
      }
      for (const i of times.keys()) write(i)
      for (const move of [
        () => {},
        () => fixture.store.flush(),
        () => write(3),
        () => fixture.store.compactRange(),
        reopen,
      ]) {
        if (move !== reopen || fixture.location.persistent) await move()
        expect(times.map((_, i) => fixture.store.getEntry(numbered(i))?.writtenAt)).toEqual(times)
        expect(times.map((_, i) => writtenAtOf(fixture.store.borrow(numbered(i), 0, numbered(i).length)!))).toEqual(
          times,
        )
        expect(times.map((_, i) => fixture.store.borrow(numbered(i), 0, numbered(i).length)!.writtenAt)).toEqual(times)
        expect(Array.from(fixture.store.borrowRange(), ({ writtenAt }) => writtenAt).sort()).toEqual(times.toSorted())
        expect([...fixture.store.scan()].map(({ writtenAt }) => writtenAt)).toEqual(times)
        expect([...fixture.store.scan({ reverse: true })].map(({ writtenAt }) => writtenAt)).toEqual(times.toReversed())
        expect(text(fixture.store.getSync(numbered(3)))).toBe('v')
      }
      fixture.store.putSync(numbered(3), bytes('anew'))
      expect(fixture.store.getEntry(numbered(3))).toMatchObject({ writtenAt: 0, expiresAt: 0 })
    })

    test('a version is kept with each record, beside records without one', async () => {
      const now = hybridTimeOf(1_790_000_000_000)
      const time = 1_790_000_000_000
      const stamps = [
        now,
        0,
        now + 1,
        now + 4095,
        time,
        now + 4096,
        versionMin,
        versionMax,
        time + 1,
        versionMax - 1,
        1,
      ]
      const write = (i: number) => {
        const key = numbered(i)
        // Alternate between a single put with an expiry and a batch without one.
        if (i % 2) fixture.store.putFrom(key, 0, key.length, bytes('v'), 0, 1, fixture.now + 1000, 1, stamps[i]!)
        else fixture.store.writeSync([{ type: 'put', key, value: bytes('v'), ...stampOptions(stamps[i]!) }])
      }
      for (const i of stamps.keys()) write(i)
      const overwrite = (i: number, stamp: number) => {
        stamps[i] = stamp
        write(i)
      }
      const moves = [
        () => {},
        () => overwrite(0, now + 5000),
        () => fixture.store.flush(),
        () => overwrite(2, time + 5),
        () => overwrite(1, now + 5001),
        () => fixture.store.compactRange(),
        () => overwrite(7, now + 5002),
        reopen,
        () => fixture.store.flush(),
        () => fixture.store.compactRange(),
      ]
      for (const move of moves) {
        if (move !== reopen || fixture.location.persistent) await move()
        const entries = [...fixture.store.scan()]
        const versions = entries.map(({ sequence }, i) => (stamps[i]! < versionMin ? sequence : stamps[i]!))
        const times = stamps.map((stamp) => (stamp < versionMin ? stamp : wallMsOf(stamp)))
        expect(entries.map(({ version }) => version)).toEqual(versions)
        expect(entries.map(({ writtenAt }) => writtenAt)).toEqual(times)
        const entry = (i: number) => fixture.store.getEntry(numbered(i))!
        expect(stamps.map((_, i) => entry(i).version)).toEqual(versions)
        expect(stamps.map((_, i) => entry(i).writtenAt)).toEqual(times)
        const borrow = (i: number) => fixture.store.borrow(numbered(i), 0, numbered(i).length)!
        expect(stamps.map((_, i) => versionOf(borrow(i)))).toEqual(versions)
        expect(stamps.map((_, i) => writtenAtOf(borrow(i)))).toEqual(times)
        expect(stamps.map((_, i) => borrow(i).writtenAt)).toEqual(times)
        // Compare as sets, because an unordered store returns the records in a different order.
        expect(new Set(Array.from(fixture.store.borrowRange({ reverse: true }), versionOf))).toEqual(new Set(versions))
      }
      expect(versionOf(fixture.store.borrow(bytes('absent'), 0, 6))).toBe(0)
    })

    test('expiresAt can be the largest safe integer', async () => {
      fixture.store.putSync(bytes('a'), bytes('1'), { expiresAt: Number.MAX_SAFE_INTEGER })
      for (const move of [() => {}, () => fixture.store.flush(), () => fixture.store.compactRange()]) {
        await move()
        expect(fixture.store.getEntry(bytes('a'))?.expiresAt).toBe(Number.MAX_SAFE_INTEGER)
      }
    })

    test('tags are kept with each record', async () => {
      for (let tag = 0; tag <= 15; tag++)
        fixture.store.putSync(numbered(tag), bytes(''), { tag, expiresAt: tag % 2 ? fixture.now + 1 : 0 })
      for (const move of [() => {}, () => fixture.store.flush(), () => fixture.store.compactRange()]) {
        await move()
        for (let tag = 0; tag <= 15; tag++) expect(fixture.store.getEntry(numbered(tag))?.tag).toBe(tag)
        expect([...fixture.store.scan()].map(({ tag }) => tag)).toEqual(Array.from({ length: 16 }, (_, tag) => tag))
      }
    })
  })
}
