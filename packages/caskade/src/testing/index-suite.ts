import { ExactNumber } from '@caskade/engine'
import { stringifyJson } from '@caskade/engine/internal'
import { SeededRandom } from '@caskade/engine/testing'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import type { Database, QueryOptions } from '../database.js'
import { type SuiteKind, withoutDifferences } from './suite-kind.js'

const withCode = (code: string) => ({ code: `CASKADE_${code}` })

/** The conformance suite for the secondary indexes of every `Database`, embedded or remote. */
export function indexSuite(name: string, open: () => Promise<Database>, kind: SuiteKind = withoutDifferences): void {
  describe(`index suite: ${name}`, () => {
    let db: Database
    const keys = async (options?: QueryOptions, index = 'i') =>
      (await db.query(index, options).toArray()).map(({ key }) => key)
    const putAll = (records: Record<string, unknown>) =>
      Promise.all(Object.entries(records).map(([key, value]) => db.put(key, value)))
    const dropAll = async () => {
      for (const index of await db.indexes()) await db.dropIndex(index.name)
      await db.clear()
    }
    beforeAll(async () => {
      db = await open()
    })
    beforeEach(dropAll)
    afterAll(async () => {
      await dropAll()
      await db.close()
    })

    test('finds records from before and after its creation, by equality, range and prefix', async () => {
      const order = (id: string, at: number) => ({ customer: { id }, at })
      await putAll({ 'o:1': order('ann', 3), 'o:2': order('bob', 1), other: order('ann', 2) })
      await db.createIndex('i', { prefix: 'o:', paths: ['customer.id', 'at'] })
      await putAll({ 'o:3': order('ann', -1.5), 'o:4': order('anna', 2) })
      const version = await db.put('o:5', order('ann', 20), { ttl: 600_000 })
      expect(await keys()).toEqual(['o:3', 'o:1', 'o:5', 'o:4', 'o:2'])
      expect(await keys({ eq: ['ann'], reverse: true })).toEqual(['o:5', 'o:1', 'o:3'])
      expect(await keys({ eq: ['ann'], gt: -1.5, lte: 20, limit: 1 })).toEqual(['o:1'])
      expect(await keys({ startsWith: 'ann', gt: 'ann' })).toEqual(['o:4'])
      expect(await keys({ gte: 'c', lt: 'a' })).toEqual([])
      expect(await db.query('i', { eq: ['ann', 20] }).toArray()).toEqual([
        { key: 'o:5', value: order('ann', 20), version, expiresAt: (await db.getEntry('o:5'))!.expiresAt },
      ])
      const [raw] = await db.query('i', { eq: ['bob'], encoding: 'bytes' }).toArray()
      expect(Buffer.from(raw!.value).toString()).toBe('{"customer":{"id":"bob"},"at":1}')
    })

    test('follows every kind of write', async () => {
      await db.createIndex('i', { paths: ['n'] })
      await putAll({ a: { n: 1 }, b: { n: 2 }, c: { n: 3 }, d: { n: 4 }, e: { n: 5 }, 'x:1': { n: 6 } })
      await db.put('a', { n: 9 })
      await db.del('b')
      await db.update<{ n: number }>('c', (old) => ({ n: old!.n - 10 }))
      const batch = [
        { type: 'put', key: 'f', value: { n: 7 } },
        { type: 'put', key: 'f', value: { n: 8 } },
        { type: 'put', key: 'd', value: 'no longer JSON' },
      ] as const
      if (kind.differs('transactions')) {
        for (const { key, value } of [...batch, { key: 'g', value: { n: 5 } }]) await db.put(key, value)
        await db.del('e')
      } else {
        await db.batch(batch)
        await db.transaction(async (tx) => {
          tx.put('g', await tx.get('e'))
          tx.del('e')
        })
      }
      await db.clear({ prefix: 'x:' })
      expect(await keys()).toEqual(['c', 'g', 'f', 'a'])
      await db.expire('g', 1)
      await expect.poll(() => db.has('g')).toBe(false)
      await db.put('g', { n: 100 })
      await db.put('h', { n: 0 }, { ttl: 600_000 })
      await db.expire('h', null)
      expect(await keys()).toEqual(['c', 'h', 'f', 'a', 'g'])
      await db.clear()
      expect(await keys()).toEqual([])
    })

    test('orders the types, and leaves out what has no value at a path', async () => {
      await db.createIndex('i', { paths: ['v'] })
      const ordered = [null, false, true, -1e300, 0, 2, 10, '', '10', 'z', '{', 'é']
      await putAll(Object.fromEntries(ordered.map((v, i) => [`k${i}`, { v }])))
      await putAll({
        text: '{"v":1',
        bytes: Buffer.from('{"v":"\xff"}', 'latin1'),
        object: { v: {} },
        lacks: { w: 1 },
        list: [1],
        empty: { v: [] },
      })
      expect(await keys()).toEqual(ordered.map((_, i) => `k${i}`))
      expect(await keys({ eq: [null] })).toEqual(['k0'])
      expect(await db.get('text')).toBe('{"v":1')
    })

    test('goes by the bytes of a record, and returns it with its type', async () => {
      await db.createIndex('i', { paths: ['v'] })
      const values = [
        { v: 0 },
        '{"v":1}',
        Buffer.from(' {"v":2}'),
        '\ufeff{"v":3}',
        '{"w":NaN,"v":[-Infinity,4,Infinity]}',
      ]
      await putAll({ ...values, 5: '{"v":NaN}' })
      expect((await db.query('i').toArray()).map(({ value }) => value)).toEqual(values)
      expect(await db.query('i').explain()).toContain('v is NaN or Infinity (1 of 6 sampled records)')
    })

    test('finds a field with a dot in its name', async () => {
      await db.createIndex('i', { paths: ['a.b.c', 'No.'] })
      const shapes = [{ a: { b: { c: 0 } } }, { 'a.b.c': 1 }, { 'a.b': { c: 2 } }, { a: { 'b.c': 3 } }]
      const both = [
        { 'a.b.c': 4, a: { b: { c: -1 } } },
        { 'a.b': { d: 0 }, a: { b: { c: 5 } } },
      ]
      await putAll({ ...[...shapes, ...both].map((each) => ({ ...each, 'No.': 1 })) })
      expect(await keys()).toEqual(['0', '1', '2', '3', '4', '5'])
    })

    test('compares and orders all digits of a number', async () => {
      await db.createIndex('i', { paths: ['v', 'n'] })
      const id = 1541815603606036481n
      const exact = (text: string) => new ExactNumber(text)
      const huge = 10n ** 400n
      const ordered = [
        -huge,
        -id - 1n,
        -id,
        exact('-1e-400'),
        0,
        exact('1e-400'),
        exact('0.099999999999999999999'),
        0.1,
      ]
      ordered.push(
        exact('0.100000000000000000001'),
        id,
        id + 1n,
        1541815603606036500,
        id + 20n,
        huge + 10n ** 99n + 1n,
        huge + 10n ** 99n + 2n,
      )
      const all = ordered.map((_, i) => `k${i}`)
      await putAll(Object.fromEntries(ordered.map((v, i) => [`k${i}`, { v, n: -i }])))
      expect((await db.query('i').toArray()).map(({ value }) => stringifyJson(value))).toEqual(
        ordered.map((v, i) => stringifyJson({ v, n: 0 - i })),
      )
      for (const [i, v] of ordered.entries()) {
        expect(await keys({ eq: [v] })).toEqual([all[i]])
        expect([await keys({ lt: v }), await keys({ gte: v })]).toEqual([all.slice(0, i), all.slice(i)])
        expect([await keys({ lte: v }), await keys({ gt: v })]).toEqual([all.slice(0, i + 1), all.slice(i + 1)])
      }
      expect(await keys({ eq: [0n, exact('-4.0')] })).toEqual(['k4'])
      expect(await db.query('i', { eq: [String(id)] }).explain()).toContain(`ask for the number ${id}, without quotes`)
    })

    test('has an entry for each different element of an array, and reads and counts what exceeds a limit', async () => {
      await db.createIndex('i', { paths: ['tags', 'n'] })
      const many = Array.from({ length: 1001 }, (_, i) => i)
      await putAll({
        a: { tags: ['x', 'y', 'x', ['z'], {}], n: 1 },
        b: { tags: 'y', n: 0 },
        two: { tags: ['x'], n: [0] },
        many: { tags: many, n: 1 },
        grid: { tags: many.slice(960), n: many.slice(0, 40) },
      })
      const long = 'k'.repeat(4097)
      await db.put(long, { tags: 'x', n: 2 })
      expect(await keys({ eq: ['x'] })).toEqual(['two', 'a', long])
      expect(await keys({ gte: 'x' })).toEqual(['two', 'a', long, 'b', 'a'])
      expect(await keys({ gte: 958, lt: 960 })).toEqual(['many', 'many'])
      expect(await keys({ eq: [1000], lt: 3 })).toEqual(['grid', expect.any(String), expect.any(String), 'grid'])
      expect(await keys({ lt: '' })).toHaveLength(1001 + 41 * 40)
      expect((await db.indexes())[0]!.skipped).toEqual({ longArrays: 1, twoArrays: 1, longKeys: 1 })
      await db.put('a', { tags: ['y', 'w'], n: 1 })
      await Promise.all(['two', 'many', 'grid', long].map((key) => db.del(key)))
      expect(await keys()).toEqual(['a', 'b', 'a'])
      expect(await db.indexes()).toEqual([
        {
          name: 'i',
          prefix: '',
          paths: ['tags', 'n'],
          isReady: true,
          skipped: { longArrays: 0, twoArrays: 0, longKeys: 0 },
        },
      ])
    })

    test('gives each record as a get does, whatever the sizes and characters of keys and values', async () => {
      await db.createIndex('i', { paths: ['n'] })
      const random = new SeededRandom(1)
      const all = Array.from(
        { length: 200 },
        (_, i) => i + random.pick(['', '', '"', 'é😀\u2028\u2029', 'k'.repeat(random.below(600))]),
      )
      const recordOf = (n: number) => ({ n, text: '],ü"'.repeat(random.pick([0, 1, 9, 2000, 6000])) })
      await putAll(Object.fromEntries(all.map((key, n) => [key, recordOf(n)])))
      expect(await db.query('i').toArray()).toEqual(await Promise.all(all.map((key) => db.getEntry(key))))
    })

    test('explains a query for a value of the wrong type', async () => {
      await db.createIndex('i', { paths: ['zip', 'n'] })
      const explain = (options?: QueryOptions) => db.query('i', options).explain()
      expect(await explain()).toMatch(/no entries: check that there are records under the prefix ""/)
      await putAll({ a: { zip: '20095', n: 1 }, b: { zip: '80331', n: 2 } })
      expect(await explain({ eq: [20095] })).toMatch(/ask for the string "20095", with quotes/)
      expect(await explain({ eq: ['20095', '1'] })).toMatch(/at n: ask for the number 1, without quotes/)
      for (const options of [{ gte: 50000 }, { eq: [50000] }, { gte: 50000, lt: '' }])
        expect(await explain(options)).toMatch(/values at zip are strings, but the query has the number 50000/)
      for (const options of [{}, { eq: ['20095'], gt: 5 }, { eq: ['1'] }, { gt: null }, { startsWith: '9' }])
        expect(await explain(options)).toBeUndefined()
    })

    test.each([
      [{ items: [{ sku: 'tea' }] }, 'items.sku passes through an array'],
      [{ items: { SKU: 'tea' } }, 'items.sku is missing'],
      [{ items: { sku: {} } }, 'items.sku is an object'],
      [{ items: { sku: [{}] } }, 'items.sku is an array without'],
      ['{"items":{"sku":"tea"}', 'not a JSON object'],
      [[1], 'not a JSON object'],
    ])('says why it has no entry for %j, until it has one', async (value, reason) => {
      await db.put('a', value)
      await db.createIndex('i', { paths: ['items.sku'] })
      expect(await db.indexes()).toMatchObject([{ skipped: { unmatched: 1 }, hint: expect.stringContaining(reason) }])
      expect(await db.query('i', { eq: ['tea'] }).explain()).toContain(reason)
      await db.put('b', { items: { sku: 'tea' } })
      expect((await db.indexes())[0]).not.toHaveProperty('hint')
      expect(await db.query('i', { eq: ['tea'] }).explain()).toMatch(new RegExp(`${reason}.* \\(1 of 2 sampled`))
    })

    test('compares all of a long string', async () => {
      await db.createIndex('i', { paths: ['s'] })
      const long = 'é'.repeat(128)
      await putAll({ same: { s: long }, a: { s: `${long}a` }, b: { s: `${long}b` } })
      expect(await keys({ eq: [long] })).toEqual(['same'])
      expect(await keys({ startsWith: `${long}b` })).toEqual(['b'])
      expect(await keys({ gt: long, lt: `${long}b` })).toEqual(['a'])
    })

    test.each([300, 3000])(
      'orders strings that share %i bytes, also in pages whose records are then deleted',
      async (length) => {
        await db.createIndex('i', { paths: ['s'] })
        const all = Array.from({ length: 12 }, (_, i) => `k${10 + i}`)
        for (const [reverse, deletes] of [
          [false, false],
          [true, false],
          [false, true],
          [true, true],
        ]) {
          await putAll(Object.fromEntries(all.map((key) => [key, { s: 'z'.repeat(length) + key }])))
          const found: string[] = []
          let cursor: string | undefined
          do {
            const page = await db.query('i', { reverse, limit: 5, cursor }).page()
            found.push(...page.entries.map(({ key }) => key))
            if (deletes) await Promise.all(page.entries.map(({ key }) => db.del(key)))
            cursor = page.cursor
          } while (cursor !== undefined)
          expect(found).toEqual(reverse ? all.toReversed() : all)
        }
      },
    )

    test('gives pages that follow each other, in both directions', async () => {
      const all = Array.from({ length: 1200 }, (_, i) => `k${i}`)
      await putAll(Object.fromEntries(all.map((key, i) => [key, { n: i }])))
      await db.createIndex('i', { paths: ['n'] })
      for (const reverse of [false, true]) {
        const found: string[] = []
        let cursor: string | undefined
        do {
          const page = await db.query('i', { gte: 0, reverse, limit: 500, cursor }).page()
          found.push(...page.entries.map(({ key }) => key))
          cursor = page.cursor
        } while (cursor !== undefined)
        expect(found).toEqual(reverse ? all.toReversed() : all)
      }
      let count = 0
      for await (const _ of db.query('i', { limit: 1100 })) count++
      expect(count).toBe(1100)
      expect(await db.keys().toArray()).toHaveLength(1200)
      const { cursor } = await db.query('i', { gte: 0, limit: 1 }).page()
      for (const other of [
        { gte: 1, cursor },
        { gte: 0, reverse: true, cursor },
        { gte: 0, cursor: 'x' },
      ])
        await expect(keys(other)).rejects.toMatchObject(withCode('BAD_CURSOR'))
    })

    test('the same definition again does nothing, and an index that was dropped leaves nothing behind', async () => {
      await db.put('a', { m: 1, n: 2 })
      await db.createIndex('i', { paths: ['n'] })
      await db.createIndex('i', { prefix: '', paths: ['n'] })
      await expect(db.createIndex('i', { paths: ['m'] })).rejects.toMatchObject(withCode('INDEX_EXISTS'))
      expect([await db.dropIndex('i'), await db.dropIndex('i')]).toEqual([true, false])
      await expect(keys()).rejects.toMatchObject(withCode('UNKNOWN_INDEX'))
      await db.createIndex('i', { paths: ['m'] })
      expect([await keys({ eq: [1] }), await keys({ eq: [2] })]).toEqual([['a'], []])
    })

    test('says what is wrong with a definition or a query', async () => {
      const refused: [options: unknown, message: RegExp][] = [
        [{ paths: ['tags[0]'] }, /is not a valid path/],
        [{ paths: ['$.a'] }, /is not a valid path/],
        [{ paths: ['a..b'] }, /is not a valid path/],
        [{ paths: ['a', 'a.b'] }, /must not overlap/],
        [{ paths: [] }, /1 to 4 paths/],
        [{ paths: 'a' }, /must be an array/],
        [{ paths: ['a'], unique: true }, /no option "unique"/],
        [undefined, /must be an object/],
      ]
      for (const [options, message] of refused)
        await expect(db.createIndex('i', options as never)).rejects.toThrow(message)
      await expect(db.createIndex('a b', { paths: ['a'] })).rejects.toThrow(/index name/)
      expect(await db.indexes()).toEqual([])
      await db.createIndex('i', { paths: ['a'] })
      await expect(keys({ eq: [1], gt: 1 })).rejects.toThrow(/conditions for 2 fields/)
      for (const options of [{ eq: 1 }, { eq: [undefined] }, { gte: new Date() }, { lt: Number.NaN }, { prefix: 'a' }])
        expect(() => db.query('i', options as never)).toThrow(TypeError)
    })
  })
}
