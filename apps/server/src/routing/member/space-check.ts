import type { TopologyChange } from '@caskade/cluster'
import type { DiskSpace, Topology } from '@caskade/cluster/internal'
import type { Shortage, SpacePlan, SpaceReport } from '@caskade/cluster/internal/changes'
import { lazyImport } from '@caskade/engine/internal'
import { RequestError } from '../../keyspace/request-error.js'
import { bytesText } from '../../number-text.js'
import { type DeferrableRequest, retryUntilSorted } from './deferrable-request.js'
import type { LocalMember } from './local-member.js'

const loadChanges = lazyImport(() => import('@caskade/cluster/internal/changes'))

interface SpaceRequest extends DeferrableRequest {
  readonly about: 'space'
}

/**
 * Refuses topology changes whose copies do not fit on the disks. Every request that changes
 * the members, the replication factor or a bucket's `n` calls it before it commits anything. It collects the nodes'
 * measurements, and `planSpace` decides.
 */
export class SpaceCheck {
  readonly #localMember: LocalMember

  constructor(localMember: LocalMember) {
    this.#localMember = localMember
    localMember.peers.handlers.set('space', ({ canWait = false }: SpaceRequest) =>
      localMember.node.spaceReport(canWait),
    )
  }

  /**
   * Returns the plan for the changes, or throws CASKADE_BAD_REQUEST if they do not fit. `newDisks` are the disks of the
   * nodes that the changes add, in their order.
   */
  async check(
    topology: Topology,
    changes: readonly TopologyChange[],
    newDisks: readonly (DiskSpace | undefined)[] = [],
  ): Promise<SpacePlan> {
    const { planSpace } = await loadChanges()
    const reports = await this.#reports()
    // A node that has stopped answering counts as dead, even if the failure detector has not noticed yet.
    const dead = topology.members.map(({ number }) => number).filter((number) => !reports.has(number))
    for (const [i, disk] of newDisks.entries()) reports.set(topology.nextMember + i, { disk })
    const plan = planSpace(topology, changes, reports, dead)
    const refused = plan.shortages.filter(({ isRefused }) => isRefused)
    if (refused.length === 0) return plan
    const nameOf = (node: number) => (node < topology.nextMember ? `node ${node}` : `the new node ${node}`)
    throw spaceRefusal(refused.map((shortage) => shortageText(shortage, shortage.nodes.map(nameOf).join(' and '))))
  }

  async #reports(): Promise<Map<number, SpaceReport>> {
    const localMember = this.#localMember
    const { node, runtime, livingOthers } = localMember
    const own = await retryUntilSorted(runtime, (canWait) => node.spaceReport(canWait))
    // A standalone node becomes member 1.
    const reports = new Map([[node.member || 1, own]])
    const ask = async (member: number): Promise<void> => {
      const report = await retryUntilSorted(runtime, (canWait) =>
        localMember.peers.callNode<SpaceReport | null>(member, { about: 'space', canWait } as SpaceRequest),
      )
      if (report !== undefined) reports.set(member, report)
    }
    await Promise.all(livingOthers.map(ask))
    return reports
  }
}

/** Says what a disk lacks. `owner` names the nodes that use it. */
export const shortageText = (
  { copyBytes, neededBytes, freeBytes }: Pick<Shortage, 'copyBytes' | 'neededBytes' | 'freeBytes'>,
  owner: string,
): string =>
  `the disk of ${owner} needs ${bytesText(neededBytes)} free (${bytesText(copyBytes)} for copies, ` +
  `${bytesText(neededBytes - copyBytes)} of headroom for clients' writes), but has ${bytesText(freeBytes)}`

export const spaceRefusal = (shortages: readonly string[]): RequestError =>
  new RequestError(
    'CASKADE_BAD_REQUEST',
    'the new replicas do not fit on disk, so nothing was changed: ' +
      `${shortages.join('; ')}. Enlarge the disk, add nodes, or delete data and run "caskade compact"`,
  )
