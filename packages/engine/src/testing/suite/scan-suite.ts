import { describe, expect, test } from 'vitest'
import type { Entry, ScanOptions } from '../../interface/store.js'
import { SeededRandom } from '../seeded-random.js'
import { bytes, collect, numbered, type SuiteStore, text, texts } from './suite-store.js'

export function scanSuite(fixture: SuiteStore): void {
  const { put, remove } = fixture
  describe('scans', () => {
    // Spreads records over the memtable and tables at several levels. Some are overwritten, deleted or expired.
    const fill = async () => {
      const model = new Map<string, string>()
      const random = new SeededRandom(7)
      for (let i = 0; i < 3000; i++) {
        const key = `${'abc'[random.below(3)]}${random.below(60)}`
        if (random.chance(0.2)) {
          remove(key)
          model.delete(key)
        } else if (random.chance(0.1)) {
          fixture.store.putSync(bytes(key), bytes('gone'), { expiresAt: fixture.now })
          model.delete(key)
        } else {
          put(key, String(i))
          model.set(key, String(i))
        }
        if (i === 1000) await fixture.store.compactRange()
        if (i % 500 === 499 && i < 2900) await fixture.store.flush()
      }
      return [...model].sort(([a], [b]) => (a < b ? -1 : 1)).map(([key, value]) => ({ key, value }))
    }

    test('return the right records for any bounds, prefix, direction and limit, synchronously or not', async () => {
      const model = await fill()
      const bounds = [undefined, 'a', 'a3', 'b', 'b25', 'b255', 'c9', 'd']
      const prefixes = [undefined, '', 'b', 'b2', 'zz']
      const random = new SeededRandom(3)
      const pick = <T>(choices: readonly T[]) => choices[random.below(choices.length)]!
      for (let round = 0; round < 300; round++) {
        const picked = {
          gt: round % 2 ? pick(bounds) : undefined,
          gte: round % 3 ? pick(bounds) : undefined,
          lt: round % 5 ? pick(bounds) : undefined,
          lte: round % 7 ? undefined : pick(bounds),
          prefix: pick(prefixes),
        }
        const reverse = random.chance(0.5)
        const limit = pick([undefined, 0, 1, 7, 1000])
        const expected = model.filter(
          ({ key }) =>
            (picked.gt === undefined || key > picked.gt) &&
            (picked.gte === undefined || key >= picked.gte) &&
            (picked.lt === undefined || key < picked.lt) &&
            (picked.lte === undefined || key <= picked.lte) &&
            key.startsWith(picked.prefix ?? ''),
        )
        if (reverse) expected.reverse()
        const options: ScanOptions = { reverse }
        if (limit !== undefined) options.limit = limit
        for (const [name, bound] of Object.entries(picked))
          if (bound !== undefined) options[name as keyof typeof picked] = bytes(bound)
        const expectedTexts = expected.slice(0, limit).map(({ key, value }) => `${key}=${value}`)
        const label = JSON.stringify({ ...picked, reverse, limit })
        expect(texts(fixture.store.scan(options)), label).toEqual(expectedTexts)
        if (round % 8 === 0) expect(texts(await collect(fixture.store.scan(options))), label).toEqual(expectedTexts)
        if (round % 8 === 1) {
          const entries = [...fixture.store.scan({ ...options, keysOnly: true })]
          expect(texts(entries), label).toEqual(expectedTexts.map((entry) => `${entry.split('=')[0]}=`))
        }
      }
    })

    test('lend the same records, one after the other, with borrowRange', async () => {
      await fill()
      const { store } = fixture
      const bounds = { gte: bytes('a3'), lt: bytes('c9') }
      for (const options of [{}, bounds, { reverse: true }, { ...bounds, reverse: true }, { keysOnly: true }]) {
        const expectedTexts = texts(store.scan(options))
        const borrowed: string[] = []
        for (const { keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd } of store.borrowRange(options))
          borrowed.push(`${text(keyBytes.subarray(keyStart, keyEnd))}=${text(bytes.subarray(valueStart, valueEnd))}`)
        if (store.capabilities.ordered) expect(borrowed).toEqual(expectedTexts)
        else expect(borrowed.toSorted()).toEqual(expectedTexts.toSorted())
      }
      for (const _ of store.borrowRange()) break
    })

    test('accept the smallest and largest bytes in bounds', () => {
      for (const key of [[0], [0, 0], [254], [255], [255, 255], [255, 255, 0]])
        fixture.store.putSync(Uint8Array.from(key), bytes(''))
      const found = (options: ScanOptions) => [...fixture.store.scan(options)].map(({ key }) => [...key])
      expect(found({ prefix: Uint8Array.of(255) })).toEqual([[255], [255, 255], [255, 255, 0]])
      expect(found({ prefix: Uint8Array.of(255, 255), reverse: true })).toEqual([
        [255, 255, 0],
        [255, 255],
      ])
      expect(found({ gt: Uint8Array.of(0) })[0]).toEqual([0, 0])
      expect(found({ lt: Uint8Array.of(0, 0) })).toEqual([[0]])
      expect(found({ gt: Uint8Array.of(255, 255, 0) })).toEqual([])
      expect(found({ gte: Uint8Array.of(254), lt: Uint8Array.of(1) })).toEqual([])
    })

    test.each(['forward', 'reverse'])('do not show writes that are made meanwhile: %s', async (direction) => {
      const reverse = direction === 'reverse'
      const model = (await fill()).map(({ key, value }) => `${key}=${value}`)
      if (reverse) model.reverse()
      const scans = Array.from({ length: 4 }, () => fixture.store.scan({ reverse })[Symbol.iterator]())
      const found: string[][] = scans.map(() => [])
      const advance = () => {
        for (const [i, scan] of scans.entries()) {
          for (let step = 0; step < 20; step++) {
            const { value, done } = scan.next()
            if (!done) found[i]!.push(`${text(value.key)}=${text(value.value)}`)
          }
        }
      }
      // Start only the first scan before the writes.
      found[0]!.push(...texts([scans[0]!.next().value as Entry]))
      for (let i = 0; i < 60; i++) put(`a${i}`, 'changed')
      for (let i = 0; i < 60; i++) remove(`b${i}`)
      for (let i = 0; i < 2000; i++) fixture.store.putSync(numbered(i), bytes('x'.repeat(100)))
      advance()
      await fixture.store.flush()
      advance()
      await fixture.store.compactRange()
      advance()
      fixture.store.atomic(() => put('b1', 'atomic'))
      await fixture.store.clear()
      put('b2', 'after')
      for (let i = 0; i < 20; i++) advance()
      for (const entries of found) expect(entries).toEqual(model)
      expect(texts(fixture.store.scan())).toEqual(['b2=after'])
    })

    test('release their files when the caller breaks out of them', async () => {
      await fill()
      for (const _ of fixture.store.scan()) break
      for await (const _ of fixture.store.scan()) break
      expect(() => {
        for (const _ of fixture.store.scan()) throw new Error('stop')
      }).toThrow('stop')
      const iterator = fixture.store.scan()[Symbol.iterator]()
      iterator.next()
      iterator.return?.()
      expect(iterator.next().done).toBe(true)
      const exhausted = fixture.store.scan({ limit: 1 })[Symbol.iterator]()
      exhausted.next()
      expect([exhausted.next().done, exhausted.next().done]).toEqual([true, true])
    })

    test('let the event loop handle other events if they are asynchronous', async () => {
      for (let i = 0; i < 2000; i++) fixture.store.putSync(numbered(i), bytes(''))
      let turns = 0
      let counting = true
      const count = () => {
        turns++
        if (counting) setImmediate(count)
      }
      setImmediate(count)
      expect(await collect(fixture.store.scan())).toHaveLength(2000)
      counting = false
      if (fixture.location.persistent) expect(turns).toBeGreaterThan(2)
    })
  })
}
