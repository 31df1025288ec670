import { expect, test } from 'vitest'
import { defaultNodeConfig } from '../port/node-config.js'
import { ModelReplicaStore } from '../testing/model-replica-store.js'
import { SmallCluster, text } from '../testing/small-cluster.js'
import { HintStore } from './hint-store.js'

/** Member 3 is unreachable and misses 20 writes. */
function away(options: ConstructorParameters<typeof SmallCluster>[0] = {}): SmallCluster {
  const cluster = new SmallCluster(options)
  cluster.verdicts.set(3, 'dead')
  cluster.link = (from, to) => from !== 3 && to !== 3
  for (let i = 0; i < 20; i++) expect(cluster.put(1, `k${i}`, 'v')).toMatchObject({ status: 'ok' })
  return cluster
}

function back(cluster: SmallCluster): void {
  cluster.verdicts.clear()
  cluster.link = () => true
}

const missing = (cluster: SmallCluster) =>
  Array.from({ length: 20 }, (_, i) => cluster.stored(3, `k${i}`)).filter((record) => record === undefined).length

test('writes that an owner missed are kept as hints and sent when it is back', () => {
  const cluster = away()
  expect(cluster.nodes[1]!.hints.targets.get(3)).toBe(20)
  const { actor } = cluster.nodes[1]!.epoch
  back(cluster)
  cluster.run(1000)
  expect(missing(cluster)).toBe(0)
  expect(cluster.nodes[1]!.hints.bytes).toBe(0)
  // The records themselves are still on this node, so no dot is forgotten.
  expect(cluster.nodes[1]!.epoch.actor).toBe(actor)
})

test('hints survive a restart, and a hint is sent again if its acknowledgement is lost', () => {
  const cluster = away()
  cluster.stores[1]!.sync()
  cluster.crash(1)
  expect(cluster.nodes[1]!.hints.targets.get(3)).toBe(20)
  back(cluster)
  cluster.link = (from, to) => !(from === 3 && to === 1)
  cluster.run(500)
  expect(missing(cluster)).toBe(0)
  expect(cluster.nodes[1]!.hints.targets.get(3)).toBe(20)
  back(cluster)
  cluster.run(4000)
  expect(cluster.nodes[1]!.hints.bytes).toBe(0)
})

test('a hint waits until a crash can no longer make this node give its dot to another write', () => {
  const cluster = new SmallCluster({ slowStores: true })
  cluster.verdicts.set(3, 'dead')
  cluster.ask(1, { type: 'put', key: text('k'), value: text('old') })
  cluster.run(10)
  cluster.verdicts.clear()
  cluster.run(2000)
  expect(cluster.stored(3, 'k')).toBeUndefined()
  cluster.stores[1]!.becomeDurable()
  cluster.run(2000)
  expect(cluster.stored(3, 'k')).toBeDefined()
})

test('hints are sent with a limit on bytes per second', () => {
  const cluster = away({ config: { hintReplayBytesPerSecond: 1000 } })
  back(cluster)
  cluster.run(1000)
  expect(missing(cluster)).toBeGreaterThan(5)
  cluster.run(4000)
  expect(missing(cluster)).toBe(0)
})

test('hints are limited by bytes and by age', () => {
  const full = away({ config: { hintBytesMax: 1000 } })
  expect(full.nodes[1]!.hints.bytes).toBeLessThanOrEqual(1000)
  expect(full.nodes[1]!.hints.targets.get(3)).toBeLessThan(20)

  const old = away()
  old.run(200)
  old.wallMs += defaultNodeConfig.hintAgeMaxMs + 1
  old.run(200)
  expect(old.nodes[1]!.hints.bytes).toBe(0)
  expect(old.nodes[1]!.hintReplay.expired).toBe(20)
})

test('an acknowledgement does not remove a hint into which a later write was merged', () => {
  const cluster = away()
  const { hints } = cluster.nodes[1]!
  const [first] = hints.page(3, undefined, 1)
  cluster.put(1, 'k0', 'newer')
  cluster.run(300)
  expect(hints.targets.get(3)).toBe(20)
  expect(hints.holds(first!)).toBe(false)
})

test('a restarted node counts the bytes of its hints', () => {
  const store = new ModelReplicaStore()
  const hints = new HintStore(store, 1 << 20)
  const key = Uint8Array.of(0, 0, ...text('k'))
  hints.put(5, 7, key, text('record'), 1000)
  hints.put(5, 7, key, text('longer record'), 2000)
  hints.put(6, 7, key, text('record'), 3000)
  const reopened = new HintStore(store, 1 << 20)
  expect(reopened.bytes).toBe(hints.bytes)
  expect([...reopened.targets]).toEqual([
    [5, 1],
    [6, 1],
  ])
  const [hint] = reopened.page(5, undefined, 10)
  expect(hint).toMatchObject({ target: 5, partition: 7, keptAtMs: 1000 })
  expect([...hint!.key]).toEqual([...key])
  reopened.remove(hint!)
  expect([...reopened.targets.keys()]).toEqual([6])
})

test('a hint that is too old stays until any owner is back and has it', () => {
  const cluster = new SmallCluster({ nodes: 4, owners: [1, 2, 3] })
  for (const owner of [1, 2, 3]) cluster.verdicts.set(owner, 'dead')
  cluster.link = () => false
  expect(cluster.put(4, 'k', 'v', { level: 'eventual', w: 1 })).toMatchObject({ status: 'ok' })
  expect([...cluster.nodes[4]!.hints.targets.keys()]).toContain(1)
  cluster.wallMs += defaultNodeConfig.hintAgeMaxMs + 1
  cluster.run(500)
  expect(cluster.nodes[4]!.hints.bytes).toBeGreaterThan(0)
  // Member 2 returns, but not member 1, for which the hint was kept.
  cluster.verdicts.delete(2)
  cluster.link = (from, to) => ![1, 3].includes(from) && ![1, 3].includes(to)
  cluster.run(1000)
  expect(cluster.stored(2, 'k')).toBeDefined()
  expect(cluster.nodes[4]!.hints.bytes).toBe(0)
})

test('a hint for a former owner waits until the move has ended', () => {
  const cluster = new SmallCluster({ nodes: 5, owners: [1, 2, 3] })
  for (const owner of [1, 2, 3]) cluster.verdicts.set(owner, 'dead')
  cluster.link = () => false
  cluster.put(4, 'k', 'v', { level: 'eventual', w: 1 })
  cluster.link = (from, to) => ![1, 2, 3].includes(from) && ![1, 2, 3].includes(to)
  const moving = { partition: 0, to: [5, 2, 3], phase: 'readOld' } as const
  cluster.wallMs += defaultNodeConfig.hintAgeMaxMs + 1
  cluster.adopt({ ...cluster.topology, epoch: 2, moves: [moving], changedAt: [2] })
  cluster.run(1000)
  // If the move were aborted now, member 5 would drop its records.
  expect(cluster.stored(5, 'k')).toBeUndefined()
  cluster.adopt({ ...cluster.topology, epoch: 3, claim: [[5, 2, 3]], target: [[5, 2, 3]], moves: [], changedAt: [3] })
  cluster.run(1000)
  expect(cluster.stored(5, 'k')).toBeDefined()
})
