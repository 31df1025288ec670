import { describe, expect, test } from 'vitest'
import { versionMin } from '../../bytes/hybrid-time.js'
import type { IngestRecord } from '../../interface/store.js'
import { bytes, collect, keysOf, numbered, type SuiteStore, text, texts } from './suite-store.js'

function* records(count: number, value: (i: number) => string, every = 1): Generator<IngestRecord> {
  for (let i = 0; i < count; i += every) yield { key: numbered(i), value: bytes(value(i)) }
}

export function ingestSuite(fixture: SuiteStore): void {
  const { reopen } = fixture
  /** Returns functions that move the records through the storage stages: memory, tables, compacted and reopened. */
  const stages = () => [
    async () => {},
    () => fixture.store.flush(),
    () => fixture.store.compactRange(),
    ...(fixture.location.persistent ? [reopen] : []),
  ]

  describe('ingest', () => {
    test('replaces records written before it, and not those written after it', async () => {
      for (let i = 0; i < 1500; i++) fixture.store.putSync(numbered(i), bytes(`before ${i}`))
      await fixture.store.flush()
      for (let i = 0; i < 1500; i += 5) fixture.store.deleteSync(numbered(i))
      const before = fixture.store.stats().sequence
      const sequence = await fixture.store.ingest(records(1500, (i) => `ingested ${i}`, 2))
      expect(sequence).toBe(before + 1)
      expect(fixture.store.stats().sequence).toBe(sequence)
      expect(fixture.store.putSync(numbered(4), bytes('after'))).toBe(sequence + 1)
      fixture.store.deleteSync(numbered(6))
      const expected = new Map<string, string>()
      for (let i = 0; i < 1500; i++) {
        if (i % 2 === 0) expected.set(text(numbered(i))!, `ingested ${i}`)
        else if (i % 5 !== 0) expected.set(text(numbered(i))!, `before ${i}`)
      }
      expected.set(text(numbered(4))!, 'after')
      expected.delete(text(numbered(6))!)
      for (const move of stages()) {
        await move()
        expect(texts(fixture.store.scan())).toEqual([...expected].map(([key, value]) => `${key}=${value}`))
        for (let i = 0; i < 1500; i += 7) expect(fixture.get(text(numbered(i))!)).toBe(expected.get(text(numbered(i))!))
        expect(fixture.store.getEntry(numbered(2))?.sequence).toBe(sequence)
      }
    })

    test('keeps the properties of records', async () => {
      await fixture.store.ingest([
        { key: bytes('a'), value: bytes('1'), expiresAt: fixture.now + 10, tag: 3, writtenAt: 77 },
        { key: bytes('b'), value: bytes(''), tag: 15 },
        { key: bytes('c'), value: new Uint8Array(200_000).fill(7) },
        { key: bytes('d'), value: bytes('4'), version: versionMin + 7 },
      ])
      for (const move of stages()) {
        await move()
        expect(fixture.store.getEntry(bytes('a'))).toMatchObject({ expiresAt: fixture.now + 10, tag: 3, writtenAt: 77 })
        expect(fixture.store.getEntry(bytes('b'))).toMatchObject({ expiresAt: 0, tag: 15, writtenAt: 0 })
        expect(fixture.store.getSync(bytes('c'))).toHaveLength(200_000)
        expect(fixture.store.getEntry(bytes('d'))?.version).toBe(versionMin + 7)
      }
      fixture.now += 10
      expect(keysOf(fixture.store.scan())).toEqual(['b', 'c', 'd'])
    })

    test('keeps the longest keys and long values, also if the caller reuses its arrays', async () => {
      const sizes = [0, 11, 12, 32_740, 98_304, (1 << 20) - 1, 1 << 20, 3, (2 << 20) + 1, 5]
      const keyOf = (i: number) => Buffer.alloc(65_535, 'k').fill(i, 65_534)
      const contentOf = (i: number) => Buffer.alloc(sizes[i]!, `value ${i}`)
      function* reusing() {
        const key = keyOf(0)
        for (const i of sizes.keys()) yield { key: key.fill(i, 65_534), value: contentOf(i) }
      }
      await fixture.store.ingest(reusing())
      for (const i of sizes.keys()) expect(contentOf(i).equals(fixture.store.getSync(keyOf(i))!)).toBe(true)
    })

    test('accepts asynchronous and empty streams', async () => {
      async function* slowly() {
        let n = 0
        for (const record of records(3000, (i) => `value ${i}`)) {
          if (n++ % 100 === 0) await new Promise((resolve) => setImmediate(resolve))
          yield record
        }
      }
      expect(await fixture.store.ingest([])).toBe(0)
      expect(await fixture.store.ingest(slowly())).toBe(1)
      expect(keysOf(fixture.store.scan())).toHaveLength(3000)
      expect(await fixture.store.ingest(records(0, String))).toBe(1)
    })

    test('loses no record when other writes are made meanwhile', async () => {
      let done = false
      const ingested = fixture.store.ingest(records(4000, (i) => `ingested ${i}`, 2)).finally(() => {
        done = true
      })
      const written: { sequence: number; i: number }[] = []
      for (let i = 0; !done; i = (i + 13) % 4000) {
        written.push({ sequence: fixture.store.putSync(numbered(i), bytes(`written ${written.length}`)), i })
        if (written.length % 50 === 0) await new Promise((resolve) => setImmediate(resolve))
      }
      const sequence = await ingested
      const expected = new Map<number, string>()
      for (const [n, { i }] of written.entries()) if (written[n]!.sequence < sequence) expected.set(i, `written ${n}`)
      for (let i = 0; i < 4000; i += 2) expected.set(i, `ingested ${i}`)
      for (const [n, { i }] of written.entries()) if (written[n]!.sequence > sequence) expected.set(i, `written ${n}`)
      for (const move of stages()) {
        await move()
        expect(texts(fixture.store.scan())).toEqual(
          [...expected].sort(([a], [b]) => a - b).map(([i, value]) => `${text(numbered(i))}=${value}`),
        )
      }
    })

    test('ends a waiting live reader of changes with CASKADE_TOO_OLD', async () => {
      const ended = collect(fixture.store.changes(0, { live: true })).catch((error: unknown) => error)
      await new Promise((resolve) => setImmediate(resolve))
      await fixture.store.ingest(records(10, String))
      await new Promise((resolve) => setImmediate(resolve))
      await fixture.store.close()
      expect(await ended).toMatchObject({ code: 'CASKADE_TOO_OLD' })
    })

    test('does not change running scans', async () => {
      for (let i = 0; i < 10; i++) fixture.store.putSync(numbered(i), bytes('old'))
      const scan = fixture.store.scan()[Symbol.iterator]()
      const first = scan.next()
      await fixture.store.ingest(records(10, () => 'new'))
      const rest = [first.value!, ...{ [Symbol.iterator]: () => scan }]
      expect(rest.map(({ value }) => text(value))).toEqual(Array(10).fill('old'))
      expect(fixture.get(text(numbered(3))!)).toBe('new')
    })

    test.each<[string, IngestRecord[], RegExp]>([
      [
        'a key twice',
        [
          { key: bytes('a'), value: bytes('1') },
          { key: bytes('a'), value: bytes('2') },
        ],
        /"a" (came after "a"|twice)/,
      ],
      [
        'keys that descend',
        [
          { key: bytes('b'), value: bytes('1') },
          { key: bytes('a'), value: bytes('2') },
        ],
        /"a" came after "b"/,
      ],
      ['a key that is not bytes', [{ key: 'a' as never, value: bytes('1') }], /key must be a Uint8Array/],
      ['a value that is not bytes', [{ key: bytes('a'), value: 1 as never }], /value must be a Uint8Array/],
      ['an empty key', [{ key: bytes(''), value: bytes('1') }], /key must have 1 to/],
      ['a tag too large', [{ key: bytes('a'), value: bytes('1'), tag: 16 }], /tag must be an integer/],
      ['a version too small', [{ key: bytes('a'), value: bytes('1'), version: 1 }], /version must be an integer/],
    ])('writes nothing if the stream has %s', async (name, bad, message) => {
      if (name === 'keys that descend' && !fixture.store.capabilities.ordered) return
      fixture.put('kept', 'value')
      const good = Array.from({ length: 2000 }, (_, i) => ({
        key: bytes(`0 ${text(numbered(i))}`),
        value: bytes('good'),
      }))
      await expect(fixture.store.ingest([...good, ...bad])).rejects.toThrow(message)
      expect(texts(fixture.store.scan())).toEqual(['kept=value'])
      expect(fixture.store.stats().sequence).toBe(1)
    })

    test('writes nothing if the stream throws, or after an abort', async () => {
      const failure = new Error('the source broke')
      function* broken() {
        yield* records(5000, (i) => `${i} `.repeat(100))
        throw failure
      }
      await expect(fixture.store.ingest(broken())).rejects.toBe(failure)
      const controller = new AbortController()
      function* aborting() {
        for (const record of records(20_000, (i) => `${i} `.repeat(20))) {
          if (Buffer.compare(record.key, numbered(9000)) === 0) controller.abort(failure)
          yield record
        }
      }
      await expect(fixture.store.ingest(aborting(), { signal: controller.signal })).rejects.toBe(failure)
      await expect(fixture.store.ingest([], { signal: AbortSignal.abort(failure) })).rejects.toBe(failure)
      expect(keysOf(fixture.store.scan())).toEqual([])
      expect(fixture.store.stats().sequence).toBe(0)
      expect(() => fixture.store.atomic(() => fixture.store.ingest([]))).toThrow(TypeError)
    })
  })
}
