import { storeStats } from '../routing/store-stats.js'
import type { Checkup } from './checkup.js'
import { metricSources } from './metric-sources.js'
import type { Metrics } from './metrics/node-metrics.js'
import { nodeStatus, nodeTransitWarnings } from './node-status.js'
import type { ReadinessScope } from './readiness.js'
import type { ReportedNode } from './reported-node.js'

/** What the HTTP port asks about its node. */
export interface NodeProbes {
  /** Empty if the node is ready. */
  notReadyReasons(scope: ReadinessScope): string[]
  /** Why the node must serve no client. */
  refusal(): string | undefined
  needsLogin(): boolean
  metrics(): Promise<{ type: string; text: string }>
  status(): Promise<object>
  checkup(): Promise<Checkup>
}

/** Metrics and the checkup are loaded on first use, so that the node starts faster. */
export function nodeProbes(node: ReportedNode): NodeProbes {
  const { config, health, store, cluster, resp, partitionNotes } = node
  const stores = { directory: store.directory, stats: () => storeStats(store, node.partitions) }
  let metrics: Metrics | undefined
  return {
    notReadyReasons: (scope) => health.notReadyReasons(scope),
    refusal: () => health.refusal,
    needsLogin: () => resp.users.needsLogin,
    async metrics() {
      metrics ??= (await import('./metrics/node-metrics.js')).createMetrics(metricSources(node))
      return { type: metrics.type, text: await metrics.text() }
    },
    status: () => nodeStatus(node),
    checkup: async () => ({
      ...(await (await import('./checkup.js')).checkup(config, stores, cluster, resp.runId)),
      refusal: health.refusal,
      userRisks: resp.users.risks,
      transit: nodeTransitWarnings(node),
      partitionNotes: partitionNotes?.report(),
    }),
  }
}
