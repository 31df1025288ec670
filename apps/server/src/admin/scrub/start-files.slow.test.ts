import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { caskade } from '../../testing/caskade-process.js'
import { redisClient } from '../../testing/redis-client.js'
import { temporaryDirectory, testNode } from '../../testing/test-node.js'

/** Corrupts the first file whose name matches, and expects a scrub to report and repair it. */
async function expectHealing(url: string, directory: string, name: RegExp): Promise<void> {
  const path = join(directory, readdirSync(directory).find((each) => name.test(each))!)
  const file = openSync(path, 'r+')
  writeSync(file, Buffer.of(readFileSync(path)[13]! ^ 4), 0, 1, 13)
  closeSync(file)
  const { code, out } = await caskade(['check', '--cluster', '--url', url])
  expect(out).toContain(path)
  expect([code, out]).toEqual([4, expect.stringContaining('The damage has been repaired.')])
}

test.each(['lsm', 'bitcask'] as const)('a scrub heals the manifest of a node alone: %s', async (store) => {
  const { node, url } = await testNode({ store })
  await (await redisClient(node)).last('SET a 1')
  for (const name of [/^MANIFEST/, /^CURRENT$/]) await expectHealing(url, node.store.directory, name)
  await node.close()
  const again = await testNode({ store, dataDir: node.store.directory })
  expect(await (await redisClient(again.node)).last('GET a')).toBe('1')
})

test('a scrub heals each file that the start of a member needs', async () => {
  const logFile = join(await temporaryDirectory(), 'log')
  await using cluster = await createTestCluster({
    nodes: 3,
    partitions: 4,
    config: (node) => ({ requestTimeoutMs: 60_000, ...(node === 2 && { logLevel: 'info', logFile }) }),
  })
  const { url, server } = cluster.node(2)
  const { directory } = server.store
  await (await redisClient(server)).last('SET a 1')
  const folders = ['', 'cluster/node', 'cluster/journal'].map((folder) => join(directory, folder))
  for (const folder of folders) await expectHealing(url, folder, /^MANIFEST/)
  await expectHealing(url, join(directory, 'cluster'), /^MEMBER$/)
  expect(readFileSync(logFile, 'utf8')).not.toMatch(/-damaged"/)
  for (const folder of folders) await expectHealing(url, folder, /\.log$/)
  await cluster.stop(2)
  const logged = readFileSync(logFile, 'utf8').length
  await cluster.restart(2)
  expect(readFileSync(logFile, 'utf8').slice(logged)).not.toMatch(/-damaged"/)
  expect(await (await redisClient(cluster.node(2).server)).last('GET a')).toBe('1')
})
