import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { newEncryptionKey } from '@caskade/engine'
import { expect, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { redisClient } from '../../testing/redis-client.js'

const pollOptions = { timeout: 90_000, interval: 100 }
const value = 'secret'.repeat(10_000)
const hotWrites = 4000

test('a node that has missed more than the journals keep gets only that, from encrypted backlogs that survive restarts', async () => {
  const encryption = { keys: [newEncryptionKey()] }
  await using cluster = await createTestCluster({
    nodes: 3,
    partitions: 8,
    config: { requestTimeoutMs: 60_000, encryption },
  })
  const client = await redisClient(cluster.node(1).server)
  const set = async (count: number, args: (i: number) => string) => {
    const replies = await client.all(...Array.from({ length: count }, (_, i) => `SET ${args(i)}`))
    expect(replies.filter((reply) => reply.startsWith('-'))).toEqual([])
  }
  const storeOf = (node: number) => cluster.node(node).server.store
  const backlogs = [1, 2].map((node) => join(storeOf(node).directory, 'cluster/backlog'))
  await set(10_000, (i) => `cold:${i} ${i}`)
  await expect.poll(() => storeOf(3).stats().sequence, pollOptions).toBeGreaterThanOrEqual(10_000)
  const before = storeOf(3).stats().sequence
  await bucketClient(cluster.node(1)).create('m:')
  await set(300, (i) => `m:${i} old`)
  await cluster.stop(3)
  await cluster.ready()
  await set(200, (i) => `m:${i} new`)
  await client.all(...Array.from({ length: 100 }, (_, i) => `DEL m:${200 + i}`))
  for (let round = 1; round <= hotWrites / 20; round++) await set(20, (i) => `hot:${i} ${value}${round}`)
  for (const node of [1, 2]) {
    const backlogBytes = async () =>
      Number(
        /^caskade_cluster_backlog_bytes (\d+)/m.exec(
          await (await fetch(`${cluster.node(node).url}/metrics`)).text(),
        )![1],
      )
    await expect.poll(backlogBytes, pollOptions).toBeGreaterThan(32 << 20)
    await cluster.stop(node)
    const directory = backlogs[node - 1]!
    expect(
      readdirSync(directory).filter((name) => readFileSync(join(directory, name)).includes('secretsecret')),
    ).toEqual([])
    await cluster.restart(node)
  }

  await cluster.restart(3)
  await expect.poll(async () => (await fetch(`${cluster.node(3).url}/readyz`)).status, pollOptions).toBe(200)
  for (let i = 0; i < 20; i++)
    expect(
      Buffer.from(storeOf(3).getEntry(Buffer.from(`hot:${i}`))!.value)
        .toString()
        .slice(-9),
    ).toBe('secret200')
  // Hinted handoff delivers the multi-master writes, so the hints must have survived the restarts too.
  const bucketValues = async () => {
    const body = JSON.stringify({ keys: Array.from({ length: 300 }, (_, i) => `m:${i}`) })
    const response = await bucketClient(cluster.node(3)).ask('POST', '/api/v1/kv/batch?consistency=eventual', body)
    return response.body.items.flatMap((item: { value?: string }) => item.value ?? [])
  }
  await expect.poll(bucketValues, pollOptions).toEqual(Array(200).fill('new'))
  // Check that the returning node got no snapshot. A snapshot would rewrite the unchanged keys too, and so raise the
  // store's sequence number far beyond the number of missed writes. The margin of 11,000 allows for one replay of the
  // log entries since the last checkpoint.
  expect(storeOf(3).stats().sequence - before).toBeLessThan(hotWrites + 11_000)
  await expect.poll(() => backlogs.filter((path) => existsSync(path)), pollOptions).toEqual([])
})
