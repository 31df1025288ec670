import { cpSync, existsSync, lstatSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { rounds } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import type { Node } from '../../node.js'
import { createTestCluster } from '../../test-cluster/index.js'
import { clientOf } from '../../testing/api-client.js'
import { caskade } from '../../testing/caskade-process.js'
import { fixedNodes, untilHealthy } from '../../testing/fixed-nodes.js'
import { temporaryDirectory, testNode } from '../../testing/test-node.js'

const defaultBucket = 'multi-master'
const founded = { prefix: '', kind: 'multi-master', state: 'active', n: 3, r: 2, w: 2, rule: 'lww' }
const bucketsOf = async (node: Node) => (await clientOf(node).ask('GET', '/api/v1/buckets')).body.buckets

test('a lone node has the default bucket at once, and a node that joins it takes the buckets as they are', async () => {
  const { start, peer, run } = await fixedNodes({ partitions: 4 })
  const first = await start(0, { defaultBucket, replicas: 5 })
  expect((await clientOf(first).put('a', '{"value":1}')).body).toHaveProperty('context')
  const logFile = join(await temporaryDirectory(), 'log')
  const second = await start(1, { join: [peer(0)], defaultBucket: 'strong', logFile, logLevel: 'warn' })
  expect(await bucketsOf(second)).toEqual([{ ...founded, n: 5, r: 3, w: 3 }])
  expect(await run(second, 'EXISTS a')).toBe(':1')
  await expect.poll(() => readFileSync(logFile, 'utf8')).toContain("the cluster's default bucket is multi-master")
})

test('a deleted default bucket does not come back at a restart, nor with a node that joins', async () => {
  const { start, peer, run } = await fixedNodes({ partitions: 4, defaultBucket })
  const first = await start(0)
  expect((await clientOf(first).ask('DELETE', '/api/v1/buckets/')).status).toBe(200)
  expect(await run(first, 'RPUSH list a')).toBe(':1')
  await first.close()
  for (const node of [await start(0), await start(1, { join: [peer(0)] })]) {
    expect(await bucketsOf(node)).toEqual([])
    expect(await run(node, 'LLEN list')).toBe(':1')
  }
})

test('new nodes found a cluster only with the same --default-bucket', async () => {
  const { start, peer, untilProbe } = await fixedNodes({ partitions: 4 })
  const join = [peer(0), peer(1)]
  const stopping = new AbortController()
  const [first, other] = [start(0, { join, defaultBucket }), start(1, { join, signal: stopping.signal })]
  await untilProbe(0, '--default-bucket')
  stopping.abort()
  await expect(other).rejects.toThrow('aborted')
  for (const node of await Promise.all([first, start(1, { join, defaultBucket })])) {
    expect(await bucketsOf(node)).toEqual([founded])
    await untilHealthy(node, [1, 2])
  }
})

test('a founding that was cut off at any point ends with the default bucket', async () => {
  const [dataDir, copies] = [await temporaryDirectory(), await temporaryDirectory()]
  const config = { peerPort: 0, partitions: 4, defaultBucket, requestTimeoutMs: 30_000 } as const
  const starting = testNode({ ...config, dataDir })
  let isStarted = false
  void starting.finally(() => (isStarted = true))
  const images = new Map<string, string>()
  for (; !isStarted; await setImmediate()) {
    try {
      const names = readdirSync(dataDir, { recursive: true, encoding: 'utf8' })
      const files = names.map((name) => `${name} ${lstatSync(join(dataDir, name)).size}`).join()
      if (images.has(files)) continue
      const image = join(copies, `${performance.now()}`)
      cpSync(dataDir, image, { recursive: true, filter: (path) => !/LOCK[^/]*$/.test(path) })
      images.set(files, image)
    } catch (error) {
      // The node has renamed a file meanwhile.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
  await (await starting).node.close()
  const all = [...images.values()]
  expect(all.some((image) => existsSync(join(image, 'cluster', 'node')))).toBe(true)
  const stride = Math.ceil(all.length / rounds(all.length, 8))
  for (const image of all.filter((_, i) => (all.length - 1 - i) % stride === 0)) {
    const { node } = await testNode({ ...config, dataDir: image })
    expect(await bucketsOf(node), image).toEqual([founded])
    expect((await clientOf(node).put('a', '{"value":1}')).body).toHaveProperty('context')
    await node.close()
  }
})

test('a node on which the setting cannot take effect refuses to start, and keeps its keys', async () => {
  const { start, run, peerPort } = await fixedNodes({ partitions: 4 })
  const used = await start(0)
  await run(used, 'SET a 1')
  await expect(start(1, { defaultBucket, peerPort: peerPort(0) })).rejects.toThrow('EADDRINUSE')
  await used.close()
  await expect(start(0, { defaultBucket })).rejects.toThrow('this data directory has keys')
  await expect(start(2, { defaultBucket, store: 'bitcask' })).rejects.toThrow('needs --store lsm')
  await expect(start(3, { defaultBucket, peerPort: undefined })).rejects.toThrow('needs the option peerPort')
  await expect(testNode({ defaultBucket: 'lww' as never })).rejects.toThrow('"strong" or "multi-master", got "lww"')
  await expect(createTestCluster({ defaultBucket: 'lww' as never })).rejects.toThrow(RangeError)
  const again = await start(0)
  expect([again.partitions!.isClustered, await run(again, 'DEL a')]).toEqual([false, ':1'])
  await again.close()
  expect(await bucketsOf(await start(0, { defaultBucket }))).toEqual([founded])
})

test('a node that the setting has made a cluster says why it cannot join another', async () => {
  const { start, peer } = await fixedNodes({ partitions: 4, defaultBucket })
  const [, second] = await Promise.all([start(0), start(1)])
  const { text } = await clientOf(second).ask('POST', '/api/v1/cluster/join', JSON.stringify({ members: [peer(0)] }))
  expect(text).toContain('--default-bucket multi-master has made it a cluster')
})

test('the command line and the HTTP API create, show and delete the default bucket', async () => {
  const { node, url } = await testNode({ peerPort: 0, partitions: 4, requestTimeoutMs: 30_000 })
  const { ask } = clientOf(node)
  const bucket = (...args: string[]) => caskade(['bucket', ...args, '--url', url])
  const defaultRows = async () => (await bucket('list')).out.match(/^\(default\).*/gm)?.map((row) => row.split(/ +/))
  expect((await ask('GET', '/api/v1/buckets/')).body.error.code).toBe('CASKADE_NO_SUCH_BUCKET')
  expect(await defaultRows()).toEqual([['(default)', 'strong', '-', '-', '-', '-', '-']])
  for (const args of [['put'], ['put', 'a:', '--default'], ['del']])
    expect(await bucket(...args)).toMatchObject({
      code: 2,
      err: expect.stringContaining('either a prefix, or --default'),
    })

  const small = await bucket('put', '--default', '--kind', 'multi-master', '--read-quorum', '1', '--write-quorum', '1')
  expect(small.out).toContain((await ask('GET', '/api/v1/buckets/')).body.warning)
  expect(await defaultRows()).toEqual([['(default)', 'multi-master', '3', '1', '1', 'lww', '-']])
  expect(await bucket('del', '')).toMatchObject({ code: 0, out: 'deleted\n' })
  expect((await bucket('put', '', '--kind', 'strong', '--ttl-seconds', '60')).code).toBe(0)
  expect(await defaultRows()).toEqual([['(default)', 'strong', '-', '-', '-', '-', '60', 's']])
  expect((await bucket('del', '--default')).code).toBe(0)
  expect(await bucketsOf(node)).toEqual([])
  const { paths } = (await ask('GET', '/openapi.json')).body
  expect(Object.keys(paths['/api/v1/buckets/']).sort()).toEqual(['delete', 'get', 'put'])
})
