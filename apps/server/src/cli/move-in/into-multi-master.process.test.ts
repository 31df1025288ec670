import { expect, onTestFinished, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { follow } from '../../testing/following-import.js'
import { clientsOf } from '../../testing/nested-buckets.js'
import { contentOf, hasRedis, startSource } from '../../testing/redis-data.js'

const users = Array.from({ length: 600 }, (_, i) => `user:${i}`)

test.skipIf(!hasRedis)('a live Redis ends in a multi-master cluster, with its keys and expiry times', async () => {
  const source = await startSource()
  await source.link.run(
    ...users.map((key, i) => `SET ${key} {"n":${i}}${i % 2 === 0 ? '' : ' EX 36000'}`),
    'RPUSH queue:jobs first',
    'HSET queue:job:1 to ada',
    'SELECT 3',
    'SADD tags a',
    'SELECT 0',
  )
  const config = { requestTimeoutMs: 60_000 }
  const cluster = await createTestCluster({ nodes: 3, partitions: 4, defaultBucket: 'multi-master', config })
  onTestFinished(() => cluster.close())
  const { run, attempt, http, redis, server } = await clientsOf(cluster.node(1).server)
  expect((await attempt(`import --from ${source.url} --follow`)).err).toContain('caskade bucket del --default')
  await run('bucket del --default')

  const importing = follow(source.url, http.url)
  await importing.waitForOutput('following the source')
  await source.link.run('INCR visits', 'DEL user:0', 'RPUSH queue:jobs second', 'PERSIST user:1')
  const toMultiMaster = 'bucket put --default --kind multi-master'
  expect((await attempt(toMultiMaster)).err).toContain('end it first')
  // Until then, the keys have expiry times that a multi-master bucket would cut short.
  expect((await attempt(`${toMultiMaster} --dry-run`)).out).toContain('"user:101" expires after the year 10889')
  expect((await importing.stop()).code).toBe(0)

  const refused = await attempt(`${toMultiMaster} --dry-run`)
  expect([refused.code, (refused.out + refused.err).match(/"queue:[\w:]+"/g)]).toEqual([
    1,
    ['"queue:job:1"', '"queue:jobs"'],
  ])
  await run('bucket put queue: --kind strong')
  const state = { isMoving: true, visits: 1 }
  const client = (async () => {
    while (state.isMoving) {
      const reply = await redis.last('INCR visits')
      // A request that is slow to reach its replicas is refused without effect.
      if (!reply.startsWith('-TRYAGAIN')) expect(reply).toBe(`:${++state.visits}`)
    }
  })()
  await Promise.all([run(`${toMultiMaster} --wait`).finally(() => (state.isMoving = false)), client])

  expect((await http.ask('GET', '/api/v1/buckets/')).body).toMatchObject({ kind: 'multi-master', state: 'active' })
  expect((await http.get('user:2')).body.context).toBeTypeOf('string')
  await source.link.run(`SET visits ${state.visits}`)
  expect(await contentOf(server.resp.port)).toEqual(await contentOf(source.redis.port))
})
