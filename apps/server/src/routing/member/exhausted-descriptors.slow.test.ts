import fs from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createTestCluster, type TestClusterNode, type TestClusterOptions } from '../../test-cluster/index.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { redisClient } from '../../testing/redis-client.js'

const pollOptions = { timeout: 60_000, interval: 10 }
/** Large enough that a few writes fill a new log segment. */
const value = 'v'.repeat(200_000)

/** Makes the nodes fail to open their files, as if they had no free descriptor. Returns a function that ends this. */
function exhaustDescriptors(nodes: readonly TestClusterNode[]): () => void {
  const directories = nodes.map(({ server }) => server.config.dataDir)
  const { openSync } = fs
  const spy = vi.spyOn(fs, 'openSync').mockImplementation((path, ...others) => {
    if (!directories.some((directory) => String(path).startsWith(directory))) return openSync(path, ...others)
    throw Object.assign(new Error('EMFILE: too many open files'), { code: 'EMFILE' })
  })
  onTestFinished(() => spy.mockRestore())
  return () => spy.mockRestore()
}

/** Starts a cluster, and writes one record. Its helpers remember which writes were acknowledged, and which refused. */
async function start(options: TestClusterOptions, prefix: 'strong:' | 'multi:') {
  const cluster = await createTestCluster({ ...options, partitions: 1, config: { requestTimeoutMs: 500 } })
  onTestFinished(() => cluster.close())
  const first = cluster.node(1)
  if (prefix === 'multi:')
    await expect.poll(async () => (await bucketClient(first).create(prefix)).status, pollOptions).toBe(200)
  await cluster.ready()
  const statuses = new Map<string, 200 | 404>()
  let count = 0
  const put = async (node: TestClusterNode): Promise<string> => {
    const key = `${prefix}${count++}`
    const { status, body } = await bucketClient(node).set(key, value)
    if (body.error?.code !== 'CASKADE_UNCERTAIN') statuses.set(key, status === 200 ? 200 : 404)
    return status === 200 ? 'written' : `${status} ${body.error.code} ${body.error.message}`
  }
  const putUntil = (node: TestClusterNode, outcome: RegExp) =>
    expect.poll(() => put(node), pollOptions).toMatch(outcome)
  /** Expects that all acknowledged writes can be read, and none of the refused ones. */
  const expectOutcomes = async (node: TestClusterNode): Promise<void> => {
    for (const [key, status] of statuses)
      await expect
        .poll(async () => (await bucketClient(node).ask('GET', `/api/v1/kv/${key}`)).status, pollOptions)
        .toBe(status)
  }
  await putUntil(first, /^written$/)
  return { cluster, put, putUntil, expectOutcomes }
}

test.each([
  ['a standalone node', { nodes: 1 }, 'strong:'],
  ['the only replica of a strong partition', { nodes: 2, replicas: 1 }, 'strong:'],
  ['a multi-master bucket', { nodes: 3 }, 'multi:'],
] as const)('without file descriptors, %s refuses writes, serves reads, and resumes', async (_, options, prefix) => {
  const { cluster, putUntil, expectOutcomes } = await start(options, prefix)
  const restore = exhaustDescriptors(cluster.nodes)
  // Each node answers alike, whether it runs the write itself or forwards it.
  for (const node of cluster.nodes) {
    await putUntil(node, /^503 CASKADE_EXHAUSTED .*(out of file descriptors or threads|too many open files)/)
    const redis = await redisClient(node.server)
    await expect
      .poll(() => redis.last(`SET ${prefix}redis ${value}`), pollOptions)
      .toMatch(/^-MISCONF CASKADE_EXHAUSTED .*out of file descriptors or threads/)
  }
  await expectOutcomes(cluster.node(1))
  restore()
  for (const node of cluster.nodes) await putUntil(node, /^written$/)
  await expectOutcomes(cluster.node(1))
})

test('a strong partition leaves a leader without file descriptors, and resumes after all replicas had none', async () => {
  const { cluster, put, putUntil, expectOutcomes } = await start({ nodes: 3 }, 'strong:')
  const leader = cluster.leaderOf('key')
  const restoreLeader = exhaustDescriptors([leader])
  await expect.poll(() => put(leader).then(() => cluster.leaderOf('key') === leader), pollOptions).toBe(false)
  await putUntil(leader, /^written$/)
  await expectOutcomes(leader)
  restoreLeader()

  const restoreAll = exhaustDescriptors(cluster.nodes)
  await putUntil(leader, /^503 CASKADE_(EXHAUSTED|UNAVAILABLE) /)
  restoreAll()
  for (const node of cluster.nodes) await putUntil(node, /^written$/)
  await cluster.ready()
  await expectOutcomes(leader)
})
