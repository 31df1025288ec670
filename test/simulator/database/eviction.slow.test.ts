import { type EvictionPolicy, hiddenPrefix, hiddenSpace, pageKeys } from '@caskade/engine'
import { restoreKey } from '@caskade/engine/internal'
import { SeededRandom } from '@caskade/engine/testing'
import { describe, expect, test } from 'vitest'
import { cluster, type Deployment, directory, stored } from '../clusters/deployments.js'

/** With its key, a record has 100 bytes. */
const value = JSON.stringify({ n: 1 }).padEnd(95)
const names = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => `{${100 + from + i}}`)
const elements = Array.from({ length: 100 }, (_, i) => `${i}`.padEnd(100, '.'))
const text = ({ key }: { key: Uint8Array }) => Buffer.from(key).toString()

/** All nodes must have the same. */
function keysIn({ routers }: Deployment): string[] {
  const [first, ...others] = routers.map(({ store }) => [...store.scan({ gte: Buffer.from('a') })].map(text))
  for (const other of others) expect(other).toEqual(first)
  return first!
}

const limit = ({ use }: Deployment, maxmemory: number, policy: EvictionPolicy = 'allkeys-lru') =>
  use(({ eviction }) => eviction.set({ maxmemory, policy }))

async function put({ command }: Deployment, keys: string[], ...options: string[]): Promise<void> {
  for (const key of keys) await command('SET', key, value, ...options)
}

describe.each([
  ['a directory', directory],
  ['a cluster', () => cluster()],
])('on %s', (_, start) => {
  test('the oldest keys go from all copies and from the index, and the history has their deletions', async () => {
    const deployment = await start()
    const { use, advance, routers } = deployment
    await use(({ history }) => history.set({}))
    await use(({ indexes }) => indexes.create('by-n', { paths: ['n'] }))
    await put(deployment, names(0, 60))
    await advance(10)
    const since = routers[0]!.runtime.wallMs()
    await limit(deployment, 5000)
    await advance(3000)
    expect(keysIn(deployment)).toEqual(names(10, 60))
    expect(stored(deployment, { prefix: hiddenPrefix(hiddenSpace.index) })).toBe(50)
    const { changes } = await use(({ history }) => history.read({ since }))
    expect(changes.map((each) => each.type + text(each)).sort()).toEqual(names(0, 10).map((key) => `delete${key}`))
  })

  test('volatile-ttl evicts the nearest expiries of all partitions, and ranks a collection by its head', async () => {
    const deployment = await start()
    await put(deployment, names(0, 5))
    for (const [i, key] of names(5, 60).entries()) await put(deployment, [key], 'EX', `${100_000 - 1000 * i}`)
    await deployment.command('RPUSH', 'list', ...elements)
    await deployment.command('EXPIRE', 'list', '1000')
    await deployment.command('EXPIRE', '{159}', '200000')
    await limit(deployment, 3000, 'volatile-ttl')
    await deployment.advance(3000)
    expect(keysIn(deployment)).toEqual([...names(0, 29), '{159}'])
  })

  test('allkeys-random evicts down to the limit, and not by age', async () => {
    const deployment = await start()
    await put(deployment, names(0, 60))
    await limit(deployment, 3000, 'allkeys-random')
    await deployment.advance(3000)
    expect(keysIn(deployment)).toHaveLength(30)
    expect(keysIn(deployment).filter((key) => key < '{130}').length).toBeGreaterThan(5)
  })

  test('the limit is that of the whole database, also if one partition has all keys', async () => {
    const deployment = await start()
    const keys = Array.from({ length: 60 }, (_, i) => `{a}${10 + i}`)
    await limit(deployment, 5000)
    await put(deployment, keys)
    await deployment.advance(5000)
    expect(keysIn(deployment)).toEqual(keys.slice(10))
  })

  test('a collection counts with its pages, which go with it, and the collector does not keep it', async () => {
    const deployment = await start()
    const { command, advance, routers } = deployment
    await limit(deployment, 1e6)
    await command('RPUSH', '{list}', ...elements)
    await put(deployment, names(0, 20))
    await advance(61_000)
    expect(routers[0]!.eviction.bytes).toBeGreaterThan(12_000)
    await limit(deployment, routers[0]!.eviction.bytes! - 1)
    await advance(5000)
    expect([keysIn(deployment), stored(deployment, pageKeys)]).toEqual([names(0, 20), 0])
  })

  test('the plan of a restore stays', async () => {
    const deployment = await start()
    await put(deployment, [restoreKey, '{a}'])
    await limit(deployment, 1)
    await deployment.advance(3000)
    expect(keysIn(deployment)).toEqual([restoreKey])
  })
})

/** Holds back the steps of all walks, which have chosen their keys by then. The result lets them go. */
async function withHeldSteps(deployment: Deployment): Promise<() => Promise<void>> {
  let [held, isHolding] = [0, true]
  for (const { clusterParts } of deployment.routers) {
    const { partitions } = clusterParts!
    const ask = partitions.execute.bind(partitions)
    partitions.execute = async (...request) => {
      for (held++; isHolding;) await clusterParts!.localMember.runtime.sleep(10)
      return ask(...request)
    }
  }
  await limit(deployment, 1, 'volatile-lru')
  while (held === 0) await deployment.advance(1000)
  return () => {
    isHolding = false
    return deployment.advance(3000)
  }
}

test('a late step spares the keys that were written since its walk', async () => {
  const deployment = await cluster()
  await put(deployment, names(0, 10), 'EX', '9999')
  const release = await withHeldSteps(deployment)
  await deployment.command('PERSIST', '{100}')
  await deployment.command('MSET', ...names(1, 5).flatMap((key) => [key, value]))
  await release()
  expect(keysIn(deployment)).toEqual(names(0, 5))
})

test.each([0, 1e6])('a late step does nothing when the limit has become %d', async (maxmemory) => {
  const deployment = await cluster()
  await put(deployment, names(0, 10), 'EX', '9999')
  const release = await withHeldSteps(deployment)
  await limit(deployment, maxmemory, 'volatile-lru')
  await release()
  expect(keysIn(deployment)).toEqual(names(0, 10))
})

test('the others evict while one leader gives no answers, and the task says so', async () => {
  const deployment = await cluster()
  await put(deployment, names(0, 30))
  deployment.routers
    .find(({ env }) => env.leads(Buffer.from('{100}')))!
    .clusterParts!.localMember.peers.handlers.set('eviction-walk', () => {})
  await limit(deployment, 1)
  await deployment.advance(15_000)
  expect(keysIn(deployment)).toContain('{100}')
  expect(keysIn(deployment).length).toBeLessThan(30)
  const errors = deployment.routers.map(({ env }) => env.tasks.status('evictor').lastError?.message)
  expect(errors).toContain('the leader of at least one partition did not respond')
})

test.each([1, 2, 3, 4])('seed %d: crashes, lost disks and pauses cost no key within the limit', async (seed) => {
  const deployment = await cluster(seed)
  const random = new SeededRandom(seed)
  await limit(deployment, 5000, 'volatile-lru')
  await put(deployment, names(0, 10))
  for (let from = 10; from < 310; from += 50) {
    await put(deployment, names(from, from + 50), 'EX', '9999')
    await deployment.advance(250 * random.next())
    const node = deployment.world.nodes[Math.floor(3 * random.next())]!
    const fault = (['crash', 'loseDisk', 'pause'] as const)[(seed + from) % 3]!
    if (fault === 'loseDisk') node.crash()
    node[fault]()
    await deployment.advance(8000 * random.next())
    if (fault === 'pause') node.resume()
    else node.start()
    await deployment.advance(20_000)
    expect(keysIn(deployment)).toEqual([...names(0, 10), ...names(from + 10, from + 50)])
  }
})
