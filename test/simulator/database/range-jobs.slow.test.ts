import { hiddenPrefix, hiddenSpace, pageKeys } from '@caskade/engine'
import { rounds } from '@caskade/engine/testing'
import type { Router } from '@caskade/server/simulated'
import { describe, expect, test, vi } from 'vitest'
import { cluster, stored } from '../clusters/deployments.js'
import { clear, count, type Deployment, faults, keysOf, workOf, write } from '../clusters/range-job-deployments.js'

async function filled(seed: number, nodes: number, keys: string[]) {
  const deployment = await cluster(seed, nodes)
  await write(deployment, keys)
  await deployment.advance(500)
  return deployment
}

async function buildIndex({ use, advance, routers }: Deployment) {
  await use(({ indexes }) => indexes.create('by-n', { paths: ['n'] }))
  for (let i = 0; i < 300 && routers[0]!.env.catalog!.indexes![0]!.building; i++) await advance(100)
  expect(routers[0]!.env.catalog!.indexes![0]!.building).toBeUndefined()
}

test('the work of the busiest node for a count, an index and a clear falls with the number of nodes', async () => {
  const busiest = async (nodes: number) => {
    const deployment = await filled(1, nodes, keysOf(3000))
    const counting = await workOf(deployment, async () => expect(await count(deployment)).toBe(3000))
    expect(counting.work[0]!.received, 'only cursors travel').toBeLessThan(100)
    const indexing = await workOf(deployment, () => buildIndex(deployment))
    const clearing = await workOf(deployment, () => clear(deployment))
    expect(await count(deployment)).toBe(0)
    return [counting.busiest, indexing.busiest, clearing.busiest]
  }
  const [ofThree, ofTen] = [await busiest(3), await busiest(10)]
  // The busiest of ten nodes has about 11 of the 32 partitions.
  for (const [i, work] of ofTen.entries()) expect(work / ofThree[i]!).toBeLessThan(0.45)
})

describe('a listing at ten nodes', () => {
  const list = async (deployment: Deployment, range: object) => {
    const sizes: number[] = []
    const listAll = async ({ clusterParts }: Router) => {
      // The simulator would shorten the pages.
      const { node } = clusterParts!.localMember
      node.list = Object.getPrototypeOf(node).list
      for (let after: Uint8Array | undefined = new Uint8Array(); after !== undefined;) {
        const page: Awaited<ReturnType<Router['list']>> = await clusterParts!.listing.page({
          limit: 500,
          after,
          ...range,
        })
        sizes.push(page.entries.length)
        after = page.last
      }
    }
    const { work } = await workOf(deployment, () => deployment.use(listAll))
    return { sizes, received: work[0]!.received, scanned: work.reduce((sum, { scanned }) => sum + scanned, 0) }
  }

  test('reads and sends little more than it uses, and filters at the leaders', async () => {
    const deployment = await filled(1, 10, keysOf(3000))
    const all = await list(deployment, {})
    expect(all.sizes.reduce((a, b) => a + b)).toBe(3000)
    expect(all.received).toBeLessThan(1.4 * 3000)
    expect(all.scanned).toBeLessThan(1.5 * 3 * 3000)
    const filter = { pattern: Buffer.from('*77}*'), skippedBytes: 0, tags: 1 }
    const some = await list(deployment, { filter })
    expect(some.sizes.reduce((a, b) => a + b)).toBe(30)
    expect(some.received).toBeLessThan(50)
    expect(Math.max(...(await list(deployment, { filter: { ...filter, tags: 2 } })).sizes)).toBe(0)
  })

  test.each([false, true])('has full pages if one leader has all keys (reverse: %s)', async (reverse) => {
    const deployment = await filled(
      1,
      10,
      keysOf(1200, (i) => `{tag}marker${i}`),
    )
    expect((await list(deployment, { reverse })).sizes).toEqual([500, 500, 200])
  })
})

/** Slows the subtasks down, and calls `strike` at the third node's `nth` page. */
function atPage({ routers, world }: Deployment, nth: number, strike: () => void) {
  let pages = 0
  for (const [index, { clusterParts, runtime }] of routers.entries()) {
    const list = clusterParts!.scans.list.bind(clusterParts!.scans)
    clusterParts!.scans.list = async (range) => {
      const page = await list({ ...range, limit: 10 })
      if (index === 2 && ++pages === nth) world.after(0, strike)
      await runtime.sleep(30)
      return page
    }
  }
}

describe.each(Object.keys(faults))('with a leader that is %s', (name) => {
  const keys = keysOf(800)
  const seeds = Array.from({ length: rounds(8, 1) }, (_, i) => i + 1)

  test.each(seeds)('a count is exact (seed %i)', async (seed) => {
    const deployment = await filled(seed, 4, keys)
    Object.assign(deployment.routers[0]!.localMember!.timeouts, { requestTimeoutMs: 10_000 })
    const strike = vi.fn(() => faults[name]!(deployment.world))
    atPage(deployment, 5 + seed, strike)
    expect(await count(deployment)).toBe(keys.length)
    expect(strike).toHaveBeenCalled()
  })

  test.each(seeds)('an index gets all records (seed %i)', async (seed) => {
    const deployment = await filled(seed, 4, keys)
    const strike = vi.fn(() => faults[name]!(deployment.world))
    atPage(deployment, 5 + seed, strike)
    await buildIndex(deployment)
    strike.mock.results[0]!.value()
    await deployment.advance(5000)
    let found = 0
    const range = { prefix: hiddenPrefix(hiddenSpace.index), purpose: 'derived' as const }
    await deployment.use((router) => router.visit(range, () => ++found > 0))
    expect(found).toBe(keys.length)
  })

  test.each(seeds)('a clear deletes everything, and nothing after its reply (seed %i)', async (seed) => {
    const deployment = await filled(seed, 4, keys)
    for (let i = 0; i < 8; i++) await deployment.command('RPUSH', `{${i}}list`, ...keysOf(10 * i + 1))
    await buildIndex(deployment)
    await deployment.advance(1000)
    let repair!: () => void
    atPage(deployment, 5 + seed, () => (repair = faults[name]!(deployment.world)))
    await clear(deployment)
    if (name.includes('delays')) repair()
    expect(await count(deployment)).toBe(0)
    await write(deployment, keys)
    repair()
    await deployment.advance(15_000)
    expect([await count(deployment), stored(deployment, pageKeys)]).toEqual([keys.length, 0])
  })
})

test.each([1500, 20_000])('a deletion that is held up for %i ms cannot run after the reply', async (heldMs) => {
  const keys = keysOf(200)
  const deployment = await filled(1, 3, keys)
  const { clusterParts, runtime } = deployment.routers[2]!
  const { partitions, localMember } = clusterParts!
  const ask = partitions.execute.bind(partitions)
  vi.spyOn(partitions, 'execute').mockImplementationOnce(async (...command) => {
    // The asking node loses track of this subtask, and begins another one at the same leader.
    vi.spyOn(localMember.peers.handlers, 'get').mockReturnValueOnce(() => null)
    await runtime.sleep(heldMs)
    return ask(...command)
  })
  await clear(deployment)
  await write(deployment, keys)
  await deployment.advance(heldMs + 1000)
  expect(await count(deployment)).toBe(keys.length)
})

test('a deletion whose lease has expired does not run after the clear has given up', async () => {
  const keys = keysOf(200)
  const deployment = await filled(1, 3, keys)
  const { clusterParts, runtime } = deployment.routers[2]!
  const { partitions, localMember } = clusterParts!
  const ask = partitions.execute.bind(partitions)
  const poll = localMember.peers.handlers.get('range-poll')!
  let isHeld = true
  vi.spyOn(partitions, 'execute').mockImplementationOnce(async (...command) => {
    localMember.peers.handlers.set('range-poll', () => null)
    while (isHeld) await runtime.sleep(100)
    return ask(...command)
  })
  await expect(clear(deployment)).rejects.toMatchObject({ code: 'CASKADE_UNCERTAIN' })
  await write(deployment, keys)
  isHeld = false
  localMember.peers.handlers.set('range-poll', poll)
  await deployment.advance(1000)
  expect(await count(deployment)).toBe(keys.length)
})

test('without a majority a clear is refused without effect, or is uncertain if it has begun', async () => {
  const deployment = await filled(1, 5, keysOf(800))
  const lost = deployment.world.nodes.slice(2, 4)
  const kill = () => {
    for (const node of lost) node.kill()
  }
  kill()
  await expect(clear(deployment)).rejects.toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
  await expect(count(deployment)).rejects.toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
  for (const node of lost) node.start()
  await deployment.advance(20_000)
  expect(await count(deployment)).toBe(800)
  atPage(deployment, 3, kill)
  await expect(clear(deployment)).rejects.toMatchObject({ code: 'CASKADE_UNCERTAIN' })
  expect(deployment.routers[0]!.env.tasks.status('clear').state).toBe('idle')
})

test('clears at all nodes at once, as cluster clients send them, delete each key once', async () => {
  const deployment = await filled(1, 3, keysOf(600))
  for (const { process } of deployment.world.nodes.slice(1)) process!.server!.use((router) => router.clear(0))
  await deployment.use((router) => router.clear(0))
  await deployment.advance(2000)
  expect(deployment.routers.reduce((sum, { env }) => sum + env.tasks.status('clear').done, 0)).toBe(600)
})

describe('while a leader sorts its memtable for longer than the request timeout', () => {
  async function sorting(leader: number) {
    const deployment = await filled(1, 3, keysOf(100))
    const { runtime, clusterParts } = deployment.routers[leader]!
    const sortedAtMs = runtime.nowMs() + 2.5 * clusterParts!.localMember.timeouts.requestTimeoutMs
    const { records } = deployment.world.nodes[leader]!.strongDisk.store
    const { borrowRange } = records
    records.borrowRange = (range) => ({
      [Symbol.iterator]: () =>
        Object.assign(borrowRange(range)[Symbol.iterator](), { prepareStep: () => runtime.nowMs() >= sortedAtMs }),
    })
    return { deployment, isSorted: () => runtime.nowMs() >= sortedAtMs }
  }

  test.each([0, 2])('a count and a listing wait for node %i', async (leader) => {
    const { deployment, isSorted } = await sorting(leader)
    let listed = 0
    const [counted] = await deployment.use((router) =>
      Promise.all([router.count({ database: 0 }), router.visit({ purpose: 'counted' }, () => ++listed > 0)]),
    )
    expect([counted, listed, isSorted()]).toEqual([100, 100, true])
  })

  test('a reader of old history waits too, and no scan sorts the rest in one turn', async () => {
    const deployment = await cluster(1, 3)
    await deployment.use(({ history }) => history.set({}))
    await deployment.advance(10)
    const since = deployment.routers[0]!.runtime.wallMs()
    await write(deployment, keysOf(20))
    await deployment.advance(10_000)
    const { runtime, clusterParts } = deployment.routers[2]!
    const sortedAtMs = runtime.nowMs() + 2.5 * clusterParts!.localMember.timeouts.requestTimeoutMs
    deployment.world.nodes[2]!.strongDisk.store.records.prepareScan = () => runtime.nowMs() >= sortedAtMs
    const { changes } = await deployment.use(({ history }) => history.read({ since }))
    expect([changes.length, runtime.nowMs() >= sortedAtMs]).toEqual([20, true])
  })

  test('a listing still times out if the majority is lost', async () => {
    const { deployment } = await sorting(2)
    const { world, routers } = deployment
    for (const node of world.nodes.slice(1))
      world.after(routers[0]!.localMember!.timeouts.requestTimeoutMs, () => node.kill())
    await expect(deployment.use(({ clusterParts }) => clusterParts!.scans.list({ limit: 10 }))).rejects.toMatchObject({
      code: 'CASKADE_UNAVAILABLE',
    })
  })
})
