import { defaultNodeConfig } from '@caskade/cluster/internal'
import { RespClient } from '@caskade/loadgen/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Node } from './node.js'
import { createTestCluster } from './test-cluster/index.js'
import { clientOf } from './testing/api-client.js'
import { bucketClient } from './testing/bucket-client.js'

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
    const config = {
      store,
      repairIntervalSeconds: 1,
      requestTimeoutMs: 60_000,
      clock: () => Date.now() + clock.errorMs,
    }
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

  if (prefix === '') return
  test('after the clocks were a year ahead, tombstones and expired values are purged', async () => {
    const { tombstoneGraceMs } = defaultNodeConfig
    onTestFinished(() => void Object.assign(defaultNodeConfig, { tombstoneGraceMs }))
    Object.assign(defaultNodeConfig, { tombstoneGraceMs: 2000 })
    const { cluster, restart, first } = await start(yearMs)
    for (const key of ['deleted', 'kept']) await redis(first(), 'SET', prefix + key, 1)
    await restart(0)
    expect(await integer(first(), 'DEL', `${prefix}deleted`)).toBe(1)
    expect(await redis(first(), 'SET', `${prefix}expiring`, 1, 'PX', 100)).toBe('+OK\r\n')
    const recordsOf = ({ partitions }: Node) =>
      [0, 1, 2, 3].flatMap((each) => partitions!.node.replicaStore!.scan(each, undefined, 9))
    await expect.poll(() => cluster.nodes.map(({ server }) => recordsOf(server).length), poll).toEqual([1, 1, 1])
    expect(await integer(first(), 'EXISTS', `${prefix}kept`)).toBe(1)
  })
})
