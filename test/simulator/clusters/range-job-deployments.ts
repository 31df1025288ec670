import { vi } from 'vitest'
import { linkOf } from '../world/network.js'
import type { World } from '../world/world.js'
import type { cluster } from './deployments.js'

export type Deployment = Awaited<ReturnType<typeof cluster>>

export const nobody = { session: undefined, context: undefined, setSession() {}, setContext() {} }
export const keysOf = (count: number, name = (i: number) => `{${i}}marker`) =>
  Array.from({ length: count }, (_, i) => name(i))
export const count = ({ use }: Deployment) => use((router) => router.count({ database: 0 }))
export const clear = ({ use }: Deployment) => use((router) => router.clear(undefined))

export function write({ use }: Deployment, keys: string[], value = Buffer.from('{"n":1}')): Promise<unknown> {
  const put = { type: 'put' as const, value, tag: 0, expiresAt: 0, ttlMs: 0, conditions: [] }
  const puts = keys.map((key) => ({ ...put, key: Buffer.from(key) }))
  return use((router) => router.writePerPartition(puts, {}, nobody))
}

/** For each node: the records that it scans, and the keys in the frames that it receives. */
export async function workOf({ world }: Deployment, run: () => Promise<unknown>) {
  const work = world.nodes.map((node) => {
    const counts = { scanned: 0, received: 0 }
    const { records } = node.strongDisk.store
    const [borrowRange, receive] = [records.borrowRange, node.receive.bind(node)]
    vi.spyOn(records, 'borrowRange').mockImplementation(function* (range) {
      for (const record of borrowRange(range)) {
        counts.scanned++
        yield record
      }
    })
    const replicas = node.process!.server!.member.replicaStore!
    const visit = replicas.visit.bind(replicas)
    vi.spyOn(replicas, 'visit').mockImplementation((partition, after, prefix, visitor, skips) =>
      visit(partition, after, prefix, (key, record) => ++counts.scanned > 0 && visitor(key, record), skips),
    )
    vi.spyOn(node, 'receive').mockImplementation((from, frame) => {
      counts.received += Buffer.from(frame).toString('latin1').split('marker').length - 1
      receive(from, frame)
    })
    return counts
  })
  await run().finally(() => vi.restoreAllMocks())
  return { work, busiest: Math.max(...work.map(({ scanned, received }) => scanned + received)) }
}

export const linksOf = (world: World, node: number, others = world.nodes.map(({ index }) => index)) =>
  new Set(others.flatMap((other) => [linkOf(node, other), linkOf(other, node)]))

/** Each strikes the third node, and returns its repair. */
export const faults: Record<string, (world: World) => () => void> = {
  killed({ nodes }) {
    nodes[2]!.kill()
    return () => nodes[2]!.start()
  },
  paused({ nodes }) {
    nodes[2]!.pause()
    return () => nodes[2]!.resume()
  },
  'suspended with its clocks': ({ nodes }) => nodes[2]!.suspend(),
  'cut off': (world) => world.network.cut(linksOf(world, 2)),
  'behind a link that delays frames': (world) =>
    world.network.disturb(linksOf(world, 2, [0]), { loss: 0, reorder: 0, delay: 0.05, delayMs: 1500 }),
  drained(world) {
    world.change(0, { type: 'drain', member: 3 }, '0123456789abcdef', 5000)
    return () => {}
  },
}
