// A cluster whose nodes are in several processes, begin with the same topology, and keep its leaders.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { foundTogether } from '@caskade/cluster/internal'

type Founder = Parameters<typeof foundTogether>[0][number]
export type FounderInfo = Omit<Founder, 'begin'>
export type FirstTopology = Parameters<Founder['begin']>

/** The URL of a module of the cluster package in the checkout of `program`, which is its compiled server. */
export const clusterModule = (program: string, path: string): string =>
  pathToFileURL(join(program, `../../../packages/cluster/dist/${path}.js`)).href

/** Drops this process's proposals to change leaders. Nodes that start on one core may take each other for dead. */
export async function fixLeaders(program: string): Promise<void> {
  const { prototype } = (await import(clusterModule(program, 'coordination/coordination'))).Coordination
  const { change } = prototype
  type Done = (result: object, now: unknown) => void
  prototype.change = function (proposal: { type: string }, id: unknown, deadlineMs: number, done: Done, now: unknown) {
    if (proposal.type === 'rows') done({ status: 'ok' }, now)
    else change.call(this, proposal, id, deadlineMs, done, now)
  }
}
