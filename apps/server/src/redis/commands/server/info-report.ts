import { totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { evicts, type Steps, withWorkBudget } from '@caskade/engine/internal'
import { type DatabaseSize, databaseSizes, mayHaveDatabases, withExpiries } from '../../../keyspace/database-sizes.js'
import { residentMemoryBytes } from '../../../resident-memory.js'
import { storeStats } from '../../../routing/member/store-stats.js'
import { clusterBucketKeys } from '../../../routing/multi-master/key-estimate.js'
import { redisVersion } from '../../redis-version.js'
import type { RespNode, Session } from '../../sessions/session.js'

const fewKeys = 1000
/**
 * Maximum number of records that INFO reads for an exact key count before it falls back to the store's estimate. Even a
 * store with few keys may hold many old versions of them if they are written often, as in a job queue.
 */
const countingWorkMax = 4096

type Fields = Record<string, string | number>

function humanBytes(bytes: number): string {
  let value = bytes
  for (const unit of ['B', 'K', 'M', 'G']) {
    if (value < 1024) return unit === 'B' ? `${value}B` : `${value.toFixed(2)}${unit}`
    value /= 1024
  }
  return `${value.toFixed(2)}T`
}

const seconds = (microseconds: number) => (microseconds / 1e6).toFixed(6)

/**
 * Formats one database's line of INFO keyspace. `fraction` is the share of the cluster's keys that this node holds. The
 * local counts are divided by it to estimate the cluster-wide counts.
 */
function keyspaceLine(size: DatabaseSize, fraction: number, nowMs: number): string {
  const keys = Math.round(size.keys / fraction)
  const { keys: expiring = 0, expirySum = 0 } = size.expiring ?? {}
  if (expiring === 0) return `keys=${keys},expires=0,avg_ttl=0`
  const expires = Math.min(keys, Math.max(1, Math.round(expiring / fraction)))
  return `keys=${keys},expires=${expires},avg_ttl=${Math.max(0, Math.round(expirySum / expiring - nowMs))}`
}

/** Highest `used_memory` that INFO has reported in this process. */
let usedBytesMax = 0

/** The sections of INFO, in report order. */
const sections: Record<string, (node: RespNode, isClusterClient: boolean, sizes: readonly DatabaseSize[]) => Fields> = {
  server: (node, isClusterClient) => {
    const uptime = Math.max(0, Math.floor((node.clock() - node.time.offsetMs - node.startedAt) / 1000))
    return {
      redis_version: redisVersion,
      redis_mode: isClusterClient ? 'cluster' : 'standalone',
      server_name: 'caskade',
      os: `${process.platform} ${process.arch}`,
      arch_bits: 64,
      node_version: process.versions.node,
      process_id: process.pid,
      run_id: node.runId,
      tcp_port: node.port,
      server_time_usec: (node.clock() - node.time.offsetMs) * 1000,
      uptime_in_seconds: uptime,
      uptime_in_days: Math.floor(uptime / 86_400),
    }
  },
  clients: (node) => ({
    connected_clients: node.sessions.size,
    cluster_connections: 0,
    maxclients: node.limits.clientsMax,
    blocked_clients: node.waiters.blocked.size,
    tracking_clients: node.tracking.clients.size,
    clients_held_bytes: node.clientBytes,
  }),
  memory: (node) => {
    const [rss, heapUsed] = [residentMemoryBytes(), getHeapStatistics().used_heap_size]
    const { memoryBytes } = storeStats(node.store, node.router.localMember)
    const { settings, bytes } = node.router.eviction
    // With eviction enabled, report the size that eviction limits, because monitoring tools compare `used_memory` with
    // `maxmemory`.
    const used = evicts(settings) ? (bytes ?? 0) : heapUsed + memoryBytes
    usedBytesMax = Math.max(usedBytesMax, used)
    return {
      used_memory: used,
      used_memory_human: humanBytes(used),
      used_memory_rss: rss,
      used_memory_rss_human: humanBytes(rss),
      used_memory_peak: usedBytesMax,
      used_memory_peak_human: humanBytes(usedBytesMax),
      used_memory_store: memoryBytes,
      used_memory_lua: node.scripts.usedBytes,
      used_memory_scripts: node.scripts.cache.bytes,
      number_of_cached_scripts: node.scripts.cache.bySha.size,
      total_system_memory: totalmem(),
      total_system_memory_human: humanBytes(totalmem()),
      maxmemory: settings.maxmemory,
      maxmemory_human: humanBytes(settings.maxmemory),
      maxmemory_policy: settings.policy,
    }
  },
  persistence: (node) => {
    const { diskBytes, writesRefused } = storeStats(node.store, node.router.localMember)
    const { runningSince, completedAt, lastDurationMs, latestFailed, completed, writesUnsaved } = node.backups
    const wholeSeconds = (ms: number) => Math.floor(ms / 1000)
    return {
      loading: Number(node.gate.closure?.allowsReads === false),
      rdb_changes_since_last_save: writesUnsaved,
      rdb_bgsave_in_progress: runningSince === undefined ? 0 : 1,
      rdb_last_save_time: wholeSeconds(completedAt),
      rdb_last_bgsave_status: latestFailed ? 'err' : 'ok',
      rdb_last_bgsave_time_sec: wholeSeconds(lastDurationMs),
      rdb_current_bgsave_time_sec:
        runningSince === undefined ? -1 : wholeSeconds(node.clock() - node.time.offsetMs - runningSince),
      rdb_saves: completed,
      aof_enabled: 1,
      aof_last_write_status: writesRefused === undefined ? 'ok' : 'err',
      aof_current_size: diskBytes,
    }
  },
  stats: ({ counters, pubsub, router, tracking }) => ({
    total_connections_received: counters.connectionsAccepted,
    total_commands_processed: counters.commands,
    instantaneous_ops_per_sec: counters.commandsPerSecond,
    total_net_input_bytes: counters.bytesReceived,
    total_net_output_bytes: counters.bytesSent,
    rejected_connections: counters.connectionsRejected,
    evicted_keys: router.eviction.evictedKeys,
    evicted_clients: counters.clientsEvicted,
    keyspace_hits: counters.keyspaceHits,
    keyspace_misses: counters.keyspaceMisses,
    pubsub_channels: pubsub.channels.subscribers.channel.size,
    pubsub_patterns: pubsub.channels.subscribers.pattern.size,
    pubsubshard_channels: pubsub.channels.subscribers.shard.size,
    pubsub_unconfirmed_messages: pubsub.unconfirmed,
    tracking_total_keys: tracking.keyCount,
    tracking_total_items: tracking.readCount,
    tracking_total_prefixes: 0,
    total_error_replies: counters.errorReplies,
    total_reads_processed: counters.reads,
    total_writes_processed: counters.writes,
    protocol_errors: counters.protocolErrors,
    auth_failures: counters.authFailures,
  }),
  replication: () => ({ role: 'master', connected_slaves: 0 }),
  cpu: () => {
    const { system, user } = process.cpuUsage()
    return { used_cpu_sys: seconds(system), used_cpu_user: seconds(user) }
  },
  commandstats: ({ commands, statistics, replyStatistics }) => {
    const fields: Fields = {}
    for (const { number, fullName } of commands.numbered) {
      const calls = statistics.calls[number]!
      const rejected = replyStatistics.rejected[number]!
      const failed = replyStatistics.failed[number]!
      if (calls + failed + rejected === 0) continue
      const usec = statistics.microseconds[number]!
      const perCall = calls === 0 ? 0 : usec / calls
      fields[`cmdstat_${fullName}`] =
        `calls=${calls},usec=${usec},usec_per_call=${perCall.toFixed(2)},` +
        `rejected_calls=${rejected},failed_calls=${failed}`
    }
    return fields
  },
  errorstats: ({ replyStatistics }) =>
    Object.fromEntries(
      [...replyStatistics.errorsByCode]
        .filter(([, count]) => count > 0)
        .map(([code, count]) => [`errorstat_${code}`, `count=${count}`]),
    ),
  cluster: (_node, isClusterClient) => ({ cluster_enabled: Number(isClusterClient) }),
  keyspace: ({ router, clock }, _isClusterClient, sizes) => {
    const fraction = router.route.localFraction
    const fields: Fields = {}
    for (const [database, size] of sizes.entries())
      if (fraction > 0 && (size.keys >= 1 || Math.round(size.keys / fraction) >= 1))
        fields[`db${database}`] = keyspaceLine(size, fraction, clock())
    return fields
  },
  caskade: (node) => ({ ...node.info() }),
}

const titles: Record<string, string> = { cpu: 'CPU' }
const onlyOnRequest = ['commandstats']

/**
 * Estimates the number of keys in each database (only DBSIZE is exact). Avoids scanning the store where it can, because
 * a scan must sort the memtable, and clients send INFO whenever they connect. Always scans if the client has explicitly
 * asked for `INFO keyspace` (`isNamed`).
 */
function* readSizes(node: RespNode, isNamed: boolean): Steps<readonly DatabaseSize[]> {
  const { keysEstimate } = node.store.stats()
  const { databaseUses } = node
  if (!isNamed && (databaseUses === 0 || !(yield* mayHaveDatabases(node.store)))) {
    const counted =
      keysEstimate < fewKeys ? yield* withWorkBudget(countingWorkMax, databaseSizes(node.store)) : undefined
    return counted ?? [{ keys: keysEstimate }]
  }
  return yield* databaseSizes(node.store)
}

/**
 * Returns each database's key count and expiry statistics. Also updates `node.databaseUses`, which is 0 while later
 * INFO calls can assume that only database 0 has keys.
 */
function* keyspaceSizes(node: RespNode, isNamed: boolean): Steps<readonly DatabaseSize[]> {
  const { databaseUses } = node
  const sizes = yield* readSizes(node, isNamed)
  const hasDatabases = sizes.some((size, database) => database > 0 && size.keys > 0)
  if (hasDatabases) node.databaseUses++
  // Only database 0 has keys, so reset the counter to 0, which lets later INFO calls skip the other databases. Do not
  // reset it if it has changed meanwhile, which means that a client has used another database.
  else if (node.databaseUses === databaseUses) node.databaseUses = 0
  const [first, ...others] = yield* withExpiries(node.store, sizes)
  // Clients send a plain INFO whenever they connect, so it leaves out the multi-master buckets, which need a scan.
  const bucketKeys = isNamed ? yield* clusterBucketKeys(node.router.clusterParts) : 0
  return [{ ...first, keys: (first?.keys ?? 0) + bucketKeys * node.router.route.localFraction }, ...others]
}

/** Builds the reply to INFO. `requested` holds case-insensitive section names, or is empty for the default sections. */
export function* infoReport({ node, isClusterClient }: Session, requested: readonly string[]): Steps<string> {
  const names = requested.map((name) => name.toLowerCase())
  const all = names.includes('all') || names.includes('everything')
  const isDefault = names.length === 0 || names.includes('default')
  const parts: string[] = []
  for (const [name, read] of Object.entries(sections)) {
    if (!(all || names.includes(name) || (isDefault && !onlyOnRequest.includes(name)))) continue
    const title = titles[name] ?? name[0]!.toUpperCase() + name.slice(1)
    const sizes = name === 'keyspace' ? yield* keyspaceSizes(node, names.includes(name)) : []
    const lines = Object.entries(read(node, isClusterClient, sizes)).map(([field, value]) =>
      `${field}:${value}`.replace(/[\r\n]/g, ' '),
    )
    parts.push([`# ${title}`, ...lines, ''].join('\r\n'))
  }
  return parts.join('\r\n')
}
