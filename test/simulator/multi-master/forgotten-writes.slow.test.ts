import type { TopologyChange } from '@caskade/cluster'
import { expect, test } from 'vitest'
import { partitionOf } from '../clusters/caskade-cluster.js'
import { cluster } from '../clusters/deployments.js'
import type { ModelDisk } from '../world/disk.js'

const timeout = 120_000

/**
 * Five nodes. A counter is at 2, but only two of its replicas have acknowledged that. `forgetful` has then lost power and
 * is back, and `holder` is dead. Requests go to a node that is no replica.
 */
async function withDeadHolder() {
  const { world, use, advance } = await cluster(1, 5)
  await use(({ clusterParts }) => clusterParts!.bucketSettings.put('m:', { kind: 'multi-master' }))
  const key = 'm:counter'
  const partition = partitionOf(key)
  const replicas = world.topology!.claim[partition]!.map((member) => world.nodes[member - 1]!)
  const [forgetful, holder, absent] = replicas as [(typeof replicas)[0], (typeof replicas)[0], (typeof replicas)[0]]
  const other = world.nodes.find((node) => !replicas.includes(node))!
  const command = async (...words: string[]): Promise<string> => {
    let reply: string | undefined
    other.process!.server!.call(words, (text) => (reply = text))
    await world.run(world.nowMs + 10_000, () => reply !== undefined)
    return reply!.trim().split('\r\n').at(-1)!
  }
  expect(await command('INCR', key)).toBe(':1')
  await advance(500)
  absent.stop()
  await advance(3000)
  const { store } = forgetful.disk as ModelDisk
  store.deferFsyncs()
  expect(await command('INCR', key)).toBe(':2')
  store.losePower()
  forgetful.kill()
  holder.kill()
  for (const node of [absent, forgetful]) node.start()
  await advance(10_000)
  const change = (made: TopologyChange) => world.change(other.index, made, '0123456789abcdef', 5000)
  const repair = () => forgetful.process!.node!.repair
  expect([store.forgottenWrites, repair().verification.awaited.get(partition)]).toEqual([1, holder.index + 1])
  return { world, advance, command, key, partition, holder, repair, change }
}

test('plain requests go on without the dead replica, and conditional writes wait until it returns', {
  timeout,
}, async () => {
  const { advance, command, key, holder, repair } = await withDeadHolder()
  expect([await command('GET', key), await command('SET', `${key}2`, 'v')]).toEqual(['1', '+OK'])
  for (const words of [
    ['INCR', key],
    ['EXPIRE', key, '60'],
  ])
    expect(await command(...words)).toMatch(/^-TRYAGAIN/)
  expect(repair().blockedReason).toContain(`only node ${holder.index + 1} may have some of them`)
  expect(repair().partitionsWithLosses).toBeGreaterThan(0)
  holder.start()
  await advance(5000)
  expect([await command('INCR', key), repair().partitionsWithLosses, repair().blockedReason]).toEqual([
    ':3',
    0,
    undefined,
  ])
})

test('once the dead replica is removed, conditional writes go on, and the loss stays reported', {
  timeout,
}, async () => {
  const { world, advance, command, key, partition, holder, repair, change } = await withDeadHolder()
  change({ type: 'leave', member: holder.index + 1 })
  await advance(20_000)
  expect(world.topology!.claim[partition]).not.toContain(holder.index + 1)
  expect([await command('INCR', key), repair().blockedReason]).toEqual([':2', undefined])
  expect([...repair().losses.partitions]).toContain(partition)
})

test('automatic re-replication does not drop a dead replica that may have the only copy', { timeout }, async () => {
  const { world, advance, command, key, partition, holder, change } = await withDeadHolder()
  change({ type: 'markOut', members: [holder.index + 1], dead: [holder.index + 1], atMs: 1 })
  await advance(30_000)
  expect(world.topology!.members[holder.index]!.state).toBe('out')
  expect(world.topology!.claim[partition]).toContain(holder.index + 1)
  expect(await command('INCR', key)).toMatch(/^-TRYAGAIN/)
  holder.start()
  await advance(10_000)
  expect(await command('INCR', key)).toBe(':3')
})
