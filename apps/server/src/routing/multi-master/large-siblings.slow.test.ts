import { connect } from '@caskade/client'
import type { KeyResult } from '@caskade/cluster/internal'
import { rounds } from '@caskade/engine/testing'
import { expect, onTestFinished, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { redisClient } from '../../testing/redis-client.js'

const key = Buffer.from('s:k')
/** As a merge leaves them: 4 MiB from each of up to 15 replicas. The first byte is the tag. */
const values = Array.from({ length: rounds(15, 7) }, (_, i) => ({
  value: Buffer.alloc(4 << 20, 97 + i).fill(0, 0, 1),
  expiresAt: 0,
}))

test('the largest record replicates, is read, and is added to and replaced', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 2, config: { requestTimeoutMs: 120_000 } })
  const http = bucketClient(cluster.node(1))
  await http.create('s:', { rule: 'siblings', siblingsMax: 255 })
  await cluster.ready()
  const { multiMaster, localMember } = cluster.node(1).server.clusterParts!
  const bucket = localMember.buckets!.multiMasterOf(key)!
  const submit = (write: Parameters<typeof multiMaster.submitWrite>[2]) =>
    new Promise<KeyResult>((done) => multiMaster.submitWrite(bucket, key, write, multiMaster.deadlineMs, done))
  const restoredRecord = { values, replaces: true }
  expect((await submit({ value: Buffer.alloc(1), restoredRecord, level: 'all' })).status).toBe('ok')
  expect((await submit({ value: Buffer.from('\0added') })).status).toBe('ok')

  const { server } = cluster.node(2)
  const client = await connect(`caskade://127.0.0.1:${server.resp.port}`)
  onTestFinished(() => client.close())
  const { siblings } = (await client.get(key, { timeoutMs: 120_000 }))!
  expect(siblings!.map(({ value }) => [value[0], value.length])).toEqual([
    [97, 5],
    ...values.map(({ value }) => [value[1], value.length - 1]),
  ])
  const { all } = await redisClient(server)
  expect(await all('EXISTS s:k s:none', 'SET s:k merged', 'GET s:k')).toEqual([':1', '+OK', 'merged'])
}, 400_000)
