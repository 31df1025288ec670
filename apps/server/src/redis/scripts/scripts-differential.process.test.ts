import { SeededRandom } from '@caskade/engine/testing'
import { RespClient } from '@caskade/loadgen/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { RandomScripts } from '../../testing/random-scripts.js'
import { hasReference, startReference } from '../../testing/reference-redis.js'
import { createTestCluster } from '../../testing/test-cluster.js'
import { testNode } from '../../testing/test-node.js'

const scriptCount = Number(process.env.CASKADE_TEST_COMMANDS ?? 2500)

async function expectSameReplies(port: number, scripts: Pick<RandomScripts, 'next'>, count: number): Promise<void> {
  const redis = await startReference()
  onTestFinished(() => redis.stop())
  const clients = [await RespClient.connect(redis.port), await RespClient.connect(port)]
  const differences: string[] = []
  let errors = 0
  for (let i = 0; i < count && differences.length < 10; i++) {
    if (i === count >> 1) for (const client of clients) await client.call('HELLO', '3')
    const words = scripts.next()
    const [theirs, ours] = await Promise.all(clients.map((client) => client.call(...words)))
    if (theirs![0] === '-') errors++
    if (theirs !== ours)
      differences.push(`${words.join(' ')}\n  redis: ${JSON.stringify(theirs)}\n  ours:  ${JSON.stringify(ours)}`)
  }
  for (const client of clients) client.close()
  expect(differences.join('\n')).toBe('')
  expect(errors).toBeLessThan(count / 2)
}

describe.skipIf(!hasReference)('random scripts get the same replies as from redis-server 7', () => {
  test('at a node alone', async () => {
    await expectSameReplies((await testNode()).node.resp.port, new RandomScripts(new SeededRandom(1)), scriptCount)
  })

  test('in a cluster, with keys of two partitions', async () => {
    const cluster = await createTestCluster()
    onTestFinished(() => cluster.close())
    await expectSameReplies(cluster.nodes[2]!.resp.port, new RandomScripts(new SeededRandom(2)), scriptCount / 10)
  })
})

const edges = [
  // The length of a Lua list with a hole depends on the allocated size of its table.
  ...[1, 2, 3, 5, 8, 13, 127, 129, 200].flatMap((count) => [
    `local all = {} for hole = 1, ${count} do
       local head = string.char(0xdc, 0, ${count}) .. string.rep('a', hole - 1)
       local tail = string.rep('b', ${count} - hole)
       local early, late = cmsgpack.unpack(head .. '\\192' .. tail), cmsgpack.unpack(head .. 'c' .. tail)
       late[hole] = nil
       all[hole] = {#early, #late, early[hole + 1]}
     end return all`,
    ...[2, 3].map(
      (protocol) => `redis.setresp(${protocol}) redis.call('set', 'a', 1)
         local keys = {} for i = 1, ${count} do keys[i] = i % 4 == 0 and 'none' or 'a' end
         local values = redis.call('mget', unpack(keys)) values[2] = nil return #values`,
    ),
    `local t = {} for i = 1, ${count} do t['key' .. i] = i end return cjson.encode(cmsgpack.unpack(cmsgpack.pack(t)))`,
  ]),
  `local all, packed = {}, cmsgpack.pack({1.5, 0.1, -2^40, 2^63 - 1024, 70000, -200, string.rep('s', 40), {a = {}}})
   for i = 0, #packed do all[i + 1] = cjson.encode({pcall(cmsgpack.unpack, packed:sub(1, i))}) end return all`,
  ...[0xdb, 0xdd, 0xdf].map((code) => `return {pcall(cmsgpack.unpack, string.char(${code}, 127, 255, 255, 255, 1))}`),
  ...[3000, 5000].map((depth) => `return (pcall(cmsgpack.unpack, string.rep('\\145', ${depth}) .. 'a'))`),
  `local numbers = {0, -1 * tonumber('0'), 9, -10, 2^31, 2^53 - 1, 1 - 2^53, 2^53, 1e17, 0.1}
   for i = 11, 80 do numbers[i] = numbers[i - 10] end
   redis.call('rpush', 'numbers', unpack(numbers)) return redis.call('lrange', 'numbers', 0, -1)`,
  `local all = {} for i, text in ipairs({'', '007', '-1', '1 ', '0x10', '1e2', '1:', '/', '999999999999999', '9007199254740993'}) do
     all[i] = string.format('%.17g', tonumber(text) or -7) end return all`,
  // This script makes the interpreter's memory grow while a string that is stored in that memory is being read.
  `local s = string.rep('x', 2^10):rep(2^9) local t = {} for i = 1, 12 do t[i] = s .. i end
   local packed = cmsgpack.pack(t) for i = 1, 12 do t[i] = t[i] .. '.' end collectgarbage()
   return redis.sha1hex(table.concat(cmsgpack.unpack(packed)))`,
]

test.skipIf(!hasReference)(
  'holes in lists, the order of pairs, cut input and large numbers are as in Redis',
  async () => {
    const { node } = await testNode({ scriptTimeoutMs: 100_000 })
    const left = [...edges]
    await expectSameReplies(node.resp.port, { next: () => ['EVAL', left.shift()!, '0'] }, edges.length)
  },
)
