import { setTimeout as sleep } from 'node:timers/promises'
import { foundTogether } from '@caskade/cluster/internal'
import { describe, expect, test, vi } from 'vitest'
import type { NodeConfig } from '../../config/node-config.js'
import type { Node } from '../../node.js'
import { fixedNodes, pollOptions, untilHealthy } from '../../testing/fixed-nodes.js'
import { redisClient } from '../../testing/redis-client.js'
import { deployments, temporaryDirectory, testNode } from '../../testing/test-node.js'
import { loggedIn, withOwnSecret } from '../../testing/user-clients.js'

/** A value that, together with its key, makes a 100-byte record. */
const value = 'v'.repeat(96)
const names = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => `${1000 + from + i}`)
const sets = (from: number, to: number) => names(from, to).map((key) => `SET ${key} ${value}`)
const switchOn = 'CONFIG SET maxmemory 10k maxmemory-policy ALLKEYS-LRU'
const shown = 'CONFIG GET maxmemory maxmemory-policy'

async function untilSize(node: Node, keys: number): Promise<void> {
  const { last } = await redisClient(node)
  await vi.waitFor(async () => expect(await last('DBSIZE')).toBe(`:${keys}`), pollOptions)
}

describe.each(deployments)('$where', ({ testNode }) => {
  test('reads of all kinds keep their keys, and events and figures tell of the others', async () => {
    const { node, url } = await testNode({ keyspaceEvents: 'Ee' })
    const [{ all, last }, listener] = [await redisClient(node), await redisClient(node)]
    await listener.all('SUBSCRIBE __keyevent@0__:evicted')
    await all('CONFIG SET maxmemory 1mb maxmemory-policy allkeys-lru', ...sets(0, 300))
    await sleep(2)
    await all('GET 1000', `MGET ${names(1, 8).join(' ')}`, "EVAL return(redis.call('get',KEYS[1])) 1 1008")
    expect((await fetch(`${url}/api/v1/kv/1009`)).status).toBe(200)
    expect(await all(switchOn, shown)).toEqual(['+OK', '*4 maxmemory 10000 maxmemory-policy allkeys-lru'])
    await untilSize(node, 100)
    const kept = (await last('KEYS *')).split(' ').slice(1).sort()
    expect(kept.slice(0, 10)).toEqual(names(0, 10))
    expect([...kept, ...(await listener.read(200)).map((event) => event.slice(-4))].sort()).toEqual(names(0, 300))
    await vi.waitFor(async () => expect(await last('INFO memory')).toContain('used_memory:10000 '), pollOptions)
    expect(await (await fetch(`${url}/api/v1/status`)).json()).toMatchObject({
      eviction: { maxmemory: 10_000, policy: 'allkeys-lru', bytes: 10_000 },
    })
  })

  test('a CONFIG SET that is refused changes nothing', async () => {
    const { node } = await testNode(withOwnSecret)
    const { all, last } = await redisClient(node)
    expect(await last(`${switchOn} timeout soon`)).toContain("argument 'timeout'")
    expect(await last('CONFIG SET maxmemory -1')).toContain('argument must be a memory value')
    expect(await last('CONFIG SET maxmemory-policy lru')).toContain('volatile-lru')
    expect(await last('MULTI', switchOn, 'CONFIG SET maxmemory 0', 'EXEC')).toMatch(/by itself \+OK$/)
    await all('ACL SETUSER app on nopass ~* +@all -@admin', 'ACL SETUSER tenant on nopass ~own:* +@all')
    for (const name of ['app', 'tenant'])
      for (const command of ['CONFIG SET maxmemory 1', 'CONFIG SET maxmemory-policy volatile-ttl'])
        expect(await (await loggedIn(node, name)).last(command)).toMatch(/^-NOPERM/)
    expect(await (await loggedIn(node, 'tenant')).last('CONFIG SET maxmemory 0 timeout 0')).toBe('+OK')
    expect(await last(shown)).toBe('*4 maxmemory 0 maxmemory-policy noeviction')
  })
})

test.each(['lsm', 'bitcask'] as const)('%s keeps the settings, and a flag counts when it is new', async (store) => {
  const dataDir = await temporaryDirectory()
  async function atStart(config: Partial<NodeConfig>, then = 'PING'): Promise<string> {
    const { node } = await testNode({ dataDir, store, ...config })
    const [found] = await (await redisClient(node)).all('CONFIG GET maxmemory', then)
    await node.close()
    return found!.split(' ')[2]!
  }
  const flags = { maxmemory: 5000, maxmemoryPolicy: 'allkeys-lru' } as const
  expect(await atStart(flags, 'CONFIG SET maxmemory 0')).toBe('5000')
  expect(await atStart(flags)).toBe('0')
  for (const _ of [1, 2]) expect(await atStart({ maxmemory: 0 }, switchOn)).toBe('0')
  expect(await atStart({ ...flags, maxmemory: 7000 })).toBe('7000')
  const { node, url } = await testNode({ dataDir, store })
  const { all, last } = await redisClient(node)
  await all('SELECT 3', ...sets(0, 30), 'SELECT 0', ...sets(0, 100))
  await untilSize(node, 70)
  await vi.waitFor(async () => expect(await last('INFO stats')).toContain('evicted_keys:60 '), pollOptions)
  expect(await (await fetch(`${url}/metrics`)).text()).toContain('caskade_evicted_keys_total 60')
})

test('volatile-ttl evicts the keys with the nearest expiry in a cluster', async () => {
  const { node } = await testNode({ peerPort: 0, partitions: 2, testCluster: { isFounder: true } })
  const { founder } = node.partitions!.node
  await foundTogether([founder], 2)
  const { all, last } = await redisClient(node)
  await all(`SET user ${value} EX 600000`)
  await sleep(2)
  await all(...sets(0, 200).map((set) => `${set} EX 6000`))
  await all('CONFIG SET maxmemory 10k maxmemory-policy volatile-ttl')
  await untilSize(node, 100)
  expect(await last('EXISTS user')).toBe(':1')
})

test('the limit holds while a node alone becomes a cluster, and after the first node has died', async () => {
  const nodes = await fixedNodes()
  const first = await nodes.start(0)
  await (await redisClient(first)).all(switchOn, 'HSET hash a 1', ...sets(0, 90))
  const [second] = await Promise.all([1, 2].map((i) => nodes.start(i, { join: [nodes.peer(0)] })))
  await untilHealthy(second!, [1, 2, 3])
  const { all, last } = await redisClient(second!)
  await all(...sets(100, 300))
  await untilSize(second!, 100)
  expect(await last(`EXISTS hash ${names(0, 90).join(' ')}`)).toBe(':0')
  await first.halt()
  await all(...sets(300, 600))
  await untilSize(second!, 100)
})
