import { runInNewContext } from 'node:vm'
import * as fc from 'fast-check'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Conflicts } from '../conflicts.js'
import type { BatchOperation, Database, Key, ScanOptions } from '../database.js'
import { putAll, type SuiteKind, testUnlessRefused, withoutDifferences } from './suite-kind.js'

export { diskSuite } from './disk-suite.js'
export { historySuite } from './history-suite.js'
export { indexSuite } from './index-suite.js'
export { storageResults } from './storage-results.js'

const bytes = (...values: number[]) => Buffer.from(values)
const textBytes = (text: string) => Buffer.from(text)

/**
 * The conformance suite for every `Database`, embedded or remote. With `isCluster`, changes are expected in order only
 * per key, and `clear` may delete key by key.
 */
export function databaseSuite(
  name: string,
  open: () => Promise<Database>,
  { isCluster = false, kind = withoutDifferences }: { isCluster?: boolean; kind?: SuiteKind } = {},
): void {
  const transactionTest = testUnlessRefused(kind, 'transactions')
  const watchTest = testUnlessRefused(kind, 'liveWatch')
  function expectNewer(version: number | undefined, earlier: number): void {
    expect(version).toBeGreaterThan(kind.differs('versions') ? 0 : earlier)
    expect(version).not.toBe(earlier)
  }

  describe(`database suite: ${name}`, () => {
    let db: Database
    beforeAll(async () => {
      db = await open()
    })
    beforeEach(() => db.clear())
    afterAll(() => db.close())

    describe('values', () => {
      test.each<[string, unknown]>([
        ['text', 'text'],
        ['empty text', ''],
        ['any characters', 'emoji 😀, \0, \u2028, \u2029 and \ufffd'],
        ['half a surrogate pair', 'cut \ud83d'],
        ['long text', 'long '.repeat(50_000)],
        ['a number', -1.5],
        ['a boolean', false],
        ['null', null],
        ['an array', []],
        ['an object', { name: 'Ada', tags: ['a', null], deep: [{ er: { still: 1 } }] }],
        ['an object without a prototype', Object.assign(Object.create(null), { a: 1 })],
        ['bytes', bytes(0, 1, 255)],
        ['no bytes', bytes()],
      ])('%s: returned as it was written', async (_name, value) => {
        await db.put('key', value)
        expect(await db.get('key')).toEqual(value)
        expect(await db.getMany(['key'])).toEqual([value])
        expect(await db.entries().toArray()).toEqual([['key', value]])
      })

      test('any JSON value is returned as it was written', async () => {
        await fc.assert(
          fc.property(fc.jsonValue(), async (value) => {
            await db.put('key', value)
            expect(await db.get('key')).toEqual(JSON.parse(JSON.stringify(value)))
          }),
          { numRuns: 200 },
        )
      })

      test('returned bytes are the whole of their buffer, and stay as they are', async () => {
        const written = Buffer.from('text')
        await db.put('key', written)
        written.fill(0)
        const value = (await db.get('key')) as Uint8Array
        await db.put('key', 'another')
        expect(value.toString()).toBe('text')
        expect(value.buffer.byteLength).toBe(4)
        expect(value).toEqual(textBytes('text'))
      })

      test('bytes of any kind and realm are stored, and returned as a Buffer', async () => {
        const foreign: Uint8Array = runInNewContext('Uint8Array.of(0, 104, 105).subarray(1)')
        for (const written of [foreign, Uint8Array.of(104, 105)]) {
          await db.put(written, written)
          expect(await db.entries({ prefix: written }).toArray()).toEqual([['hi', textBytes('hi')]])
          await kind.unlessRefused('transactions', async () => {
            await db.transaction(async (tx) => tx.put(written, [await tx.has(written)]))
            expect(await db.get(written)).toEqual([true])
          })
          await db.clear({ gte: written })
        }
        await db.put('key', runInNewContext('({ list: [1, { a: null }] })'))
        expect(await db.get('key')).toEqual({ list: [1, { a: null }] })
        await expect(db.put('key', runInNewContext('new Date()'))).rejects.toThrow('value is a Date')
        await db.update('key', () => runInNewContext('Promise.resolve(2)'))
        expect(await db.get('key')).toBe(2)
      })

      const cycle: { self?: unknown } = {}
      cycle.self = cycle
      test.each<[string, unknown]>([
        ['value is undefined', undefined],
        ['value is a function', () => {}],
        ['value is a symbol', Symbol('a')],
        ['value is NaN', Number.NaN],
        ['value is a Date', new Date()],
        ['value is an instance of Map', new Map()],
        ['value is an instance of User', new (class User {})()],
        ['value is an instance of ArrayBuffer', new ArrayBuffer(1)],
        ['value is an instance of Float64Array', new Float64Array(1)],
        ['value.created is a Date', { created: new Date() }],
        ['value.list[1].count is Infinity', { list: [0, { count: Number.POSITIVE_INFINITY }] }],
        ['value[0] is undefined', [undefined]],
        ['or contains itself', cycle],
      ])('%s: a TypeError, and nothing is written', async (message, value) => {
        await expect(db.put('key', value)).rejects.toThrow(new RegExp(`${message.replace(/[.[\]]/g, '\\$&')}.*`))
        await expect(db.put('key', value)).rejects.toThrow(TypeError)
        await expect(db.batch([{ type: 'put', key: 'a', value: 1 }, put('b', value)])).rejects.toThrow(TypeError)
        await expect(db.update('key', () => value)).rejects.toThrow(TypeError)
        expect(await db.keys().toArray()).toEqual([])
      })

      test('`update` keeps long integers, and does not replace a string with its spread characters', async () => {
        const addField = () => db.update<object>('key', (old) => ({ ...old, n: 1 }))
        await db.put('key', { id: 1541815603606036481n })
        await addField()
        expect(await db.get('key')).toEqual({ id: 1541815603606036481n, n: 1 })
        await db.put('key', '{"id":1}')
        await expect(addField()).rejects.toThrow('spread characters')
        expect(await db.get('key')).toBe('{"id":1}')
      })

      test('a property that is undefined counts as absent', async () => {
        await db.put('key', { a: 1, b: undefined })
        expect(Object.keys((await db.get<object>('key'))!)).toEqual(['a'])
      })

      test("`encoding: 'bytes'` returns what is stored", async () => {
        const encoding = 'bytes'
        await db.put('key', { a: 1 })
        const stored = textBytes('{"a":1}')
        expect(await db.get('key', { encoding })).toEqual(stored)
        expect(await db.getMany(['key', 'none'], { encoding })).toEqual([stored, undefined])
        expect(await db.getEntry('key', { encoding })).toMatchObject({ value: stored })
        expect(await db.entries({ encoding }).toArray()).toEqual([['key', stored]])
        expect(await db.scan({ encoding }).toArray()).toMatchObject([{ key: 'key', value: stored }])
      })
    })

    describe('keys', () => {
      test('without a record', async () => {
        expect(await db.get('none')).toBeUndefined()
        expect(await db.getEntry('none')).toBeUndefined()
        expect(await db.has('none')).toBe(false)
        expect(await db.del('none')).toBe(false)
        await db.put('a', 1)
        expect(await db.getMany(['none', 'a', 'none'])).toEqual([undefined, 1, undefined])
        expect(await db.del('a')).toBe(true)
        expect(await db.has('a')).toBe(false)
      })

      test('text and its UTF-8 are the same key', async () => {
        await db.put('é😀', 1)
        expect(await db.get(textBytes('é😀'))).toBe(1)
        await db.put(textBytes('é😀'), 2)
        expect(await db.entries().toArray()).toEqual([['é😀', 2]])
        expect(await db.del(textBytes('é😀'))).toBe(true)
      })

      test('that are invalid are refused', async () => {
        const wrong = [1, null, undefined, {}, 'half \ud800'] as string[]
        for (const key of wrong) {
          await expect(db.get(key)).rejects.toThrow(TypeError)
          await expect(db.put(key, 1)).rejects.toThrow(TypeError)
          await expect(db.del(key)).rejects.toThrow(TypeError)
        }
        for (const key of ['', 'x'.repeat(65_536), bytes()]) {
          await expect(db.get(key)).rejects.toThrow(RangeError)
          await expect(db.put(key, 1)).rejects.toThrow(RangeError)
        }
        const longest = 'x'.repeat(kind.differs('sizeLimits') ? 32_000 : 65_535)
        await expect(db.put(`${longest}x`, 1)).rejects.toThrow(`1 to ${longest.length} bytes`)
        await db.put(longest, 1)
        expect(await db.keys().toArray()).toEqual([longest])
        expect(await db.get(longest)).toBe(1)
      })
    })

    describe('expiry', () => {
      test('a record is gone after its `ttl`', async () => {
        await db.put('short', 1, { ttl: 1 })
        await db.put('long', 1, { ttl: 3_600_000 })
        await vi.waitFor(async () => expect(await db.has('short')).toBe(false))
        expect(await db.keys().toArray()).toEqual(['long'])
        expect(await db.put('short', 2, { ifNotExists: true })).toBeGreaterThan(0)
      })

      test('`put` sets it anew, `update` keeps it', async () => {
        const earliest = Date.now() + 60_000
        await db.put('key', 1, { ttl: 60_000 })
        const { expiresAt } = (await db.getEntry('key'))!
        expect(expiresAt).toBeGreaterThanOrEqual(earliest)
        expect(expiresAt).toBeLessThanOrEqual(Date.now() + 60_000)
        await db.update('key', () => 2)
        expect(await db.getEntry('key')).toMatchObject({ value: 2, expiresAt })
        await db.update('key', () => 3, { ttl: 3_600_000 })
        expect((await db.getEntry('key'))!.expiresAt).toBeGreaterThan(expiresAt!)
        await db.put('key', 4)
        expect((await db.getEntry('key'))!.expiresAt).toBeUndefined()
      })

      test.each([['text'], [{ a: 1 }], [bytes(104, 105)]])('`expire` changes only the expiry of %j', async (value) => {
        const first = await db.put('key', value, { ttl: 60_000 })
        const earliest = Date.now() + 3_600_000
        const version = (await db.expire('key', 3_600_000))!
        expectNewer(version, first)
        const entry = (await db.getEntry('key'))!
        expect(entry).toMatchObject({ value, version })
        expect(entry.expiresAt).toBeGreaterThanOrEqual(earliest)
        expect(await db.expire('key', 1, { ifVersion: first })).toBeUndefined()
        await db.expire('key', null, { ifVersion: version })
        expect(await db.getEntry('key')).toMatchObject({ value, expiresAt: undefined })
        await db.expire('key', 1)
        await vi.waitFor(async () => expect(await db.has('key')).toBe(false), { timeout: 60_000 })
        expect(await db.expire('key', 60_000)).toBeUndefined()
        expect(await db.has('key')).toBe(false)
      })

      test('`expire` undoes no write and no deletion that is made at the same time', async () => {
        for (const change of [() => db.put('key', 'new'), () => db.del('key')]) {
          await db.put('key', 'old')
          const [, changed] = await Promise.all([db.expire('key', 60_000), change(), db.expire('key', 60_000)])
          expect(await db.get('key')).toBe(changed === true ? undefined : 'new')
        }
      })

      test.each([0, -1, Number.NaN, Number.POSITIVE_INFINITY, '60'])('a `ttl` of %s is refused', async (ttl) => {
        await expect(db.put('key', 1, { ttl: ttl as number })).rejects.toThrow('ttl must be a number of milliseconds')
        expect(await db.has('key')).toBe(false)
      })
    })

    describe('conditions', () => {
      test('`ifNotExists` writes a new record only', async () => {
        expect(await db.put('key', 1, { ifNotExists: true })).toBeGreaterThan(0)
        expect(await db.put('key', 2, { ifNotExists: true })).toBeUndefined()
        expect(await db.get('key')).toBe(1)
      })

      test('`ifVersion` writes over this version only', async () => {
        expect(await db.put('key', 1, { ifVersion: 9 })).toBeUndefined()
        const first = (await db.put('key', 1, { ifVersion: 0 }))!
        expect(await db.getEntry('key')).toMatchObject({ version: first })
        const second = (await db.put('key', 2, { ifVersion: first }))!
        expectNewer(second, first)
        expect(await db.put('key', 3, { ifVersion: first })).toBeUndefined()
        expect(await db.del('key', { ifVersion: first })).toBe(false)
        expect(await db.get('key')).toBe(2)
        expect(await db.del('key', { ifVersion: second })).toBe(true)
      })

      test('an `ifVersion` that is no version is refused, instead of ignored', async () => {
        const version = (await db.getEntry('key'))?.version as number
        await expect(db.put('key', 1, { ifVersion: version })).rejects.toThrow('got undefined')
        expect(await db.has('key')).toBe(false)
      })
    })

    describe('batches', () => {
      transactionTest('write all operations', async () => {
        await db.put('old', 1)
        expect(await db.batch([put('new', 1), { type: 'del', key: 'old' }, put('new', 2)])).toBe(true)
        expect(await db.entries().toArray()).toEqual([['new', 2]])
        expect(await db.batch([])).toBe(true)
      })

      transactionTest('write nothing if a condition does not hold', async () => {
        const version = await db.put('a', 1)
        const b = { ...put('b', 1), ifNotExists: true }
        expect(await db.batch([b, { type: 'del', key: 'a', ifVersion: version + 1 }])).toBe(false)
        expect(await db.keys().toArray()).toEqual(['a'])
        expect(await db.batch([b, { type: 'del', key: 'a', ifVersion: version }])).toBe(true)
        expect(await db.keys().toArray()).toEqual(['b'])
      })

      test('of one key', async () => {
        expect(await db.batch([put('a', 1)])).toBe(true)
        expect(await db.batch([{ ...put('a', 2), ifNotExists: true }])).toBe(false)
        expect(await db.get('a')).toBe(1)
      })

      test('write nothing if one operation is wrong', async () => {
        for (const wrong of [{ type: 'delete', key: 'b' }, put('', 1), { type: 'put', key: 'b' }])
          await expect(db.batch([put('a', 1), wrong as BatchOperation])).rejects.toThrow()
        expect(await db.keys().toArray()).toEqual([])
      })
    })

    describe('update', () => {
      test('resolves to the new value', async () => {
        expect(await db.update<number>('visits', (visits = 0) => visits + 1)).toBe(1)
        expect(await db.update<number>('visits', async (visits = 0) => visits + 1)).toBe(2)
      })

      test('loses no change of others, even if the function takes its time', async () => {
        const increment = async (count = 0) => {
          await new Promise((resolve) => setImmediate(resolve))
          return count + 1
        }
        await Promise.all(Array.from({ length: 20 }, () => db.update<number>('count', increment)))
        expect(await db.get('count')).toBe(20)
      })

      test('does the same with `conditional`, which is a boolean', async () => {
        const increment = async (count = 0) => count + 1
        await Promise.all(Array.from({ length: 5 }, () => db.update<number>('count', increment, { conditional: true })))
        await expect(db.update<number>('count', increment, { conditional: 1 as never })).rejects.toThrow(TypeError)
        expect(await db.get('count')).toBe(5)
      })

      test('writes nothing if the function throws', async () => {
        const failure = new Error('no')
        const fail = () => {
          throw failure
        }
        await expect(db.update('key', fail)).rejects.toBe(failure)
        expect(await db.has('key')).toBe(false)
      })
    })

    describe('transactions', () => {
      const later = () => new Promise((resolve) => setImmediate(resolve))

      transactionTest('see their own writes, which others see in the end', async () => {
        await db.put('old', 1)
        const result = await db.transaction(async (tx) => {
          const value = { n: 1 }
          tx.put('new', value, { ttl: 60_000 })
          value.n = 2
          tx.del('old')
          tx.put('bytes', bytes(1))
          tx.put('bytes', bytes(2))
          expect(await tx.getMany(['new', 'old', 'bytes', 'none'])).toEqual([{ n: 1 }, undefined, bytes(2), undefined])
          expect(await tx.getEntry('new')).toEqual({
            key: 'new',
            value: { n: 1 },
            version: 0,
            expiresAt: expect.any(Number),
          })
          expect(await tx.get('new', { encoding: 'bytes' })).toEqual(textBytes('{"n":1}'))
          expect([await tx.has('new'), await tx.has('old')]).toEqual([true, false])
          expect(await db.entries().toArray()).toEqual([['old', 1]])
          return 'result'
        })
        expect(result).toBe('result')
        expect(await db.entries().toArray()).toEqual([
          ['bytes', bytes(2)],
          ['new', { n: 1 }],
        ])
        expect((await db.getEntry('new'))!.expiresAt).toBeGreaterThan(0)
        expect(await db.transaction(() => 1)).toBe(1)
      })

      transactionTest('at the same time: transfers keep the sum', async () => {
        const accounts = ['a', 'b', 'c']
        await db.batch(accounts.map((key) => put(key, 10)))
        const balances = (tx: Pick<Database, 'getMany'>) => tx.getMany<number>(accounts)
        const transfer = (n: number) =>
          db.transaction(async (tx) => {
            const [from, to] = [accounts[n % 3]!, accounts[(n + 1 + (n % 2)) % 3]!]
            const balance = (await tx.get<number>(from))!
            await later()
            tx.put(from, balance - 1)
            tx.put(to, (await tx.get<number>(to))! + 1)
          })
        const add = (numbers: (number | undefined)[]) => numbers.reduce((a = 0, b = 0) => a + b)
        const check = () => db.transaction(async (tx) => add(await balances(tx)))
        const sums = await Promise.all(
          Array.from({ length: 30 }, (_, n) => (n % 3 === 2 ? check() : transfer(n).then(() => 30))),
        )
        expect(new Set(sums)).toEqual(new Set([30]))
        expect(add(await balances(db))).toBe(30)
        expect(await balances(db)).not.toEqual([10, 10, 10])
      })

      transactionTest('run again if something that they have read was written, deleted or created', async () => {
        for (const change of [() => db.put('key', 2), () => db.del('key'), () => db.put('none', 1)]) {
          await db.clear()
          await db.put('key', 1)
          let runs = 0
          await db.transaction(async (tx) => {
            await tx.getMany(['key', 'none'])
            if (runs++ === 0) await change()
            tx.put('runs', runs)
          })
          expect([runs, await db.get('runs')]).toEqual([2, 2])
        }
      })

      test('write nothing if the function throws', async () => {
        const failure = new Error('no')
        const failing = db.transaction(async (tx) => {
          tx.put('key', 1)
          throw failure
        })
        await expect(failing).rejects.toBe(failure)
        await expect(db.transaction((tx) => tx.put('key', undefined))).rejects.toThrow('value is undefined')
        await expect(db.transaction((tx) => tx.put('', 1))).rejects.toThrow(RangeError)
        const condition = { ifNotExists: true } as object
        await expect(db.transaction((tx) => tx.put('a', 1, condition))).rejects.toThrow(
          'tx.put has no option "ifNotExists"',
        )
        expect(await db.keys().toArray()).toEqual([])
      })

      transactionTest('do not fail because of a record that was written between two reads', async () => {
        await db.batch([put('a', 1), put('b', 1)])
        let runs = 0
        await db.transaction(async (tx) => {
          const a = await tx.get('a')
          if (runs++ === 0) await db.batch([put('a', 2), put('b', 2)])
          if ((await tx.get('b')) !== a) throw new Error('not equal')
        })
        expect(runs).toBe(2)
      })

      test('cannot be used after their end', async () => {
        const tx = await db.transaction((tx) => tx)
        expect(() => tx.put('key', 1)).toThrow('the transaction has already ended')
        await expect(tx.get('key')).rejects.toThrow('the transaction has already ended')
      })
    })

    test('a call that has only conflicts for a minute fails, and names the way out', async () => {
      // Only the count of conflicts sees the simulated time, because servers in this process use the same clock.
      let skippedMs = 0
      const { add } = Conflicts.prototype
      const spy = vi.spyOn(Conflicts.prototype, 'add').mockImplementation(function (this: Conflicts) {
        using _ = vi.spyOn(performance, 'now').mockReturnValue(skippedMs)
        add.call(this)
      })
      onTestFinished(() => spy.mockRestore())
      const calls = {
        update: (conflict: () => Promise<unknown>) => db.update('key', () => conflict().then(() => 'own')),
        transaction: (conflict: () => Promise<unknown>) =>
          db.transaction((tx) =>
            tx
              .get('key')
              .then(conflict)
              .then(() => tx.put('key', 'own')),
          ),
      }
      for (const [name, call] of Object.entries(calls)) {
        if (name === 'transaction' && kind.differs('transactions')) continue
        let attempts = 0
        const failure = await call(async () => {
          await db.put('key', ++attempts)
          if (attempts === 12) skippedMs += 60_000
        }).catch((error) => error)
        expect(failure).toMatchObject({ code: 'CASKADE_TOO_MANY_CONFLICTS' })
        expect(failure.message).toMatch(new RegExp(`^${name}\\(\\) wrote nothing.* its 12 attempts.*: \\w+`))
        expect(await db.get('key')).toBe(12)
      }
    })

    describe('ranges', () => {
      // Sorted by UTF-8 bytes, where \uffff comes before the emoji. JavaScript's string order is the reverse for these
      // two.
      const all = ['a', 'a:', 'a:1', 'a:2', 'b', 'é', '\uffff', '😀']
      beforeEach(() =>
        putAll(
          db,
          all.toReversed().map((key) => [key, `value of ${key}`]),
        ),
      )

      test.each<[ScanOptions, Key[]]>([
        [{}, all],
        [{ reverse: true }, all.toReversed()],
        [{ prefix: 'a:' }, ['a:', 'a:1', 'a:2']],
        [{ prefix: textBytes('a:'), gt: 'a:' }, ['a:1', 'a:2']],
        [{ gte: 'a:1', lt: 'b' }, ['a:1', 'a:2']],
        [{ gt: 'a:1', lte: 'b' }, ['a:2', 'b']],
        [{ gt: 'b', reverse: true, limit: 2 }, ['😀', '\uffff']],
        [{ reverse: true, limit: 2 }, ['😀', '\uffff']],
        [{ prefix: 'a', limit: 3 }, ['a', 'a:', 'a:1']],
        [{ limit: 3 }, ['a', 'a:', 'a:1']],
        [{ gt: undefined, limit: 2 }, ['a', 'a:']],
        [{ gt: 'a:', lt: 'é', limit: 100 }, ['a:1', 'a:2', 'b']],
        [{ unordered: false, limit: 2 }, ['a', 'a:']],
        [{ limit: 0 }, []],
        [{ gt: 'b', lt: 'a' }, []],
        [{ prefix: undefined, gte: undefined, limit: undefined, reverse: undefined } as object, all],
      ])('%j', async (options, expected) => {
        expect(await db.keys(options).toArray()).toEqual(expected)
        const entries = await db.entries(options).toArray()
        expect(entries).toEqual(expected.map((key) => [key, `value of ${key}`]))
        const scanned = await db.scan(options).toArray()
        expect(scanned.map(({ key, value }) => [key, value])).toEqual(entries)
      })

      test.each([{}, { prefix: 'a' }])('%j with `unordered` gives any of its keys, each once', async (range) => {
        const matching = all.filter((key) => key.startsWith(range.prefix ?? ''))
        const some = await db.keys({ ...range, limit: 3, unordered: true }).toArray()
        expect(matching.filter((key) => some.includes(key))).toHaveLength(3)
        expect((await db.keys({ ...range, unordered: true }).toArray()).sort()).toEqual(matching.toSorted())
      })

      test.each([false, true])('paging with a limit gives each key once, with reverse: %s', async (reverse) => {
        const seen: string[] = []
        for (let page = ['']; page.length > 0; seen.push(...page))
          page = await db.keys({ [reverse ? 'lt' : 'gt']: seen.at(-1), limit: 3, reverse }).toArray()
        expect(seen).toEqual(reverse ? all.toReversed() : all)
      })

      test('`scan` tells version and expiry', async () => {
        await db.put('a', 1, { ttl: 60_000 })
        expect(await db.scan({ prefix: '', limit: 1 }).toArray()).toEqual([await db.getEntry('a')])
      })

      test('can be iterated more than once, and left early', async () => {
        const keys = db.keys()
        expect(await keys.toArray()).toEqual(all)
        for await (const key of keys) {
          expect(key).toBe('a')
          break
        }
        await db.del('a')
        expect(await keys.toArray()).toEqual(all.slice(1))
      })

      test('of many records, in both directions', async () => {
        // Add keys that sort on both sides of a server's internal records, which scans must skip.
        const many = ['\0a', '\0caskade\0e', '\0z', ...Array.from({ length: 1100 }, (_, i) => `${1000 + i}`)]
        await Promise.all(many.map((key) => db.put(key, 1)))
        expect(await db.keys().toArray()).toEqual([...many, ...all])
        expect(await db.keys({ prefix: '', limit: 2 }).toArray()).toEqual(many.slice(0, 2))
        expect(await db.keys({ lt: 'a', reverse: true }).toArray()).toEqual(many.toReversed())
        expect(await db.keys({ lt: 'a', reverse: true, limit: 2000 }).toArray()).toEqual(many.toReversed())
        expect(await db.keys({ gt: '\0z', limit: 1050 }).toArray()).toEqual(many.slice(3, 1053))
        expect(await db.getMany(many)).toEqual(many.map(() => 1))
      })

      test('`clear` deletes a range', async () => {
        await db.clear({ prefix: 'a:', gt: 'a:' })
        expect(await db.keys({ lte: 'b' }).toArray()).toEqual(['a', 'a:', 'b'])
        await db.clear()
        expect(await db.keys().toArray()).toEqual([])
      })
    })

    describe('watch', () => {
      watchTest('tells the changes of each key in order', async () => {
        const keys = Array.from({ length: 10 }, (_, i) => `user:${i}`)
        await db.put('user:0', 'before')
        const changes = db.watch({ prefix: 'user:' })
        const versions = await Promise.all([...keys, 'other'].map((key) => db.put(key, 1)))
        await Promise.all(keys.map((key) => db.del(key)))
        await db.batch(keys.map((key) => put(key, bytes(2))))
        const seen = []
        for await (const change of changes) if (seen.push(change) === 3 * keys.length) break
        for (const [i, key] of keys.entries()) {
          const own = seen.filter((change) => change.type !== 'clear' && change.key === key)
          expect(own).toMatchObject([{ value: 1, version: versions[i] }, { type: 'del' }, { value: bytes(2) }])
          for (const at of [1, 2]) expect(own[at]!.version).toBeGreaterThan(own[at - 1]!.version)
        }
      })

      if (!isCluster)
        watchTest('tells every change from the call on, in order', async () => {
          await db.put('user:0', 'before')
          const changes = db.watch({ prefix: 'user:' })
          const version = await db.put('user:1', { name: 'Ada' })
          await db.put('other', 1)
          await db.batch([put('user:2', bytes(1)), { type: 'del', key: 'user:1' }])
          await db.clear({ prefix: 'other' })
          await db.clear()
          const seen = []
          for await (const change of changes) {
            seen.push(change)
            if (change.type === 'clear') break
          }
          expect(seen).toMatchObject([
            { type: 'put', key: 'user:1', value: { name: 'Ada' }, version, expiresAt: undefined },
            { type: 'put', key: 'user:2', value: bytes(1) },
            { type: 'del', key: 'user:1' },
            { type: 'clear' },
          ])
          const versions = seen.map((change) => change.version)
          expect(versions).toEqual(versions.toSorted((a, b) => a - b))
        })

      watchTest('waits for changes, until its signal aborts', async () => {
        const controller = new AbortController()
        const changes = db.watch({ signal: controller.signal })[Symbol.asyncIterator]()
        const [next] = await Promise.all([changes.next(), db.put('a', 1)])
        expect(next.value).toMatchObject({ key: 'a' })
        const last = changes.next()
        controller.abort(new Error('enough'))
        await expect(last).rejects.toThrow('enough')
      })
    })

    test('a call that the bucket refuses has no effect', async () => {
      const calls: [difference: string, call: () => Promise<unknown>][] = [
        ['transactions', () => db.batch([put('a', 2), put('b', 2)])],
        ['transactions', () => db.batch([{ type: 'del', key: 'a' }, put('a', 2)])],
        ['transactions', () => db.transaction(async (tx) => tx.put('b', await tx.get('a')))],
        ['transactions', () => db.transaction((tx) => ['a', 'b'].map((key) => tx.put(key, 3)))],
      ]
      await db.put('a', 1)
      for (const [difference, call] of calls) {
        const before = await db.scan().toArray()
        await kind.unlessRefused(difference, call)
        if (kind.differs(difference)) expect(await db.scan().toArray()).toEqual(before)
      }
    })

    test('options that do not exist are refused', async () => {
      const wrong = { expires: 60 } as object
      await expect(db.get('a', wrong as { encoding: 'bytes' })).rejects.toThrow('no option "expires"')
      await expect(db.put('a', 1, wrong)).rejects.toThrow('its options are ttl, ifVersion, ifNotExists')
      await expect(db.batch([{ ...put('a', 1), ...wrong }])).rejects.toThrow('no option "expires"')
      expect(() => db.keys(wrong)).toThrow('no option "expires"')
      await expect(db.clear(wrong)).rejects.toThrow('no option "expires"')
      await expect(db.get('a', { encoding: 'utf8' as 'bytes' })).rejects.toThrow("encoding must be 'bytes'")
    })

    describe('an argument of a wrong type is a TypeError, and changes nothing', () => {
      type Call = [name: string, ...args: unknown[]]
      const noOptions = [60_000, 'a', true, null, /^cache:/, ['a'], new Date(), new Map(), bytes(1), () => {}]
      const withEach = (...call: Call) => noOptions.map((options): Call => [...call, options])
      const change = () => 2

      test.each<[string, Call[]]>([
        ['the range of clear', [...withEach('clear'), ['clear', undefined], ['clear', Promise.resolve({})]]],
        [
          'a bound of clear',
          ['prefix', 'gt', 'gte', 'lt', 'lte'].flatMap((name) =>
            [undefined, null, 1, /a/].map((bound): Call => ['clear', { [name]: bound }]),
          ),
        ],
        [
          'the options of a write',
          [
            ['put', 'key', 2],
            ['del', 'key'],
            ['update', 'key', change],
            ['expire', 'key', 1],
            ['batch', [put('key', 2)]],
          ].flatMap((call) => withEach(...(call as Call))),
        ],
        [
          'the options of a read',
          [['get', 'key'], ['getMany', []], ['getEntry', 'key'], ['keys'], ['entries'], ['scan'], ['watch']].flatMap(
            (call) => withEach(...(call as Call)),
          ),
        ],
        [
          'a condition',
          [undefined, null, 'true', 1.5].flatMap((wrong): Call[] => [
            ['put', 'key', 2, { ifNotExists: wrong }],
            ['put', 'key', 2, { ifVersion: wrong }],
            ['del', 'key', { ifVersion: wrong }],
            ['expire', 'key', 1, { ifVersion: wrong }],
            ['batch', [{ ...put('key', 2), ifNotExists: wrong }]],
            ['transaction', (tx: Database) => tx.del('key', { ifVersion: wrong as never })],
          ]),
        ],
        [
          'an option',
          [
            ['put', 'key', 2, { ttl: null }],
            ['put', 'key', 2, { ttl: '60', ifNotExists: true }],
            ['expire', 'key'],
            ['expire', 'none', '60'],
            ['keys', { limit: '1' }],
            ['keys', { limit: null }],
            ['keys', { reverse: 'false' }],
            ['keys', { prefix: null }],
            ['keys', { unordered: 'true' }],
            ['watch', { multiMaster: true }],
            ['watch', { prefix: null }],
            ['watch', { signal: new AbortController() }],
          ],
        ],
        [
          'a list or a function',
          [
            ['getMany', 'key'],
            ['batch', ''],
            ['batch', put('key', 2)],
            ['batch', [null]],
            ['update', 'key', 2],
            ['transaction', 2],
          ],
        ],
      ])('%s', async (_name, calls) => {
        await db.put('key', 1)
        const before = await db.scan().toArray()
        for (const [i, [name, ...args]] of calls.entries()) {
          const call = async () => Reflect.apply(db[name as 'get'], db, args)
          await expect(call(), `call ${i}: ${name}`).rejects.toThrow(TypeError)
        }
        expect(await db.scan().toArray()).toEqual(before)
      })

      test('but `undefined` is valid where it widens no deletion and drops no condition', async () => {
        await db.put('a', 1, { ttl: undefined, ifNotExists: false })
        await db.put('b', 1, undefined)
        await db.update('a', change, { ttl: undefined })
        expect(await db.keys({ limit: undefined, prefix: undefined }).toArray()).toEqual(['a', 'b'])
        await db.clear({})
        expect(await db.keys(undefined).toArray()).toEqual([])
      })
    })

    test('`compact` keeps the records and their versions, and `diskUsage` counts live data as a part of the disk', async () => {
      await putAll(db, Object.entries({ a: 1, b: 2, c: 3 }))
      await db.put('a', 4, { ttl: 600_000 })
      await db.del('b')
      const before = await db.scan().toArray()
      expect(await Promise.all([db.compact(), db.compact({ signal: undefined })])).toEqual([undefined, undefined])
      expect(await db.scan().toArray()).toEqual(before)
      const { diskBytes, liveBytes } = await db.diskUsage()
      expect([diskBytes, liveBytes].filter(Number.isSafeInteger)).toHaveLength(2)
      expect(liveBytes).toBeLessThanOrEqual(diskBytes)
    })

    test('`compact` throws the reason of its signal, and both calls reject unknown options', async () => {
      const reason = new Error('enough')
      await expect(db.compact({ signal: AbortSignal.abort(reason) })).rejects.toBe(reason)
      for (const options of [{ prefix: 'a' }, { signal: 1 }, 'a', null]) {
        await expect(db.compact(options as never)).rejects.toThrow(TypeError)
        await expect(Reflect.apply(db.diskUsage, db, [options])).rejects.toThrow(TypeError)
      }
    })

    test('after `close`, calls are refused and watching ends', async () => {
      const other = await open()
      const seen = kind.unlessRefused('liveWatch', async () => {
        for await (const change of other.watch()) throw change
      })
      if (kind.differs('liveWatch')) await seen
      await other.close()
      await seen
      await other.close()
      const closed = { code: 'CASKADE_CLOSED' }
      await expect(other.get('a')).rejects.toMatchObject(closed)
      await expect(other.put('a', 1)).rejects.toMatchObject(closed)
      await expect(other.keys().toArray()).rejects.toMatchObject(closed)
      await expect(other.diskUsage()).rejects.toMatchObject(closed)
      await expect(other.compact()).rejects.toMatchObject(closed)
    })
  })
}

const put = (key: Key, value: unknown) => ({ type: 'put', key, value }) as const
