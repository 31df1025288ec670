import { expect, test } from 'vitest'
import { partitionOf } from '../clusters/caskade-cluster.js'
import { cluster } from '../clusters/deployments.js'
import { keysOf, write } from '../clusters/range-job-deployments.js'

test.each(['strong', 'multi-master'] as const)(
  'a range of %s keys within one hash tag needs only the replicas of that tag',
  async (kind) => {
    const deployment = await cluster(1, 8)
    const { world, use } = deployment
    if (kind === 'multi-master') await use(({ clusterParts }) => clusterParts!.bucketSettings.put('', { kind }))
    const room = keysOf(9, (i) => `{room}${i}`)
    await write(deployment, [...room, ...keysOf(40)])
    await deployment.advance(2000)
    const replicas = world.topology!.claim[partitionOf(room[0]!)]!.map((member) => member - 1)
    for (const node of world.nodes) if (!replicas.includes(node.index)) node.pause()
    const at = replicas[0]!
    const listed = async (range: object): Promise<string[]> => {
      const { entries } = await use((router) => router.list({ database: 0, ...range }), at)
      return entries.map(({ key }) => Buffer.from(key).toString())
    }
    const beganMs = world.nowMs
    const prefix = Buffer.from('{room}')
    expect(await listed({ prefix, reverse: true })).toEqual(room.toReversed())
    expect(await listed({ gte: Buffer.from('{room}3'), lt: Buffer.from('{room}5') })).toEqual(room.slice(3, 5))
    expect(await use((router) => router.count({ database: 0, prefix }), at)).toBe(9)
    await use((router) => router.deletePrefix(prefix, {}, {}), at)
    expect(await listed({ prefix })).toEqual([])
    expect(world.nowMs - beganMs, 'no request has waited for another node').toBeLessThan(1000)
    await expect(listed({ prefix: Buffer.from('{room') })).rejects.toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
  },
)
