import { execFileSync, spawnSync } from 'node:child_process'
import { rounds } from '@caskade/engine/testing'
import { open } from 'caskade'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

// U+FF5E comes after the emoji in UTF-16, and before it in UTF-8. Keys of an index must escape `{`.
const text = fc.string({ unit: fc.constantFrom('a', 'b', '{', "'", '\u0001', 'ä', '\uff5e', '😀'), maxLength: 3 })
const number = fc.oneof(
  fc.integer({ min: -8, max: 8 }).map((n) => n / 4),
  fc.constantFrom(2 ** 53, -(2 ** 40)),
)
const scalar = fc.oneof(text, number)
const record = fc.record({ n: scalar, tags: fc.uniqueArray(scalar, { maxLength: 4 }) }, { requiredKeys: [] })
const bounds = fc.oneof(
  fc.record({ eq: fc.tuple(scalar) }),
  fc.record({ startsWith: text }),
  fc.record({ gt: scalar, lte: scalar }, { requiredKeys: [] }),
  fc.record({ gte: scalar, lt: scalar }, { requiredKeys: [] }),
)
const query = fc.record({ path: fc.constantFrom('n', 'tags'), bounds, reverse: fc.boolean() })

const literal = (value: unknown) => (typeof value === 'string' ? `'${value.replaceAll("'", "''")}'` : `${value}`)
const signs: Record<string, string> = { eq: '=', gt: '>', gte: '>=', lt: '<', lte: '<=' }
const sources = {
  n: "SELECT key, json_extract(value, '$.n') AS v FROM records",
  tags: "SELECT r.key, e.value AS v FROM records r, json_each(r.value, '$.tags') e",
}

function conditionOf([bound, given]: [string, unknown]): string {
  const value = literal([given].flat()[0])
  return bound === 'startsWith' ? `typeof(v) = 'text' AND instr(v, ${value}) = 1` : `v ${signs[bound]} ${value}`
}

test.skipIf(spawnSync('sqlite3', ['-version']).status !== 0)('queries give the same rows as SQLite', async () => {
  const records = fc.array(record, { minLength: 30, maxLength: 80 })
  const property = fc.property(records, fc.array(query, { minLength: 30 }), async (values, queries) => {
    using directory = new TemporaryDirectory()
    await using db = await open(directory.path)
    // One index gets its entries with the writes, and one afterwards.
    await db.createIndex('n', { prefix: 'r', paths: ['n'] })
    for (const [i, value] of values.entries()) await db.put(`r${i}`, value)
    await db.createIndex('tags', { prefix: 'r', paths: ['tags'] })

    const script = [
      'CREATE TABLE records (key, value);',
      ...values.map((value, i) => `INSERT INTO records VALUES ('r${i}', ${literal(JSON.stringify(value))});`),
      ...queries.map(({ path, bounds, reverse }) => {
        const where = ['v NOT NULL', ...Object.entries(bounds).map(conditionOf)].join(' AND ')
        const groups = `SELECT json_group_array(key) AS keys FROM (${sources[path]}) WHERE ${where} GROUP BY v`
        return `SELECT json_group_array(json(keys)) FROM (${groups} ORDER BY v ${reverse ? 'DESC' : 'ASC'});`
      }),
    ]
    const lines = execFileSync('sqlite3', { input: script.join('\n'), encoding: 'utf8' }).split('\n')
    for (const [i, { path, bounds, reverse }] of queries.entries()) {
      const keys = (await db.query(path, { ...bounds, reverse }).toArray()).map(({ key }) => key)
      // Records with equal values come in any order.
      for (const group of JSON.parse(lines[i]!) as string[][])
        expect(keys.splice(0, group.length).sort()).toEqual(group.sort())
      expect(keys).toEqual([])
    }
  })
  await fc.assert(property, { numRuns: rounds(100, 10) })
})
