import { buildRing, type Topology } from '@caskade/cluster/internal'
import { kindNames } from '../../routing/request/operation-kinds.js'
import { isOver } from './ended-warnings.js'
import { HealthTracker } from './health-tracker.js'
import { topKeys } from './hot-keys.js'
import type { LiveSources } from './live-view.js'
import type { NodeSample } from './node-sampler.js'
import { rateOf } from './rates.js'
import { TransferTracker } from './transfer-tracker.js'
import type { RankedKey, Ring, Update } from './update.js'

const warningsMax = 50

/** Builds each update for the admin page by collecting and merging the samples of all nodes. */
export class UpdateBuilder {
  readonly #sources: LiveSources
  readonly #healthTracker = new HealthTracker()
  readonly #transfers = new TransferTracker()
  /**
   * The current partition placement on the hash ring. It stays the same object until the topology changes, so
   * `LiveView` can compare it by identity.
   */
  #ring: Ring
  /**
   * The latest statistics received from each live node. If a busy node responds too late for an update, the admin page
   * still shows its progress and warnings from here.
   */
  readonly #lastSamples = new Map<number, NodeSample>()
  #epoch: number | undefined

  constructor(sources: LiveSources) {
    this.#sources = sources
    this.#ring = { owners: Array.from({ length: sources.localMember?.partitionCount ?? 1 }, () => [1]), tokens: {} }
  }

  async next(): Promise<Update> {
    const { cluster, localMember, config, store } = this.#sources
    const topology = localMember?.node.topology
    const report = await cluster.report()
    const samples = await cluster.samples(report)
    if (topology !== undefined && topology.epoch !== this.#epoch) this.#ring = ringOf(topology)
    this.#epoch = topology?.epoch
    for (const { node, state } of report.nodes) if (state === 'dead') this.#lastSamples.delete(node)
    for (const [node, sample] of samples) this.#lastSamples.set(node, sample)
    const at = config.clock()
    const all = [...samples.values()]
    const nodes = report.nodes.map((node) => {
      const sample = samples.get(node.node)
      return { ...node, ...(sample && { perSecond: rateOf(sample.byKind).perSecond, storage: sample.storage }) }
    })
    const transfers = topology ? this.#transfers.next(this.#ring.owners, topology.target, this.#lastSamples, at) : []
    return {
      at,
      ...(store.clock.offsetMs > 0 && { storeAheadMs: store.clock.offsetMs }),
      self: report.node,
      isDemo: config.killDemoNode !== undefined,
      ...this.#healthTracker.next({ ...report, nodes }, transfers, at),
      total: rateOf(all.flatMap(({ byKind }) => byKind)),
      byKind: kindNames.map((_, i) => rateOf(all.map(({ byKind }) => byKind[i]!))),
      errorsPerSecond: all.reduce((sum, { errorsPerSecond }) => sum + errorsPerSecond, 0),
      nodes,
      transfers,
      hotKeys: combined(all, 'hotKeys', (a, b) => a + b),
      bigKeys: combined(all, 'bigKeys', Math.max),
      warnings: [...this.#lastSamples]
        .flatMap(([node, { warnings }]) =>
          warnings.map((warning) => ({ ...warning, node, isOver: isOver(warning, node, { ...report, nodes }) })),
        )
        .sort((a, b) => b.at - a.at)
        .slice(0, warningsMax),
      ring: this.#ring,
    }
  }
}

function combined(
  samples: NodeSample[],
  list: 'hotKeys' | 'bigKeys',
  combine: (a: number, b: number) => number,
): RankedKey[] {
  const amounts = new Map<string, number>()
  for (const sample of samples)
    for (const { key, amount } of sample[list]) amounts.set(key, combine(amounts.get(key) ?? 0, amount))
  return topKeys(amounts)
}

function ringOf({ rows, members }: Topology): Ring {
  const positionsOf = (tokens: Uint32Array) => Array.from(tokens, (token) => Number((token / 2 ** 32).toFixed(4)))
  return {
    owners: rows.map((each) => {
      const { leader, owners } = each.at(-1)!
      return [leader, ...owners.filter((replica) => replica !== leader)]
    }),
    tokens: Object.fromEntries(members.map((member) => [member.number, positionsOf(buildRing([member]).tokens)])),
  }
}
