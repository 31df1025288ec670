import { partitionOfSlot } from '@caskade/cluster'
import { type ModelReplicaStore, storedKey } from '@caskade/cluster/testing'
import { slotOfKey } from '@caskade/engine'
import { rounds } from '@caskade/engine/testing'
import { describe, expect, test, vi } from 'vitest'
import { partitions as partitionCount } from '../clusters/caskade-cluster.js'
import { cluster } from '../clusters/deployments.js'
import { clear, count, type Deployment, faults, keysOf, workOf, write } from '../clusters/range-job-deployments.js'

const bucketKeys = (count: number) => keysOf(count, (i) => `m:{${i}}marker`)
const seeds = Array.from({ length: rounds(4, 1) }, (_, i) => i + 1)

async function filled(seed: number, nodes: number, keys: string[], settings = {}) {
  const deployment = await cluster(seed, nodes)
  await deployment.use(({ clusterParts }) =>
    clusterParts!.bucketSettings.put('m:', { kind: 'multi-master', ...settings }),
  )
  await write(deployment, keys)
  await deployment.advance(500)
  return deployment
}

async function listed({ use }: Deployment, range = {}, node = 0) {
  const found: string[] = []
  await use(
    (router) =>
      router.visit(
        { keysOnly: false, limit: 50, ...range },
        ({ key, value }) => found.push(`${Buffer.from(key)}=${Buffer.from(value)}`) > 0,
      ),
    node,
  )
  return found.sort()
}
const withValue = (keys: string[]) => keys.map((key) => `${key}={"n":1}`).sort()

/** The store of a node, and the place of a key in it. */
function replicaOf({ world, routers }: Deployment, node: number, name: string) {
  const key = Buffer.from(name)
  const { number } = routers[0]!.localMember!.buckets!.multiMaster[0]!.replication
  const partition = partitionOfSlot(slotOfKey(key, 0, key.length), partitionCount)
  return { store: world.nodes[node]!.process!.server!.member.replicaStore!, partition, key: storedKey(number, key) }
}

const spyOnReads = ({ routers }: Deployment) => {
  const spies = routers.map(({ clusterParts }) => vi.spyOn(clusterParts!.multiMaster, 'sendRead'))
  return () => spies.reduce((sum, { mock }) => sum + mock.calls.length, 0)
}

test('the work of the busiest node for a count and a clear of a bucket falls with the number of nodes', async () => {
  const busiest = async (nodes: number) => {
    const deployment = await filled(1, nodes, bucketKeys(2000))
    const counting = await workOf(deployment, async () => expect(await count(deployment)).toBe(2000))
    expect(
      counting.work.reduce((sum, { scanned }) => sum + scanned, 0),
      'R owners scan each key',
    ).toBeLessThan(2.2 * 2000)
    expect(counting.work[0]!.received, 'only cursors and hashes travel').toBeLessThan(200)
    const clearing = await workOf(deployment, () => clear(deployment))
    expect(await count(deployment)).toBe(0)
    return [counting.busiest, clearing.busiest]
  }
  const [ofThree, ofTen] = [await busiest(3), await busiest(10)]
  for (const [i, work] of ofTen.entries()) expect(work / ofThree[i]!).toBeLessThan(0.5)
})

test.each([{ n: 1, r: 1, w: 1 }, { n: 3, r: 1, w: 3 }, { n: 3, r: 3, w: 1 }, { rule: 'siblings' }])(
  'count, listing and clear of a whole bucket with %o read no key on which the owners agree',
  async (settings) => {
    const keys = bucketKeys(300)
    const deployment = await filled(1, 4, [...keys, '{1}a', '{2}z'], settings)
    const reads = spyOnReads(deployment)
    expect(await count(deployment)).toBe(302)
    expect(await listed(deployment, { order: 'any' })).toEqual(withValue([...keys, '{1}a', '{2}z']))
    expect(reads()).toBeLessThan(5)
    expect(await deployment.use((router) => router.count({ database: 0, prefix: Buffer.from('m:{1') }))).toBe(111)
    await deployment.use((router) => router.deletePrefix(Buffer.from('m:{1'), {}, {}))
    await deployment.advance(500)
    const before = reads()
    expect(await listed(deployment, { prefix: Buffer.from('m:'), order: 'any' })).toEqual(
      withValue(keys.filter((key) => !key.startsWith('m:{1'))),
    )
    await deployment.use((router) => router.deletePrefix(Buffer.from('m:'), {}, {}))
    expect([reads() - before < 5, await count(deployment)]).toEqual([true, 2])
  },
)

describe('with an owner that is out of date', () => {
  const keys = bucketKeys(200)
  const live = keys.filter((key) => !key.startsWith('m:{19'))

  /** The node lacks 20 keys, and has 11 that were deleted. The third node is dead, so every quorum includes the stale one. */
  async function diverged(stale: number) {
    const deployment = await filled(1, 3, keys)
    const old = keys
      .map((name) => replicaOf(deployment, stale, name))
      .map((at) => ({ ...at, record: at.store.get(at.partition, at.key)! }))
    await deployment.use((router) => router.deletePrefix(Buffer.from('m:{19'), {}, {}))
    await deployment.advance(500)
    deployment.world.nodes[2]!.kill()
    await deployment.advance(8000)
    for (const [i, { store, partition, key, record }] of old.entries())
      if (!live.includes(keys[i]!)) store.put(partition, key, record)
      else if (i >= 100 && i < 120) store.remove(partition, key)
    return deployment
  }

  test.each([0, 1])('a count is exact, and reads only the keys that differ (node %i)', async (stale) => {
    const deployment = await diverged(stale)
    const reads = spyOnReads(deployment)
    expect(await count(deployment)).toBe(live.length)
    expect(reads()).toBeGreaterThanOrEqual(31)
    expect(reads()).toBeLessThan(50)
  })

  test.each([0, 1])('a listing has each key once, and repairs the owner (node %i)', async (stale) => {
    const deployment = await diverged(stale)
    expect(await listed(deployment, { limit: 3 })).toEqual(withValue(live))
    const { store, partition, key } = replicaOf(deployment, stale, keys[100]!)
    expect(store.get(partition, key)).toBeDefined()
  })

  test('a clear deletes the keys that their minter lacks', async () => {
    const deployment = await diverged(0)
    await clear(deployment)
    expect(await listed(deployment)).toEqual([])
  })
})

test.each([1, 2])('a clear with r = %i deletes values that only one owner has', async (r) => {
  const keys = bucketKeys(60)
  const deployment = await filled(1, 3, keys, { r, w: 4 - r })
  for (const [i, name] of keys.entries())
    for (const node of [i % 3, (i + 1) % 3]) {
      const { store, partition, key } = replicaOf(deployment, node, name)
      store.remove(partition, key)
    }
  await clear(deployment)
  await deployment.advance(500)
  const results = await deployment.use(({ clusterParts }) =>
    Promise.all(
      keys.map((key) =>
        clusterParts!.multiMaster.read(clusterParts!.localMember.buckets!.multiMaster[0]!, Buffer.from(key), {
          level: 'all',
        }),
      ),
    ),
  )
  expect(new Set(results.map(({ status }) => status))).toEqual(new Set(['notFound']))
})

test('a listing does not trust a record that a crash could undo', async () => {
  const deployment = await filled(1, 3, bucketKeys(1), { n: 1, r: 1, w: 1 })
  const replica = [0, 1, 2].find((node) => {
    const { store, partition, key } = replicaOf(deployment, node, 'm:{0}marker')
    return store.get(partition, key) !== undefined
  })!
  const sync = vi.spyOn(replicaOf(deployment, replica, '').store, 'sync').mockImplementation(() => {})
  await expect(write(deployment, ['m:{0}new'])).rejects.toMatchObject({ code: 'CASKADE_UNCERTAIN' })
  await expect(listed(deployment)).rejects.toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
  expect(sync).toHaveBeenCalled()
})

test('other owners answer for a damaged partition, and without a quorum a count fails', async () => {
  const keys = bucketKeys(200)
  const deployment = await filled(1, 3, keys)
  for (const node of [0, 1]) {
    const { store, partition, key } = replicaOf(deployment, node, keys[node]!)
    expect((store as ModelReplicaStore).corrupt(partition, key)).toBe(true)
  }
  expect(await count(deployment)).toBe(keys.length)
  expect(await listed(deployment)).toEqual(withValue(keys))
  for (const node of deployment.world.nodes.slice(1)) node.kill()
  const inBucket = deployment.use(({ multiMaster }) => multiMaster!.count({ database: 0 }, {}))
  await expect(inBucket).rejects.toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
})

/** Slows the subtasks down, and calls `strike` at the third node's `nth` page. */
function atPage({ routers, world }: Deployment, nth: number, strike: () => void) {
  let pages = 0
  for (const [index, { clusterParts, runtime }] of routers.entries()) {
    const { bucketPages } = clusterParts!
    const next = bucketPages.next.bind(bucketPages)
    bucketPages.next = async (bucket, range) => {
      if (index === 2 && ++pages === nth) world.after(0, strike)
      await runtime.sleep(10)
      const page = await next(bucket, { ...range, limit: 10 })
      await runtime.sleep(20)
      return page
    }
  }
}

describe.each(Object.keys(faults))('with an owner that is %s', (name) => {
  const keys = bucketKeys(400)

  test.each(seeds)('a count is exact (seed %i)', async (seed) => {
    const deployment = await filled(seed, 4, keys)
    for (const { clusterParts } of deployment.routers)
      Object.assign(clusterParts!.localMember.timeouts, { requestTimeoutMs: 10_000 })
    const strike = vi.fn(() => faults[name]!(deployment.world))
    atPage(deployment, 2 + seed, strike)
    expect(await count(deployment)).toBe(keys.length)
    expect(strike).toHaveBeenCalled()
  })

  test.each(seeds.flatMap((seed) => [[seed, 'lww'] as const, [seed, 'siblings'] as const]))(
    'a clear deletes everything, and nothing after its reply (seed %i, %s)',
    async (seed, rule) => {
      const deployment = await filled(seed, 4, keys, { rule })
      // A few delays of 1.5 s in a row exceed the usual timeout, and the clear then rightly fails.
      if (name.includes('delays'))
        for (const { clusterParts } of deployment.routers)
          Object.assign(clusterParts!.localMember.timeouts, { requestTimeoutMs: 10_000 })
      let repair!: () => void
      atPage(deployment, 2 + seed, () => (repair = faults[name]!(deployment.world)))
      await clear(deployment)
      if (name.includes('delays')) repair()
      expect(await count(deployment)).toBe(0)
      await write(deployment, keys)
      repair()
      await deployment.advance(15_000)
      expect(await count(deployment)).toBe(keys.length)
    },
  )
})

test.each(['paused', 'suspended with its clocks'])(
  'deletions that wait at a minter that is %s remove no later write',
  async (name) => {
    const keys = bucketKeys(200)
    const deployment = await filled(1, 3, keys)
    const { multiMaster } = deployment.routers[0]!.clusterParts!
    // The first node works on all partitions, and forwards a third of the deletions to the third one.
    vi.spyOn(deployment.routers[0]!.localMember!.node.scans!, 'workerOf').mockReturnValue(1)
    const submitWrite = multiMaster.submitWrite.bind(multiMaster)
    let repair: (() => void) | undefined
    multiMaster.submitWrite = (...write) => {
      repair ??= faults[name]!(deployment.world)
      submitWrite(...write)
    }
    await clear(deployment)
    await write(deployment, keys)
    repair!()
    await deployment.advance(15_000)
    expect(await count(deployment)).toBe(keys.length)
  },
)
