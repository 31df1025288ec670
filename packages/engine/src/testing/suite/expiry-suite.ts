import { describe, expect, test } from 'vitest'
import { bytes, keysOf, type SuiteStore } from './suite-store.js'

export function expirySuite(fixture: SuiteStore): void {
  const { get, put } = fixture
  describe('expiry', () => {
    /** The storage stages to test, each with a function that moves the records to that stage. */
    const stages = [
      ['in memory', async () => {}],
      ['in a table', () => fixture.store.flush()],
      ['compacted', () => fixture.store.compactRange()],
    ] as const
    test.each(stages)('a record is not read any more from its expiry on: %s', async (_name, move) => {
      fixture.store.putSync(bytes('a'), bytes('1'), { expiresAt: fixture.now + 10 })
      fixture.store.putSync(bytes('b'), bytes('2'), { expiresAt: fixture.now + 20 })
      put('c', '3')
      await move()
      const expectKeys = async (...keys: string[]) => {
        expect(keysOf(fixture.store.scan())).toEqual(keys)
        expect(keysOf(fixture.store.scan({ reverse: true }))).toEqual(keys.toReversed())
        for (const key of ['a', 'b', 'c']) {
          expect(get(key) !== undefined).toBe(keys.includes(key))
          expect(fixture.store.borrow(bytes(key), 0, 1) !== undefined).toBe(keys.includes(key))
        }
        const found = await fixture.store.getMany(['a', 'b', 'c'].map(bytes))
        expect(found.filter((value) => value !== undefined)).toHaveLength(keys.length)
      }
      await expectKeys('a', 'b', 'c')
      expect(fixture.store.getEntry(bytes('a'))?.expiresAt).toBe(fixture.now + 10)
      fixture.now += 9
      await expectKeys('a', 'b', 'c')
      fixture.now += 1
      await expectKeys('b', 'c')
      fixture.now += 10
      await expectKeys('c')
      await fixture.store.compactRange()
      await expectKeys('c')
    })

    test.each(stages)('an older value does not return when the newer one expires: %s', async (_name, move) => {
      put('a', 'old')
      await move()
      fixture.store.putSync(bytes('a'), bytes('new'), { expiresAt: fixture.now + 1 })
      await move()
      fixture.now += 1
      expect(get('a')).toBeUndefined()
      await move()
      await fixture.store.compactRange()
      expect(get('a')).toBeUndefined()
      expect(keysOf(fixture.store.scan())).toEqual([])
    })

    test.each(stages)('an expired record stays expired when the clock is set back: %s', async (_name, move) => {
      fixture.store.putSync(bytes('read'), bytes('1'), { expiresAt: fixture.now + 10 })
      fixture.store.putSync(bytes('not read'), bytes('2'), { expiresAt: fixture.now + 20 })
      await move()
      const snapshot = fixture.store.snapshot()
      fixture.now += 30
      expect(get('read')).toBeUndefined()
      fixture.now -= 25
      expect(keysOf(fixture.store.scan({ snapshot }))).toEqual([])
      snapshot.close()
      expect([get('read'), get('not read')]).toEqual([undefined, undefined])
      fixture.store.putSync(bytes('new'), bytes('3'), { expiresAt: fixture.store.clock.now() + 1 })
      if (fixture.location.persistent) await fixture.reopen()
      expect(keysOf(fixture.store.scan())).toEqual(['new'])
    })

    test('the mark of a key changes with a put, even if the record is gone again, and with nothing else', async () => {
      const mark = () => fixture.store.putMark(bytes('a'))
      const marks = [mark()]
      put('other', '1')
      fixture.remove('a')
      await fixture.store.clear()
      expect(mark()).toBe(marks[0])
      put('a', '1')
      fixture.remove('a')
      marks.push(mark())
      fixture.store.putSync(bytes('a'), bytes('2'), { expiresAt: fixture.now + 1 })
      fixture.now += 1
      marks.push(mark())
      await fixture.store.ingest([{ key: bytes('a'), value: bytes('3') }])
      await fixture.store.clear()
      marks.push(mark())
      expect(new Set(marks).size).toBe(4)
    })

    test('a write listener learns of every kind of write, with its expiry', async () => {
      const { store } = fixture
      let covered = new Map<string, number>()
      store.writeListener = {
        onKey: (source, start, end, expiresAt) => covered.set(`${Buffer.from(source.subarray(start, end))}`, expiresAt),
        onRange(gte, lt) {
          if (Buffer.compare(gte, bytes('b')) <= 0 && (lt === undefined || Buffer.compare(bytes('b'), lt) < 0))
            covered.set('b', 0)
        },
      }
      const expiresAt = fixture.now + 5
      for (const [write, expected] of [
        [() => store.putSync(bytes('b'), bytes('1'), { expiresAt }), expiresAt],
        [() => store.writeSync([{ type: 'put', key: bytes('b'), value: bytes('2') }]), 0],
        [() => store.deleteRangeSync({ prefix: bytes('b') }), 0],
        [() => store.deleteSync(bytes('b')), 0],
        [() => store.ingest([{ key: bytes('b'), value: bytes('3') }]), 0],
        [() => store.clear(), 0],
      ] as const) {
        covered = new Map()
        await write()
        expect([...covered], `${write}`).toEqual([['b', expected]])
      }
    })

    test('a record that is written again without an expiry stays', () => {
      fixture.store.putSync(bytes('a'), bytes('1'), { expiresAt: fixture.now + 1 })
      put('a', '2')
      fixture.now += 1000
      expect(fixture.store.getEntry(bytes('a'))).toMatchObject({ expiresAt: 0 })
      fixture.store.putSync(bytes('a'), bytes('3'), { expiresAt: fixture.now })
      expect(get('a')).toBeUndefined()
    })
  })
}
