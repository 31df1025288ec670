import type { Topology } from '@caskade/cluster/internal'
import type { Router } from '@caskade/server/simulated'
import { expect } from 'vitest'
import { cluster } from './deployments.js'
import type { Deployment } from './range-job-deployments.js'

export const kinds = {
  strong: { kind: 'strong' },
  lww: { kind: 'multi-master', rule: 'lww' },
  siblings: { kind: 'multi-master', rule: 'siblings' },
  small: { kind: 'multi-master', rule: 'lww', r: 1, w: 1 },
} as const
export type Kind = keyof typeof kinds

/** Gives the prefix a bucket of this kind, or deletes its bucket. Resolves once the move has begun. */
export const change = ({ use }: Deployment, prefix: string, kind: Kind | 'none', node = 0): Promise<unknown> =>
  use(
    ({ buckets }): Promise<unknown> =>
      kind === 'none' ? buckets.delete(prefix) : buckets.put(prefix, kinds[kind], true),
    node,
  )

export async function withBuckets(layout: Record<string, Kind>, seed = 1, nodes = 3): Promise<Deployment> {
  const deployment = await cluster(seed, nodes)
  for (const [prefix, kind] of Object.entries(layout)) await change(deployment, prefix, kind)
  return deployment
}

/** Lets time pass until the move is in this state. */
export async function until({ world }: Deployment, isReached: (move: Topology['keyMove']) => boolean): Promise<void> {
  await world.run(world.nowMs + 120_000, () => isReached(world.topology!.keyMove))
  expect(isReached(world.topology!.keyMove), JSON.stringify(world.topology!.keyMove)).toBe(true)
}

export async function ended(deployment: Deployment): Promise<void> {
  await until(deployment, (move) => move === undefined)
  await deployment.advance(100)
}

type Range = Parameters<Router['visit']>[0]
type Entry = Awaited<ReturnType<Router['list']>>['entries'][number]

export async function entriesOf(router: Router, range: Range = {}): Promise<Entry[]> {
  const entries: Entry[] = []
  await router.visit({ database: 0, keysOnly: false, ...range }, (entry) => entries.push(entry) > 0)
  return entries
}

export const namesOf = (entries: readonly Entry[]): string[] => entries.map(({ key }) => Buffer.from(key).toString())

/** Returns the keys that have a value in each store that holds any, whether they belong there or not. */
export function keysByStore({ use }: Deployment): Promise<Record<string, string[]>> {
  return use(async ({ clusterParts, localMember }) => {
    const all = { gte: new Uint8Array(), lt: undefined }
    const stores: Record<string, string[]> = { strong: [] }
    for (let after: Uint8Array | undefined = all.gte; after !== undefined;) {
      const page: Awaited<ReturnType<Router['list']>> = await clusterParts!.scans.page({ database: 0, after })
      stores.strong!.push(...namesOf(page.entries))
      after = page.last
    }
    const { buckets, prefixes = [] } = localMember!.node.topology!
    for (const replication of buckets) {
      const bucket = { replication } as Parameters<NonNullable<typeof clusterParts>['bucketKeys']['fromKeyIndexes']>[0]
      const read = () => clusterParts!.bucketKeys.fromKeyIndexes(bucket, all, 10_000)
      while ((await read()) === undefined) await localMember!.runtime.sleep(100)
      const { keys, last } = (await read())!
      expect(last).toBeUndefined()
      const name = prefixes.find(({ multiMaster }) => multiMaster === replication.name)?.prefix ?? 'deleted'
      stores[name] = [...(stores[name] ?? []), ...keys.map((key) => Buffer.from(key).toString())]
    }
    return Object.fromEntries(Object.entries(stores).filter(([, keys]) => keys.length > 0))
  })
}
