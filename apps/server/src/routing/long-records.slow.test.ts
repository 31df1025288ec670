import { randomBytes } from 'node:crypto'
import { openStore } from '@caskade/engine'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Node } from '../node.js'
import { createTestCluster } from '../test-cluster/index.js'
import { caskade } from '../testing/caskade-process.js'
import { fixedNodes, pollOptions, untilHealthy } from '../testing/fixed-nodes.js'

const MiB = 1 << 20
const recordBytesMax = 12 * MiB - 256
const binary = 'application/octet-stream'
const urlOf = (node: Node, key: string) => `http://127.0.0.1:${node.http.port}/api/v1/kv/${key}`
const put = (node: Node, key: string, body: Buffer) =>
  fetch(urlOf(node, key), { method: 'PUT', headers: { 'content-type': binary }, body })
const get = async (node: Node, key: string) =>
  Buffer.from(await (await fetch(urlOf(node, key), { headers: { accept: binary } })).arrayBuffer())

async function store(directory: string, records: [key: string, value: Buffer][]): Promise<void> {
  const opened = await openStore(directory)
  for (const [key, value] of records) opened.putSync(Buffer.from(key), value)
  await opened.close()
}

test('no node joins one that has a value of 40 MiB, until the key that the refusal names is deleted', async () => {
  const { start, peer, url, dataDir, run } = await fixedNodes()
  const small = Array.from({ length: 50_000 }, (_, i): [string, Buffer] => [`key${i}`, Buffer.from('x')])
  await store(dataDir(0), [...small, ['video', Buffer.alloc(40 * MiB)]])
  const first = await start(0)
  const refusal = /the key "video" has a value of 41943040 bytes.*--value-bytes-max/
  await expect(start(1, { join: [peer(0)] })).rejects.toThrow(refusal)
  const third = await start(2)
  const add = () => caskade(['node', 'add', url(2), '--url', url(0)])
  expect(await add()).toMatchObject({ code: 1, err: expect.stringMatching(refusal) })
  expect([first.partitions!.isClustered, third.partitions!.isClustered]).toEqual([false, false])
  expect((await get(first, 'video')).length).toBe(40 * MiB)
  // Creating a bucket turns the standalone node into a single-node cluster. The oversized value must still prevent
  // other nodes from joining.
  expect((await caskade(['bucket', 'put', 'cart:', '--kind', 'strong', '--url', url(0)])).code).toBe(0)
  await expect(start(1, { join: [peer(0)] })).rejects.toThrow(refusal)
  expect(await run(first, 'DEL video')).toBe(':1')
  await start(1, { join: [peer(0)] })
  expect((await add()).code).toBe(0)
  await untilHealthy(first, [1, 2, 3])
})

test('a long value that is written after the search is found too, and the refused node can join later', async () => {
  const { start, peer, run } = await fixedNodes({ valueBytesMax: 64 * MiB })
  const first = await start(0)
  const { node } = first.partitions!
  const begin = node.beginCluster.bind(node)
  vi.spyOn(node, 'beginCluster').mockImplementationOnce(() => {
    first.store.putSync(Buffer.from('late'), Buffer.alloc(recordBytesMax - 3))
    return begin()
  })
  await expect(start(1, { join: [peer(0)] })).rejects.toThrow('the key "late"')
  await vi.waitFor(() => expect(node.isAlone).toBe(true), pollOptions)
  expect(await run(first, 'DEL late')).toBe(':1')
  await first.close()
  await start(0)
  await untilHealthy(await start(1, { join: [peer(0)] }), [1, 2])
})

/** Starts a two-node cluster whose first node has a 33 MiB record. */
async function clusterWithLongRecord() {
  const { start, peer, run, dataDir } = await fixedNodes({ moveBytesPerSecond: 1024 * MiB })
  const logFile = `${dataDir(0)}.log`
  const first = await start(0, { logFile, logLevel: 'warn' })
  const { node } = first.partitions!
  const begin = node.beginCluster.bind(node)
  // Write the oversized record only after the node has checked that it has no such records. This simulates a cluster
  // that was formed by a release without that check.
  vi.spyOn(node, 'beginCluster').mockImplementationOnce(() => {
    first.store.putSync(Buffer.from('video'), Buffer.alloc(33 * MiB))
    return begin()
  })
  return { first, second: await start(1, { join: [peer(0)] }), run, logFile }
}

test('a cluster that has such a record already copies it', async () => {
  const { second } = await clusterWithLongRecord()
  await expect.poll(() => second.store.getSync(Buffer.from('video'))?.length, pollOptions).toBe(33 * MiB)
})

test('the longest key and the longest record reach all nodes, and each node reads, lists and changes them', async () => {
  const { start, peer, url, dataDir, run } = await fixedNodes({
    valueBytesMax: 64 * MiB,
    moveBytesPerSecond: 1024 * MiB,
  })
  const [key, value] = ['k'.repeat(65_535), randomBytes(recordBytesMax - 1)]
  await store(dataDir(0), [
    [key, Buffer.from('of the long key')],
    ['a', value],
    ['b', value],
  ])
  const nodes = [await start(0), await start(1, { join: [peer(0)] }), await start(2, { join: [peer(0)] })]
  await untilHealthy(nodes[0]!, [1, 2, 3])
  for (const [i, node] of nodes.entries()) {
    expect(await run(node, `GET ${key}`)).toBe('of the long key')
    expect(await run(node, 'EXPIRE a 1000')).toBe(':1')
    expect((await get(node, 'a')).equals(value)).toBe(true)
    const { code, out, err } = await caskade(['scan', '-o', 'ndjson', '--url', url(i)])
    expect([code, out.trim().split('\n').length], err).toEqual([0, 3])
    const refused = await put(node, 'c', Buffer.alloc(13 * MiB))
    expect([refused.status, await refused.text()]).toEqual([413, expect.stringContaining('at most 12 MiB')])
  }
  expect(await run(nodes[0]!, 'DBSIZE')).toBe(':3')
})

test('the longest siblings of three owners that were cut off reach each other', async () => {
  const cluster = await createTestCluster({ nodes: 3, config: { requestTimeoutMs: 30_000 } })
  onTestFinished(() => cluster.close())
  const nodes = cluster.nodes.map(({ server }) => server)
  const args = 'bucket put cart: --kind multi-master --rule siblings --siblings-max 1'.split(' ')
  expect((await caskade([...args, '--url', cluster.url])).code).toBe(0)
  expect((await put(nodes[0]!, 'cart:a', randomBytes(4 * MiB + 1))).status).toBe(413)
  cluster.partition(1)
  cluster.partition(2)
  for (const node of nodes)
    await vi.waitFor(async () => {
      const response = await put(node, 'cart:a?consistency=one', randomBytes(4 * MiB))
      expect(response.ok, await response.text()).toBe(true)
    }, pollOptions)
  cluster.heal()
  for (const consistency of ['all', 'one'])
    for (const node of nodes)
      await vi.waitFor(async () => {
        const response = (await (await fetch(urlOf(node, `cart:a?consistency=${consistency}`))).json()) as {
          siblings?: unknown[]
        }
        expect(response.siblings?.length, JSON.stringify(response).slice(0, 300)).toBe(3)
      }, pollOptions)
})

test('a refusal names the history or the collection that has the long record', async () => {
  const { start, peer, url, dataDir, run } = await fixedNodes()
  const opened = await openStore(dataDir(0))
  await opened.catalog!.history.set({})
  opened.putSync(Buffer.from('video'), Buffer.alloc(13 * MiB))
  opened.deleteSync(Buffer.from('video'))
  await opened.close()
  const first = await start(0)
  const join = () => start(1, { join: [peer(0)] })
  await expect(join()).rejects.toThrow(/the history has a change of .*caskade history off/)
  expect((await fetch(`${url(0)}/api/v1/history`, { method: 'DELETE' })).ok).toBe(true)
  expect(await run(first, `HSET film a 1 ${'f'.repeat(7 * MiB)} ${'v'.repeat(7 * MiB)}`)).toBe(':2')
  await expect(join()).rejects.toThrow('the collection "film"')
  expect(await run(first, 'DEL film')).toBe(':1')
  await untilHealthy(await join(), [1, 2])
})
