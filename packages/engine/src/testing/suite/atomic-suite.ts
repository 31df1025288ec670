import { describe, expect, test } from 'vitest'
import type { Entry } from '../../interface/store.js'
import { bytes, numbered, type SuiteStore, text, texts } from './suite-store.js'

export function atomicSuite(fixture: SuiteStore): void {
  const { get, put, remove, reopen } = fixture
  describe('atomic', () => {
    test('returns the result of the function, which sees its own writes', () => {
      put('a', '0')
      const result = fixture.store.atomic(() => {
        put('a', '1')
        put('b', '2')
        expect(get('a')).toBe('1')
        remove('a')
        expect(get('a')).toBeUndefined()
        expect(texts(fixture.store.scan())).toEqual(['b=2'])
        return 'done'
      })
      expect(result).toBe('done')
      expect(texts(fixture.store.scan())).toEqual(['b=2'])
      expect(fixture.store.stats().sequence).toBe(4)
    })

    test('a throw rolls all writes back', async () => {
      for (let i = 0; i < 100; i++) fixture.store.putSync(numbered(i), bytes(`old ${i}`))
      await fixture.store.flush()
      for (let i = 50; i < 150; i++) fixture.store.putSync(numbered(i), bytes(`older ${i}`))
      const before = texts(fixture.store.scan())
      const { sequence } = fixture.store.stats()
      const attempt = () =>
        fixture.store.atomic(() => {
          for (let i = 0; i < 200; i++) fixture.store.putSync(numbered(i), bytes(`new ${i}`))
          for (let i = 0; i < 200; i += 3) fixture.store.deleteSync(numbered(i))
          throw new Error('changed my mind')
        })
      for (let round = 0; round < 3; round++) {
        expect(attempt).toThrow('changed my mind')
        expect(texts(fixture.store.scan())).toEqual(before)
        expect(fixture.store.stats().sequence).toBe(sequence)
        for (let i = 0; i < 200; i++)
          expect(text(fixture.store.getSync(numbered(i)))).toBe(
            i < 50 ? `old ${i}` : i < 150 ? `older ${i}` : undefined,
          )
      }
      expect(put('after', '1')).toBe(sequence + 1)
      if (fixture.location.persistent) await reopen()
      expect(texts(fixture.store.scan())).toEqual(['after=1', ...before])
    })

    test('an inner call is part of the outer batch; if it throws, only its own writes are rolled back', () => {
      put('a', '0')
      fixture.store.atomic(() => {
        put('a', '1')
        fixture.store.atomic(() => put('b', '1'))
        expect(() =>
          fixture.store.atomic(() => {
            put('a', '2')
            put('c', '2')
            throw new Error('inner')
          }),
        ).toThrow('inner')
        expect(() =>
          fixture.store.writeSync([
            { type: 'put', key: bytes('d'), value: bytes('3') },
            { type: 'delete', key: new Uint8Array(0) },
          ]),
        ).toThrow(RangeError)
        expect(texts(fixture.store.scan())).toEqual(['a=1', 'b=1'])
        put('e', '4')
      })
      expect(texts(fixture.store.scan())).toEqual(['a=1', 'b=1', 'e=4'])
      expect(fixture.store.stats().sequence).toBe(4)
      expect(() =>
        fixture.store.atomic(() => {
          fixture.store.atomic(() => put('a', '5'))
          throw new Error('outer')
        }),
      ).toThrow('outer')
      expect(texts(fixture.store.scan())).toEqual(['a=1', 'b=1', 'e=4'])
    })

    test('a batch that is far larger than a memtable can be rolled back and kept', async () => {
      const large = (round: number) => {
        for (let i = 0; i < 1500; i++) fixture.store.putSync(numbered(i), bytes(`${round} `.repeat(50)))
      }
      put('before', '1')
      expect(() =>
        fixture.store.atomic(() => {
          large(0)
          throw new Error('too much')
        }),
      ).toThrow('too much')
      expect(texts(fixture.store.scan())).toEqual(['before=1'])
      fixture.store.atomic(() => {
        large(1)
        expect(() =>
          fixture.store.atomic(() => {
            large(2)
            throw new Error('inner')
          }),
        ).toThrow('inner')
        put('inside', '2')
      })
      const check = () => {
        expect(fixture.store.stats().sequence).toBe(1502)
        expect(get('inside')).toBe('2')
        expect(get('before')).toBe('1')
        for (let i = 0; i < 1500; i++) expect(text(fixture.store.getSync(numbered(i)))).toBe('1 '.repeat(50))
      }
      check()
      if (fixture.location.persistent) await reopen()
      check()
    })

    test('refuses asynchronous functions, and maintenance inside of it', async () => {
      expect(() => fixture.store.atomic(async () => put('a', '1'))).toThrow(TypeError)
      expect(get('a')).toBeUndefined()
      const inside: Promise<unknown>[] = []
      fixture.store.atomic(() => {
        put('b', '1')
        inside.push(fixture.store.put(bytes('c'), bytes('2')))
        for (const call of [
          () => fixture.store.flush(),
          () => fixture.store.clear(),
          () => fixture.store.compactRange(),
        ])
          inside.push(expect(call()).rejects.toThrow(TypeError))
      })
      await Promise.all(inside)
      expect(texts(fixture.store.scan())).toEqual(['b=1', 'c=2'])
      if (fixture.location.persistent) await reopen()
      expect(texts(fixture.store.scan())).toEqual(['b=1', 'c=2'])
    })

    test('a scan that was begun inside still shows the writes after they were rolled back', () => {
      put('a', '0')
      const scans: Iterator<Entry>[] = []
      expect(() =>
        fixture.store.atomic(() => {
          for (let i = 0; i < 50; i++) fixture.store.putSync(numbered(i), bytes(`inside ${i}`))
          scans.push(fixture.store.scan()[Symbol.iterator](), fixture.store.scan({ reverse: true })[Symbol.iterator]())
          throw new Error('no')
        }),
      ).toThrow('no')
      for (let i = 0; i < 200; i++) fixture.store.putSync(numbered(i), bytes(`after ${i}`.repeat(10)))
      const inside = ['a=0', ...Array.from({ length: 50 }, (_, i) => `key ${String(i).padStart(6, '0')}=inside ${i}`)]
      const rest = (iterator: Iterator<Entry>) => texts({ [Symbol.iterator]: () => iterator })
      expect(rest(scans[0]!)).toEqual(inside)
      expect(rest(scans[1]!)).toEqual(inside.toReversed())
    })
  })
}
