import { join } from 'node:path'
import { RespClient } from '@caskade/loadgen/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Node } from './node.js'
import { createTestCluster } from './test-cluster/index.js'
import { clientOf } from './testing/api-client.js'
import { bucketClient } from './testing/bucket-client.js'
import { caskade } from './testing/caskade-process.js'
import { temporaryDirectory, testNode } from './testing/test-node.js'

const hourMs = 3_600_000

async function redis({ resp }: Node, ...args: string[]): Promise<string> {
  const client = await RespClient.connect(resp.port)
  return client.call(...args).finally(() => client.close())
}

describe('when the clocks are set back, keys stay expired, and new ones live their whole time', () => {
  test.each([
    { nodes: 1, store: 'lsm', prefix: '' },
    { nodes: 1, store: 'bitcask', prefix: '' },
    { nodes: 3, store: 'lsm', prefix: '' },
    { nodes: 3, store: 'lsm', prefix: 'multi:' },
  ] as const)('$nodes nodes, $store $prefix', async ({ nodes, store, prefix }) => {
    let offsetMs = 0
    const config = { store, requestTimeoutMs: 60_000, clock: () => Date.now() + offsetMs }
    const cluster = await createTestCluster({ nodes, partitions: 4, config })
    onTestFinished(() => cluster.close())
    if (prefix !== '') expect((await bucketClient(cluster.node(1)).create(prefix)).status).toBeLessThan(300)
    const call = (...args: string[]) => redis(cluster.node(1).server, ...args)
    await call('SET', `${prefix}token`, 'abc', 'EX', '600')
    offsetMs = hourMs
    expect(await call('GET', `${prefix}token`)).toBe('$-1\r\n')
    offsetMs = -hourMs

    const check = async (name: string) => {
      expect(await call('GET', `${prefix}token`)).toBe('$-1\r\n')
      expect(await call('KEYS', '*token')).toBe('*0\r\n')
      expect(await call('SET', `${prefix}${name}`, '1', 'EX', '300')).toBe('+OK\r\n')
      const put = await clientOf(cluster.node(1).server).put(`${prefix}${name}-http`, '{"value":1,"ttlSeconds":300}')
      expect(put.status).toBeLessThan(300)
      for (const key of [name, `${name}-http`])
        expect(await call('TTL', `${prefix}${key}`)).toMatch(/^:(300|29\d)\r\n$/)
    }
    await check('running')
    for (const node of cluster.nodes) await cluster.kill(node)
    await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
    await check('killed')
    if (nodes > 1 || store !== 'lsm') return
    await cluster.add()
    await check('joined')
  })
})

test('no ETag comes twice after restores, and they rise when the node becomes a cluster', async () => {
  const directory = await temporaryDirectory()
  const versions: number[] = []
  const write = async (node: Node) => {
    const { put } = clientOf(node)
    const { body } = await put('page', '{"value":1}')
    for (const version of versions)
      expect((await put('page', '{"value":2}', { 'if-match': `"${version}"` })).status).toBe(412)
    versions.push(body.version)
  }
  const start = async (name: string) =>
    (await testNode({ dataDir: join(directory, name), peerPort: 0, partitions: 4, requestTimeoutMs: 60_000 })).node
  let node = await start('data')
  await write(node)
  await node.store.checkpoint(join(directory, 'backup'))
  await write(node)
  for (const name of ['first', 'second']) {
    await node.close()
    expect((await caskade(['restore', join(directory, 'backup'), '--data-dir', join(directory, name)])).code).toBe(0)
    node = await start(name)
    await write(node)
  }
  expect(await redis(node, 'INFO', 'persistence')).toContain('rdb_changes_since_last_save:1\r')
  expect((await clientOf(node).ask('GET', '/metrics')).text).toContain('caskade_store_writes_total 2\n')

  await node.partitions!.node.beginCluster()
  await write(node)
  expect(versions.at(-1)).toBe(Math.max(...versions))
  await node.store.checkpoint(join(directory, 'of-a-member'))
  await write(node)
  await node.close()
  await write(await start('of-a-member'))
})
