import { SeededRandom } from '@caskade/engine/testing'
import { createTestCluster } from '@caskade/server/testing'
import { open, type ScanOptions } from 'caskade'
import { Redis } from 'ioredis'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { advertised, patient, putBucket, urlOf } from './test-servers.js'

/* Compares ranges with a limit over nested buckets of both kinds with those of an embedded store. */

const cluster = await createTestCluster({ nodes: 3, config: { requestTimeoutMs: 30_000 } })
await advertised(cluster)
for (const [prefix, kind] of Object.entries({
  b: 'multi-master',
  bb: 'strong',
  bbb: 'multi-master',
  d: 'multi-master',
}))
  await putBucket(cluster, prefix, { kind })
const [db, model] = [await open(urlOf(cluster), patient), await open(':memory:')]
afterAll(() => Promise.all([db.close(), model.close()]).then(() => cluster.close()))

const random = new SeededRandom(123)
const word = (lengthMax: number) =>
  Array.from({ length: 1 + random.below(lengthMax) }, () => 'abbcde'[random.below(6)]).join('')
const keys = [...new Set(Array.from({ length: 4000 }, () => word(7)))]
for (const store of [db, model]) await Promise.all(keys.map((key) => store.put(key, key)))

test('a range with a limit has the first records in key order', async () => {
  for (let round = 0; round < 150; round++) {
    const options: ScanOptions = {
      prefix: '',
      limit: [1, 2, 7, 60, 1100][random.below(5)]!,
      reverse: random.below(2) === 0,
    }
    for (const name of ['prefix', 'gt', 'gte', 'lt', 'lte'] as const)
      if (random.below(4) === 0) options[name] = word(name === 'prefix' ? 3 : 5)
    expect(await db.entries(options).toArray(), JSON.stringify(options)).toEqual(await model.entries(options).toArray())
  }
})

test('the nodes send few more records than the limit', async () => {
  const value = 'v'.repeat(1000)
  const many = Array.from({ length: 3000 }, (_, i) => `d:${1000 + i}`)
  await Promise.all(many.map((key) => db.put(key, value)))
  onTestFinished(() => db.clear({ prefix: 'd:' }))
  const sentBytes = async () => {
    let bytes = 0
    for (const { port } of cluster.nodes) {
      const redis = new Redis(port)
      bytes += Number(/total_net_output_bytes:(\d+)/.exec(await redis.info('stats'))![1])
      redis.disconnect()
    }
    return bytes
  }
  for (const reverse of [false, true]) {
    const before = await sentBytes()
    const found = await db.entries({ prefix: 'd:', limit: 5, reverse }).toArray()
    expect(found.map(([key]) => key)).toEqual((reverse ? many.toReversed() : many).slice(0, 5))
    expect((await sentBytes()) - before).toBeLessThan(200 * value.length)
  }
})

test('the records are the same while a node is dead', async () => {
  await cluster.kill(3)
  const options = { gt: 'b', limit: 50 }
  expect(await db.entries(options).toArray()).toEqual(await model.entries(options).toArray())
})
