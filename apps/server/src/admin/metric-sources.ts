import { inTurns } from '@caskade/engine/internal'
import { sampledKeys } from '../keyspace/database-sizes.js'
import { storeStats } from '../routing/member/store-stats.js'
import { version } from '../version.js'
import type { MetricSources } from './metrics/node-metrics.js'
import { taskStatuses } from './node-status.js'
import type { ReportedNode } from './reported-node.js'

/** Connects the Prometheus metrics to a node's components. */
export function metricSources(node: ReportedNode): MetricSources {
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
    timeAheadMs: () => Math.max(0, ...Object.values(localMember?.node.futureTimes ?? {})),
    certificateExpiresAt: () => certificate?.expiresAt ?? 0,
    brokenLinks: () => localMember?.node.brokenLinks.length ?? 0,
    backlogBytes: () => localMember?.node.strong?.backlogBytes ?? 0,
    sharedReads: () => localMember?.node.strong?.sharedReads ?? 0,
    stalledPartitions: () => localMember?.node.strong?.stalledPartitions.length ?? 0,
    damage: () => localMember?.node.files?.damage,
    history: () => router.history.stats(clusterClock.now()),
    eviction: router.eviction,
    tasks: () => taskStatuses(router),
    scrubbedAt: () => scrub.endedAt,
  }
}
