import { clockTimeOf, inTurns, lazyImport } from '@caskade/engine/internal'
import { sampledKeys } from '../keyspace/database-sizes.js'
import { storeStats } from '../routing/member/store-stats.js'
import { version } from '../version.js'
import type { Checkup } from './checkup.js'
import type { MetricSources, Metrics } from './metrics/node-metrics.js'
import { nodeStatus, nodeTransitWarnings, taskStatuses } from './node-status.js'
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
    }),
  }
}

/** Connects the Prometheus metrics to a node's components. */
function metricSources(node: ReportedNode): MetricSources {
  const { startedAt, health, store, router, localMember, cluster, clusterClock, certificate, backups, scrub, resp } =
    node
  return {
    version,
    startedAtSeconds: startedAt / 1000,
    http: node.http(),
    resp,
    connections: node.connections,
    stats: () => storeStats(store, localMember),
    userKeys: () => inTurns(router.runtime, sampledKeys(store)),
    loopDelay: health.loopDelay,
    ready: () => health.isReady,
    backups,
    isCollectionStopped: () => localMember?.node.repairState?.isCollectionStopped ?? false,
    requestPaths: () => localMember?.node.requestPaths ?? { packed: 0, general: 0 },
    cluster: () => cluster.overview,
    clockOffsetMs: () => localMember?.node.clockOffsetMs ?? 0,
    timeAheadMs: () => localMember?.node.stuckAheadMs ?? 0,
    certificateExpiresAt: () => certificate?.expiresAt ?? 0,
    brokenLinks: () => localMember?.node.brokenLinks.length ?? 0,
    backlogBytes: () => localMember?.node.strong?.backlogBytes ?? 0,
    sharedReads: () => localMember?.node.strong?.sharedReads ?? 0,
    stalledPartitions: () => localMember?.node.strong?.stalledPartitions.length ?? 0,
    damage: () => localMember?.node.files?.damage,
    history: () => router.history.stats(clusterClock.now()),
    eviction: router.eviction,
    tasks: () => taskStatuses(router),
    scrubbedAt: () => clockTimeOf(store.clock.steps, scrub.endedAt),
  }
}
