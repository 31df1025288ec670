import { lazyImport } from '@caskade/engine/internal'
import { storeStats } from '../routing/member/store-stats.js'
import type { Checkup } from './checkup.js'
import { metricSources } from './metric-sources.js'
import type { Metrics } from './metrics/node-metrics.js'
import { nodeStatus, nodeTransitWarnings } from './node-status.js'
import type { ReadinessScope } from './readiness.js'
import type { ReportedNode } from './reported-node.js'

const loadMetrics = lazyImport(() => import('./metrics/node-metrics.js'))
const loadCheckup = lazyImport(() => import('./checkup.js'))

/** The node's readiness, status and metrics, as the HTTP routes need them. */
export interface NodeProbes {
  /** Returns the reasons why the node is not ready, or an empty list if it is ready. */
  notReadyReasons(scope: ReadinessScope): string[]
  /** Returns the reason why the node must refuse all clients, or `undefined` if it may serve them. */
  refusal(): string | undefined
  needsLogin(): boolean
  metrics(): Promise<{ type: string; text: string }>
  status(): Promise<object>
  checkup(): Promise<Checkup>
}

/** Creates a node's probes. The metrics and checkup modules are loaded on first use, so that the node starts faster. */
export function nodeProbes(node: ReportedNode): NodeProbes {
  const { config, health, store, cluster, resp, partitionNotes } = node
  const stores = { directory: store.directory, stats: () => storeStats(store, node.localMember) }
  let metrics: Metrics | undefined
  return {
    notReadyReasons: (scope) => health.notReadyReasons(scope),
    refusal: () => health.refusal,
    needsLogin: () => resp.users.needsLogin,
    async metrics() {
      metrics ??= (await loadMetrics()).createMetrics(metricSources(node))
      return { type: metrics.type, text: await metrics.text() }
    },
    status: () => nodeStatus(node),
    checkup: async () => ({
      ...(await (await loadCheckup()).checkup(config, stores, cluster, node.connections, resp.runId)),
      refusal: health.refusal,
      closure: resp.gate.closure?.reason,
      userRisks: resp.users.risks,
      transit: nodeTransitWarnings(node),
      partitionNotes: partitionNotes?.report(),
      rueidisSeenAt: resp.rueidisSeenAt,
    }),
  }
}
