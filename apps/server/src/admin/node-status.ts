import type { ClientAddresses } from '@caskade/cluster/internal'
import { inTurns, type TaskStatus } from '@caskade/engine/internal'
import { estimatedKeys } from '../keyspace/database-sizes.js'
import { residentMemoryBytes } from '../resident-memory.js'
import { storeStats } from '../routing/member/store-stats.js'
import { localBucketKeys, withoutReservations } from '../routing/multi-master/key-estimate.js'
import type { Router } from '../routing/router.js'
import { type TransitWarning, transitWarnings } from '../tls/transit-warnings.js'
import { version } from '../version.js'
import type { NodeSelfReport } from './cluster-schema.js'
import type { ReportedNode } from './reported-node.js'
import { damageStatus } from './scrub/damage-summary.js'
import { taskUnits } from './task-text.js'

export const taskStatuses = ({ env }: Router): TaskStatus[] =>
  Object.keys(taskUnits).map((name) => env.tasks.status(name))

/** The body of `GET /api/v1/status`. */
export async function nodeStatus(node: ReportedNode): Promise<object> {
  const { config, directory, startedAt, health, store, router, clusterClock, certificate, backups } = node
  const ports = node.ports()
  return {
    version,
    pid: process.pid,
    clockMs: config.clock(),
    uptimeSeconds: Math.round((config.clock() - startedAt) / 1000),
    ready: health.isReady,
    notReadyReasons: health.notReadyReasons('cluster'),
    directory,
    durability: config.durability,
    valueBytesMax: config.valueBytesMax,
    resp: { host: config.respHost, port: ports?.resp ?? config.respPort },
    http: { host: config.httpHost, port: ports?.http ?? config.httpPort },
    tls: certificate && { ports: ports?.tls, certificateExpiresAt: certificate.expiresAt },
    residentMemoryBytes: residentMemoryBytes(),
    store: {
      ...storeStats(store, node.localMember),
      keysEstimate: withoutReservations(await inTurns(router.runtime, estimatedKeys(store)), store, node.localMember),
    },
    ...(node.localMember?.buckets?.multiMaster.length && {
      bucketKeysEstimate: await inTurns(router.runtime, localBucketKeys(router.clusterParts)),
    }),
    backup: backups.target.reported,
    history: router.history.stats(clusterClock.now()),
    eviction: router.eviction.stats,
    bucketLimits: router.eviction.bucketStats,
    tasks: taskStatuses(router),
  }
}

/** Builds this node's entry in the cluster status. */
export function nodeSelfReport(node: ReportedNode, addresses: ClientAddresses): NodeSelfReport {
  const { health, router, localMember, clusterClock } = node
  const disk = localMember?.node.diskSpace
  return {
    version,
    ...addresses,
    ...(disk && { disk }),
    clockOffsetMs: localMember?.node.clockOffsetMs ?? 0,
    isClockCorrected: clusterClock.correctionMs !== 0,
    storedTimeAheadMs: localMember?.node.stuckAheadMs ?? 0,
    tasks: taskStatuses(router),
    refusesWrites: health.writesRefused !== undefined,
    stalledPartitions: localMember?.node.strong?.stalledPartitions ?? [],
    brokenLinks: localMember?.node.brokenLinks ?? [],
    ...damageStatus(localMember?.node.files?.damage),
    residentMemoryBytes: residentMemoryBytes(),
  }
}

/** Warnings about the node's unencrypted connections and its certificate. */
export function nodeTransitWarnings({ config, certificate, resp }: ReportedNode): TransitWarning[] {
  const advertised = resp.addresses?.tls
  return transitWarnings(config, certificate && advertised && { certificate: certificate.certificate, advertised })
}
