import type { Topology } from '@caskade/cluster/internal'
import { ciCases, rounds } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { change, ended, type Kind, keysByStore, until, withBuckets } from '../clusters/move-deployments.js'
import { keysOf, linksOf, write } from '../clusters/range-job-deployments.js'
import { MoveLoad } from '../loads/move-load.js'
import { ModelDisk } from '../world/disk.js'
import type { World } from '../world/world.js'

type Move = Topology['keyMove']

const directions: [Kind, Kind][] = [
  ['strong', 'lww'],
  ['lww', 'strong'],
]

/** Each is reached after the first window, so that both stores have keys. */
const steps: Record<string, (move: Move) => boolean> = Object.fromEntries(
  ['held', 'closed', 'switched', undefined].map((phase) => [
    phase ?? 'open',
    (move: Move) => move === undefined || (move.keysMoved > 0 && move.window?.phase === phase),
  ]),
)

const replicaStoresOf = (world: World) =>
  world.nodes.flatMap(({ disk }) => (disk instanceof ModelDisk ? disk.store : []))

/** Each strikes a node, and returns its repair. */
const faults: Record<string, (world: World, node: number) => () => void> = {
  kill({ nodes }, node) {
    nodes[node]!.kill()
    return () => nodes[node]!.start()
  },
  stall({ nodes }, node) {
    nodes[node]!.pause()
    return () => nodes[node]!.resume()
  },
  'power cut'({ nodes }, node) {
    nodes[node]!.crash()
    return () => nodes[node]!.start()
  },
  'network cut': (world, node) => world.network.cut(linksOf(world, node)),
}

test.each(directions)('from %s to %s, no request fails or waits long', async (from, to) => {
  const deployment = await withBuckets({ '{m-': from })
  const load = new MoveLoad(deployment.world, '{m-', 1)
  await load.start()
  await change(deployment, '{m-', to)
  await ended(deployment)
  expect(await load.check()).toEqual([])
  expect(load.counts.failed).toBe(0)
  expect(load.counts.answered).toBeGreaterThan(200)
  expect(load.counts.longestMs).toBeLessThan(500)
})

const cases = Object.keys(faults).flatMap((fault) => directions.map(([from, to]) => [fault, from, to] as const))

test.each(ciCases(cases, 0, 3, 4))(
  'with a %s at each step from %s to %s, each key has one order',
  { timeout: 600_000 },
  async (fault, from, to) => {
    for (let seed = 1; seed <= rounds(4, 1); seed++) {
      const deployment = await withBuckets({ '{other': 'strong' }, seed)
      const { world } = deployment
      // The first node runs the move.
      const strikes = Object.keys(steps).flatMap((step) => [0, 2].map((node) => [step, node] as const))
      for (const [round, [step, node]] of strikes.entries()) {
        const prefix = `{m${round}-`
        await change(deployment, prefix, from)
        const load = new MoveLoad(world, prefix, 100 * seed + round)
        await load.start()
        await change(deployment, prefix, to)
        await until(deployment, steps[step]!)
        expect(world.topology!.keyMove).toBeDefined()
        await deployment.advance((7 * (seed + round)) % (step === 'closed' ? 40 : 5))
        const repair = faults[fault]!(world, node)
        await deployment.advance((seed + round) % 2 === 0 ? 300 : 3000)
        repair()
        await ended(deployment)
        await deployment.advance(1500)
        expect(await load.check(), `seed ${seed}, node ${node}, when ${step}`).toEqual([])
      }
      const stores = await keysByStore(deployment)
      if (to === 'lww') expect(stores.strong).toBeUndefined()
    }
  },
)

test.each(directions)('a move from %s to %s can be reversed at each step', { timeout: 600_000 }, async (from, to) => {
  const deployment = await withBuckets({ '{other': 'strong' })
  for (const [round, [step, isReached]] of Object.entries(steps).entries()) {
    const prefix = `{m${round}-`
    await change(deployment, prefix, from)
    const load = new MoveLoad(deployment.world, prefix, round, 2)
    await load.start()
    await change(deployment, prefix, to)
    await until(deployment, isReached)
    await change(deployment, prefix, from, 1)
    await ended(deployment)
    expect(await load.check(), step).toEqual([])
  }
  const homes = Object.keys(await keysByStore(deployment))
  expect(homes).toEqual(from === 'strong' ? ['strong'] : ['{m0-', '{m1-', '{m2-', '{m3-'])
})

test.each(directions.flatMap((each) => Object.keys(steps).map((step) => [...each, step] as const)))(
  'from %s to %s, a power cut of all nodes when %s loses no key',
  async (from, to, step) => {
    const deployment = await withBuckets({ '{m-': from })
    const { world } = deployment
    const keys = keysOf(80, (i) => `{m-${i}}`).sort()
    await write(deployment, keys)
    await deployment.use((router) => router.env.cluster!.sync())
    await deployment.advance(500)
    for (const store of replicaStoresOf(world)) store.deferFsyncs()
    await change(deployment, '{m-', to)
    await until(deployment, steps[step]!)
    await deployment.advance(step === 'switched' ? 0 : 30)
    for (const store of replicaStoresOf(world)) store.losePower()
    for (const node of world.nodes) node.crash()
    for (const node of world.nodes) node.start()
    await ended(deployment)
    expect(await keysByStore(deployment)).toEqual({ [to === 'strong' ? 'strong' : '{m-']: keys })
  },
)
