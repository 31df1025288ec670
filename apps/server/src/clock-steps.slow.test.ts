import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { RespClient } from '@caskade/loadgen/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Node } from './node.js'
import { createTestCluster } from './test-cluster/index.js'
import { clientOf } from './testing/api-client.js'
import { bucketClient } from './testing/bucket-client.js'
import { temporaryDirectory, testNode } from './testing/test-node.js'

const hourMs = 3_600_000
const yearMs = 365 * 24 * hourMs
const poll = { timeout: 30_000 }

async function redis({ resp }: Node, ...args: (string | number)[]): Promise<string> {
  const client = await RespClient.connect(resp.port)
  return client.call(...args.map(String)).finally(() => client.close())
}

const integer = async (node: Node, ...args: (string | number)[]) => Number((await redis(node, ...args)).slice(1))
const isNow = (ms: number): boolean => Math.abs(ms - Date.now()) < 60_000

describe.each([
  { nodes: 1, store: 'lsm', prefix: '' },
  { nodes: 1, store: 'bitcask', prefix: '' },
  { nodes: 3, store: 'lsm', prefix: '' },
  { nodes: 3, store: 'lsm', prefix: 'multi:' },
] as const)('$nodes nodes, $store $prefix', ({ nodes, store, prefix }) => {
  async function start(errorMs: number) {
    const clock = { errorMs }
    const config = { store, requestTimeoutMs: 60_000, clock: () => Date.now() + clock.errorMs }
    const cluster = await createTestCluster({ nodes, partitions: 4, config })
    onTestFinished(() => cluster.close())
    if (prefix !== '') expect((await bucketClient(cluster.node(1)).create(prefix)).status).toBeLessThan(300)
    const agree = () =>
      expect.poll(() => new Set(cluster.nodes.map(({ server }) => server.store.clock.offsetMs)).size, poll).toBe(1)
    const restart = async (toErrorMs: number) => {
      for (const node of cluster.nodes) await cluster.stop(node)
      clock.errorMs = toErrorMs
      await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
      await agree()
    }
    return { cluster, clock, restart, first: () => cluster.node(1).server, last: () => cluster.node(nodes).server }
  }

  test('after the clocks were a year ahead, keys expire, and all times are by the corrected clock', async () => {
    const { cluster, restart, first, last } = await start(yearMs)
    const key = (name: string) => `${prefix}${name}`
    await redis(first(), 'SET', key('old'), 1, 'PX', 600_000)
    await restart(0)
    expect(await integer(last(), 'PTTL', key('old'))).toSatisfy((ms: number) => ms > 500_000 && ms <= 600_000)
    expect(await redis(first(), 'SET', key('lock'), 1, 'NX', 'PX', 200)).toBe('+OK\r\n')
    await expect.poll(() => integer(last(), 'EXISTS', key('lock')), poll).toBe(0)

    const expiresAt = Date.now() + hourMs
    const http = clientOf(first())
    await redis(first(), 'SET', key('set'), 1, 'PXAT', expiresAt)
    await redis(first(), 'SET', key('expire'), 1)
    await redis(first(), 'PEXPIREAT', key('expire'), expiresAt)
    await redis(first(), 'EVAL', "redis.call('set', KEYS[1], 1, 'pxat', ARGV[1])", 1, key('script'), expiresAt)
    await http.put(key('put'), JSON.stringify({ value: 1, expiresAt }))
    const batch = { operations: [{ type: 'put', key: key('batch'), value: 1, expiresAt }] }
    const post = (path: string, body: object) =>
      fetch(`http://127.0.0.1:${first().http.port}/api/v1/${path}`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(body),
      }).then((response) => response.json() as Promise<{ items: { expiresAt: number; timestamp: number }[] }>)
    await post('kv/batch/write?atomic=false', batch)
    const keys = ['set', 'expire', 'script', 'put', 'batch'].map(key)
    for (const each of keys) {
      expect(await integer(last(), 'PEXPIRETIME', each), each).toBe(expiresAt)
      expect(isNow((await integer(last(), 'PTTL', each)) - hourMs + Date.now()), each).toBe(true)
      expect((await clientOf(last()).get(each)).body).toMatchObject({ expiresAt, timestamp: expect.toSatisfy(isNow) })
    }
    const { items } = await post('kv/batch?atomic=false', { keys })
    expect(items.map((item) => [item.expiresAt, isNow(item.timestamp)])).toEqual(keys.map(() => [expiresAt, true]))
    expect(isNow(1000 * Number((await redis(last(), 'TIME')).split('\r\n')[2]))).toBe(true)
    if (store !== 'lsm') return
    expect(isNow(Number.parseInt((await redis(last(), 'XADD', 'stream', '*', 'a', 1)).split('\r\n')[1]!, 10))).toBe(
      true,
    )
    const listed = await fetch(`http://127.0.0.1:${first().http.port}/api/v1/kv?prefix=${key('set')}`)
    expect(await listed.json()).toMatchObject({ items: [{ expiresAt }] })
    const joined = (await cluster.add()).server
    await expect.poll(() => integer(joined, 'PEXPIRETIME', key('set')), poll).toBe(expiresAt)
  })

  test('clocks that are a year behind and then corrected expire nothing early', async () => {
    const { restart, first, last } = await start(0)
    await redis(first(), 'SET', `${prefix}before`, 1, 'PX', 600_000)
    await restart(-yearMs)
    await redis(first(), 'SET', `${prefix}meanwhile`, 1, 'PX', 600_000)
    await restart(0)
    for (const key of ['before', 'meanwhile'])
      expect(await integer(last(), 'PTTL', prefix + key)).toSatisfy((ms: number) => ms > 500_000 && ms <= 601_000)
  })
})

test('a cluster of one whose journal is ahead without a CLOCK file postpones all expiries, and goes on', async () => {
  const dataDir = await temporaryDirectory()
  const start = async (errorMs: number) =>
    (await testNode({ dataDir, peerPort: 0, partitions: 4, clock: () => Date.now() + errorMs })).node
  let node = await start(hourMs)
  await bucketClient({ server: node }).create('multi:')
  const expiresAt = Date.now() + 2 * hourMs
  const keys = ['strong', 'multi:key', 'hash']
  await redis(node, 'HSET', 'hash', 'field', 'value')
  for (const key of keys)
    await redis(node, ...(key === 'hash' ? ['PEXPIREAT', key] : ['SET', key, 1, 'PXAT']), expiresAt)
  await node.close()
  rmSync(join(dataDir, 'CLOCK'))
  node = await start(0)
  for (const key of keys)
    expect((await integer(node, 'PEXPIRETIME', key)) - expiresAt, key).toSatisfy((ms: number) => ms >= 0 && ms < 60_000)
  expect(await redis(node, 'HGET', 'hash', 'field')).toBe('$5\r\nvalue\r\n')
  await redis(node, 'SET', 'lock', 1, 'PX', 100)
  await expect.poll(() => integer(node, 'EXISTS', 'lock'), poll).toBe(0)
})

describe.each([2, 3])('%i nodes whose journals are ahead without CLOCK files', (nodes) => {
  async function stuckCluster(beforeStop: (node: Node) => Promise<void> = async () => {}) {
    const clock = { errorMs: hourMs }
    const config = { requestTimeoutMs: 15_000, clock: () => Date.now() + clock.errorMs }
    const cluster = await createTestCluster({ nodes, partitions: 4, config })
    onTestFinished(() => cluster.close())
    const first = () => cluster.node(1).server
    const untilOk = (...args: (string | number)[]) => expect.poll(() => redis(first(), ...args), poll).toMatch(/^[+:]/)
    await bucketClient(cluster.node(1)).create('multi:')
    const expiresAt = Date.now() + 2 * hourMs
    await untilOk('HSET', 'hash', ...Array.from({ length: 3000 }, (_, i) => [`field ${i}`, i]).flat())
    await untilOk('HSET', 'hash', 'field 7', 'changed')
    await untilOk('PEXPIREAT', 'hash', expiresAt)
    for (const key of ['strong', 'multi:key']) await untilOk('SET', key, 1, 'PXAT', expiresAt)
    await untilOk('SET', 'lasting', 1)
    await beforeStop(first())
    const directories = cluster.nodes.map(({ server }) => server.config.dataDir)
    for (const node of cluster.nodes) await cluster.stop(node)
    for (const directory of directories) rmSync(join(directory, 'CLOCK'))
    clock.errorMs = 0
    await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
    const isResumed = () =>
      cluster.nodes.every(({ server }) => server.store.clock.offsetMs > hourMs / 2 && server.refusal === undefined)
    async function expectNothingEarly(keys: readonly string[]) {
      for (const { server } of cluster.nodes)
        for (const key of ['strong', 'multi:key', 'hash', ...keys])
          await expect.poll(() => integer(server, 'PEXPIRETIME', key), poll).toBeGreaterThanOrEqual(expiresAt)
      expect(await integer(first(), 'PEXPIRETIME', 'strong')).toBeLessThan(expiresAt + 120_000)
      expect([await integer(first(), 'HLEN', 'hash'), await integer(first(), 'PTTL', 'lasting')]).toEqual([3000, -1])
      expect(await redis(first(), 'HGET', 'hash', 'field 7')).toBe('$7\r\nchanged\r\n')
      await untilOk('SET', 'lock', 1, 'PX', 100)
      await expect.poll(() => integer(first(), 'EXISTS', 'lock'), poll).toBe(0)
    }
    return { cluster, expiresAt, isResumed, expectNothingEarly }
  }

  test('postpone all expiries and go on, while clients write', async () => {
    const { cluster, expiresAt, isResumed, expectNothingEarly } = await stuckCluster()
    const written: string[] = []
    for (let i = 0; !isResumed(); i++) {
      const key = `${i % 2 === 0 ? 'multi:' : ''}${i}`
      const { server } = cluster.node(1 + (i % nodes))
      if ((await redis(server, 'SET', key, 1, 'PXAT', expiresAt).catch(() => '')) === '+OK\r\n') written.push(key)
      await setTimeout(10)
    }
    await expectNothingEarly(written)
  })

  if (nodes === 2) return
  test('take over from a node that had closed the cluster', async () => {
    const loading = { kind: 'time', id: '0123456789ab', isChecked: false } as const
    const { cluster, isResumed, expectNothingEarly } = await stuckCluster(async ({ clusterParts }) => {
      await clusterParts!.partitions.node.history!.sharedCatalog.change((now) => ({ ...now, loading }))
    })
    expect(await redis(cluster.node(nodes).server, 'GET', 'lasting')).toMatch(/^-LOADING .*rewriting its expiries/)
    await expect.poll(isResumed, { timeout: 120_000 }).toBe(true)
    await expectNothingEarly([])
  })
})
