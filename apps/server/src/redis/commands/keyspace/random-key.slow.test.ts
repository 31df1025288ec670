import { SeededRandom } from '@caskade/engine/testing'
import { encodeCommand, stringsIn } from '@caskade/loadgen/testing'
import { expect, test } from 'vitest'
import { startRespServer } from '../../../testing/resp-server-start.js'

const numbered = (length: number) => Array.from({ length }, (_, i) => `key:${i}`)

/** Runs RANDOMKEY 1,000 times in database 0, and returns how often each key was drawn. */
async function drawn(keys: string[], keysOfDatabase1: string[] = []) {
  const random = new SeededRandom(1)
  const { connect } = await startRespServer({ random: () => random.next() })
  const client = await connect()
  const set = (key: string) => ['SET', key, '']
  const writes = [['SELECT', '1'], ...keysOfDatabase1.map(set), ['SELECT', '0'], ...keys.map(set)]
  client.send(Buffer.concat([...writes, ...Array(1000).fill(['RANDOMKEY'])].map(encodeCommand)))
  await client.replies(writes.length)
  const counts = new Map<string | null, number>()
  for (const key of (await client.replies(1000)).flatMap(stringsIn)) counts.set(key, (counts.get(key) ?? 0) + 1)
  expect(keys).toEqual(expect.arrayContaining([...counts.keys()]))
  return [...counts.values()]
}

test.each([
  { what: '400 numbered keys', keys: numbered(400), distinctMin: 350 },
  { what: '3,000 numbered keys', keys: numbered(3000), distinctMin: 650 },
  { what: '400 keys and one with another prefix', keys: ['config', ...numbered(400)], distinctMin: 350 },
  { what: '400 keys and their common prefix', keys: ['key:', ...numbered(400)], distinctMin: 350 },
])('RANDOMKEY has no favourite among $what', async ({ keys, distinctMin }) => {
  const counts = await drawn(keys)
  expect(Math.max(...counts)).toBeLessThan(15)
  expect(counts.length).toBeGreaterThan(distinctMin)
})

test('RANDOMKEY draws a few keys evenly beside a large database', async () => {
  const counts = await drawn([...'abcde'], numbered(1000))
  expect(counts).toHaveLength(5)
  expect(Math.min(...counts)).toBeGreaterThan(150)
})
