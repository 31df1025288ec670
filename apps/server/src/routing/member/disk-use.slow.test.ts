import { randomBytes } from 'node:crypto'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createTestCluster, type TestCluster } from '../../test-cluster/index.js'
import { caskade } from '../../testing/caskade-process.js'
import { redisClient } from '../../testing/redis-client.js'

const MiB = 2 ** 20
const patience = { timeout: 60_000, interval: 100 }
/** Without a backlog, only the journals can save a restarted node from snapshots. */
const config = { requestTimeoutMs: 60_000, backlogBytesMax: 0 }

function diskMiB(directory: string): number {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' })
  const blocks = names.map((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0)
  return (512 * blocks.reduce((sum, each) => sum + each, 0)) / MiB
}

const largestMiB = ({ nodes }: TestCluster, folder = ''): number =>
  Math.max(...nodes.map(({ server }) => diskMiB(join(server.config.dataDir, folder))))

/** Overwrites the same MiB of records `times` times. */
async function overwrite(cluster: TestCluster, times: number, prefix = 'key'): Promise<void> {
  const client = await redisClient(cluster.node(1).server)
  const commands = Array.from({ length: 16 }, (_, i) => `SET ${prefix}${i} ${randomBytes(48 << 10).toString('base64')}`)
  for (let i = 0; i < times; i++) expect(new Set(await client.all(...commands))).toEqual(new Set(['+OK']))
}

test('an idle standalone node frees its garbage', async () => {
  await using cluster = await createTestCluster({ config })
  await overwrite(cluster, 60)
  await expect.poll(() => largestMiB(cluster), patience).toBeLessThan(34)
})

test('idle members free the garbage of a multi-master bucket', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4, config })
  expect((await caskade(['bucket', 'put', 'cart:', '--kind', 'multi-master', '--url', cluster.url])).code).toBe(0)
  await overwrite(cluster, 60, 'cart:')
  await expect.poll(() => largestMiB(cluster), patience).toBeLessThan(40)
})

test('idle members trim their journals, but keep what a stopped peer has missed', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4, config })
  const journalMiB = () => largestMiB(cluster, 'cluster/journal')
  await overwrite(cluster, 60)
  await expect.poll(journalMiB, patience).toBeLessThan(8)
  await expect.poll(() => largestMiB(cluster), patience).toBeLessThan(42)

  await cluster.kill(3)
  await cluster.ready()
  await overwrite(cluster, 20)
  // Wait until the journals have replaced their large segments, after which they could be trimmed.
  const files = (node: number) => readdirSync(join(cluster.node(node).server.config.dataDir, 'cluster/journal'))
  const newestBytes = (node: number) => {
    const newest = files(node).filter((name) => name.endsWith('.log'))
    return statSync(join(cluster.node(node).server.config.dataDir, 'cluster/journal', newest.sort().at(-1)!)).size
  }
  await expect.poll(() => Math.max(newestBytes(1), newestBytes(2)), patience).toBeLessThanOrEqual(4 * MiB)
  await cluster.restart(3)
  await cluster.ready()
  await expect.poll(journalMiB, patience).toBeLessThan(8)
  const moves = await (await fetch(`${cluster.url}/api/v1/cluster/moves`)).json()
  expect(moves).toMatchObject({ sentBytes: 0 })
})
