import { getHeapStatistics } from 'node:v8'
import type { ClusterOverview } from '@caskade/cluster'
import { type MemberDamage, unfitReasons } from '@caskade/cluster/internal'
import type { StoreStats } from '@caskade/engine'
import type { TaskStatus } from '@caskade/engine/internal'
import { Counter, collectDefaultMetrics, Gauge, Registry } from '@prometheus-io/client'
import type { Backups } from '../../backup/backups.js'
import type { ConnectionStats } from '../../connections/connection-budget.js'
import type { RespCounters } from '../../redis/statistics/resp-counters.js'
import { residentMemoryBytes } from '../../resident-memory.js'
import type { NodeEviction } from '../../routing/database/node-eviction.js'
import type { NodeHistoryStats } from '../../routing/database/node-history.js'
import type { CommandStats, HttpStats, RespStats } from '../port-stats.js'
import { clusterGauges, damageGauges, recopyLabels } from './cluster-gauges.js'
import { histogramText, type Series } from './histogram-text.js'
import { type HttpCounters, requestSecondsBounds } from './http-counters.js'
import type { LoopDelay } from './loop-delay.js'
import { addTaskMetrics } from './task-metrics.js'

/** The Redis port's counters, each with its metric name and help text. */
const respTotals = [
  ['connectionsAccepted', 'connections', 'Connections accepted on the Redis port.'],
  ['connectionsRejected', 'connections_rejected', 'Connections refused on the Redis port because too many were open.'],
  ['bytesReceived', 'received_bytes', 'Bytes received on the Redis port.'],
  ['bytesSent', 'sent_bytes', 'Bytes sent on the Redis port.'],
  ['errorReplies', 'error_replies', 'Commands answered with an error.'],
  ['protocolErrors', 'protocol_errors', 'Connections closed because of malformed commands.'],
  ['authFailures', 'auth_failures', 'Wrong passwords on the Redis port.'],
  ['keyspaceHits', 'keyspace_hits', 'Reads that found their key.'],
  ['keyspaceMisses', 'keyspace_misses', 'Reads that did not find their key.'],
  [
    'largeCommands',
    'large_commands',
    'Commands of this node that were too large to run on a leader, and ran in a worker thread.',
  ],
  ['slowReadersCut', 'slow_readers_cut', 'Connections closed because the client did not read its replies.'],
  ['unfinishedFramesCut', 'unfinished_frames_cut', 'Connections closed because a command arrived too slowly.'],
  ['clientsEvicted', 'clients_evicted', 'Connections closed because the limit of memory for clients was reached.'],
] as const satisfies readonly (readonly [keyof RespCounters, string, string])[]

export interface MetricSources {
  connections: ConnectionStats
  version: string
  /** Seconds since the epoch. */
  startedAtSeconds: number
  http: HttpStats
  resp: RespStats
  stats: () => StoreStats
  userKeys: () => number | Promise<number>
  loopDelay: LoopDelay
  ready: () => boolean
  isCollectionStopped: () => boolean
  backups: Pick<Backups, 'completedAt' | 'target'>
  /** Returns the membership and replication status, or `undefined` if the node has not joined its cluster yet. */
  cluster: () => ClusterOverview | undefined
  requestPaths: () => { packed: number; general: number }
  stalledPartitions: () => number
  brokenLinks: () => number
  backlogBytes: () => number
  sharedReads: () => number
  /** Returns the state of corruption in this member's files, or `undefined` on a standalone node. */
  damage: () => MemberDamage | undefined
  /** Returns the end time of the last scrub in milliseconds since the epoch, or 0 if none has ended. */
  scrubbedAt: () => number
  tasks: () => readonly TaskStatus[]
  clockOffsetMs: () => number
  timeAheadMs: () => number
  /** Returns the certificate's expiry in milliseconds since the epoch, or 0 if the node has no certificate. */
  certificateExpiresAt: () => number
  /** Returns the statistics of the change history, or `undefined` if the history is disabled. */
  history: () => NodeHistoryStats | undefined
  eviction: Pick<NodeEviction, 'settings' | 'bytes' | 'evictedKeys'>
}

/** Converts time suffixes to seconds, because Prometheus expects base units in metric names. */
const baseUnits: Record<string, readonly [name: string, perUnit: number]> = {
  ms: ['seconds', 1e-3],
  us: ['seconds', 1e-6],
  ns: ['seconds', 1e-9],
}

/** Converts a store statistic to a metric. For example, `lsm.pausedMs` becomes `caskade_store_lsm_paused_seconds`. */
export function storeMetric(detail: string, value: number): { name: string; value: number } {
  const words = detail
    .replace(/([a-z0-9])([A-Z])/g, '$1_$2')
    .toLowerCase()
    .split(/[^a-z0-9]+/)
    // Drop the suffixes that Prometheus reserves for metric types other than gauges.
    .filter((word, index, all) => index < all.length - 1 || !['total', 'count', 'sum', 'bucket', 'info'].includes(word))
  const unit = baseUnits[words.at(-1) ?? '']
  if (unit !== undefined) words[words.length - 1] = unit[0]
  return { name: `caskade_store_${words.join('_')}`, value: unit === undefined ? value : value * unit[1] }
}

export interface Metrics {
  readonly type: string
  text(): Promise<string>
}

/**
 * Creates the node's Prometheus metrics. Requests and commands only update plain counters, which are copied into the
 * metrics on each scrape.
 */
export function createMetrics(sources: MetricSources): Metrics {
  const registry = new Registry()
  const registers = [registry]
  // The cluster overview and the store statistics are read once per scrape, because building the overview visits all
  // partitions.
  let overview: ReturnType<MetricSources['cluster']>
  let stats: ReturnType<MetricSources['stats']>
  const gauge = (name: string, help: string, read: () => number | Promise<number>) =>
    new Gauge({
      name,
      help,
      registers,
      async collect() {
        this.set(await read())
      },
    })
  const counter = (name: string, help: string, read: () => number) =>
    new Counter({
      name,
      help,
      registers,
      collect() {
        this.reset()
        this.inc(read())
      },
    })

  new Gauge({
    name: 'caskade_build_info',
    help: 'Always 1. The labels have the versions.',
    labelNames: ['version', 'node'],
    registers,
  }).set({ version: sources.version, node: process.version }, 1)
  gauge(
    'caskade_start_time_seconds',
    'When the node started, in seconds since the epoch.',
    () => sources.startedAtSeconds,
  )
  gauge('caskade_ready', '1 if the node is ready for requests from a load balancer.', () => Number(sources.ready()))
  gauge('caskade_process_resident_memory_bytes', 'Memory of the process in RAM.', residentMemoryBytes)
  gauge('caskade_process_heap_used_bytes', 'JavaScript heap in use.', () => getHeapStatistics().used_heap_size)
  counter('caskade_process_cpu_seconds_total', 'CPU time of the process, in user and system mode.', () => {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1e6
  })
  const pages = () => sources.resp.collectionCache
  gauge('caskade_collection_cache_bytes', 'Memory in use for pages of collections.', () => pages().bytes)
  gauge('caskade_collection_cache_limit_bytes', 'The setting collection-cache-bytes.', () => pages().bytesMax)
  counter(
    'caskade_collection_cache_hits_total',
    'Pages of collections that were found in the cache.',
    () => pages().hits,
  )
  counter(
    'caskade_collection_cache_misses_total',
    'Pages of collections that were read from the store.',
    () => pages().misses,
  )
  counter(
    'caskade_collection_cache_evictions_total',
    'Entries that were evicted from the page cache of collections.',
    () => pages().evictions,
  )
  counter(
    'caskade_collection_page_writes_total',
    'Pages of collections that commands have written.',
    () => pages().writes,
  )
  gauge(
    'caskade_backup_time_seconds',
    'When the latest backup was complete, in seconds since the epoch; before the first one, when the node started.',
    () => sources.backups.completedAt / 1000,
  )
  gauge(
    'caskade_backup_restorable_time_seconds',
    'The newest moment that the target of "caskade backup run" can restore, in seconds since the epoch; 0 if none has reported.',
    () => sources.backups.target.reported.restorableAt / 1000,
  )
  gauge(
    'caskade_backup_proven_time_seconds',
    'When a test restore last verified the target of the continuous backup, in seconds since the epoch; ' +
      '0 if never.',
    () => sources.backups.target.reported.provenAt / 1000,
  )
  gauge(
    'caskade_backup_problems',
    'Current problems of the continuous backup. "caskade status" names them.',
    () => sources.backups.target.reported.problems.length,
  )
  counter(
    'caskade_backup_failures_total',
    'Failures of the continuous backup since its runner started.',
    () => sources.backups.target.reported.failures,
  )
  gauge(
    'caskade_event_loop_delay_p99_seconds',
    'Event loop delay in the last seconds, 99th percentile.',
    () => sources.loopDelay.p99Ms / 1000,
  )
  gauge(
    'caskade_event_loop_delay_max_seconds',
    'Event loop delay in the last seconds, maximum.',
    () => sources.loopDelay.maxMs / 1000,
  )

  for (const [name, help, read] of clusterGauges)
    gauge(`caskade_cluster_${name}`, help, () => (overview === undefined ? 0 : read(overview)))
  new Gauge({
    name: 'caskade_cluster_recopy_nodes',
    help: 'Nodes that are dead or have not got their partitions back, by phase of re-replication.',
    labelNames: ['phase', 'brake'],
    registers,
    collect() {
      this.reset()
      this.set({ phase: 'copying', brake: '' }, 0)
      for (const labels of recopyLabels(overview)) this.inc(labels)
    },
  })
  new Gauge({
    name: 'caskade_cluster_unfit',
    help: '1 for each node that is unfit, by reason. All members report it, because the unfit one may not answer.',
    labelNames: ['member', 'reason'],
    registers,
    collect() {
      this.reset()
      for (const reason of unfitReasons) this.set({ member: overview?.self ?? 0, reason }, 0)
      for (const { number: member, unfitReasons: reasons = [] } of overview?.members ?? [])
        for (const reason of reasons) this.set({ member, reason }, 1)
    },
  })
  gauge(
    'caskade_cluster_partitions_stalled',
    'Stalled partitions, which commit nothing although writes are waiting, as seen by this node.',
    sources.stalledPartitions,
  )
  gauge(
    'caskade_cluster_broken_links',
    'Nodes whose messages reach this node only through a third one.',
    sources.brokenLinks,
  )
  gauge(
    'caskade_cluster_backlog_bytes',
    'Disk space of the writes that are kept for absent nodes.',
    sources.backlogBytes,
  )
  counter(
    'caskade_cluster_shared_reads_total',
    'Reads that shared the reply of an identical read, instead of being forwarded to their leader.',
    sources.sharedReads,
  )
  for (const [name, help, read] of damageGauges)
    gauge(`caskade_cluster_${name}`, help, () => {
      const damage = sources.damage()
      return damage === undefined ? 0 : read(damage)
    })
  addTaskMetrics(registers, sources.tasks)
  gauge(
    'caskade_cluster_scrub_ended_timestamp_seconds',
    'When the last scrub of the cluster finished, in seconds since the epoch; 0 if never.',
    () => sources.scrubbedAt() / 1000,
  )
  gauge(
    'caskade_cluster_clock_offset_seconds',
    'How far the clock of this node is ahead of those of most others. Negative: behind.',
    () => sources.clockOffsetMs() / 1000,
  )
  gauge(
    'caskade_cluster_time_ahead_seconds',
    'How far the clock is behind a stored time that stands still since before an upgrade.',
    () => sources.timeAheadMs() / 1000,
  )

  gauge(
    'caskade_cluster_collection_stopped',
    '1 while tombstones of multi-master buckets are kept because a node is down.',
    () => Number(sources.isCollectionStopped()),
  )
  counter(
    'caskade_cluster_bucket_requests_total',
    'Reads and writes of multi-master buckets that this node has coordinated.',
    () => sources.requestPaths().packed + sources.requestPaths().general,
  )
  counter(
    'caskade_cluster_bucket_requests_general_total',
    'Reads and writes of multi-master buckets that could not use the fast path of packed requests.',
    () => sources.requestPaths().general,
  )

  for (const [name, help, field, perUnit] of [
    ['kept_seconds', 'Time span that the history currently covers.', 'keptMs', 1000],
    ['keep_seconds', 'Configured retention of the history; 0 if it is off.', 'keepMs', 1000],
    ['bytes', 'Estimated disk space of the history on this node.', 'bytes', 1],
    ['readers', 'Readers of change streams that wait for changes at this node.', 'readers', 1],
    [
      'unpublished_seconds',
      'The age of the oldest multi-master change at this node that is not in the history yet.',
      'unpublishedMs',
      1000,
    ],
  ] as const)
    gauge(`caskade_history_${name}`, help, () => (sources.history()?.[field] ?? 0) / perUnit)
  counter(
    'caskade_history_published_total',
    'States of multi-master keys that this node has written to the history.',
    () => sources.history()?.published ?? 0,
  )

  const { eviction } = sources
  gauge(
    'caskade_eviction_limit_bytes',
    'The setting maxmemory. 0: there is no limit.',
    () => eviction.settings.maxmemory,
  )
  gauge(
    'caskade_eviction_live_bytes',
    'Size of all keys and values in the database at the last count; 0 if eviction is off.',
    () => eviction.bytes ?? 0,
  )
  counter('caskade_evicted_keys_total', 'Keys that this node has evicted.', () => eviction.evictedKeys)

  gauge(
    'caskade_certificate_expiry_timestamp_seconds',
    'When the certificate of the TLS ports expires. 0: there is none.',
    () => sources.certificateExpiresAt() / 1000,
  )

  const { connections } = sources
  gauge('caskade_client_connections', 'Admitted connections on all client ports.', () => connections.open)
  gauge(
    'caskade_client_connections_max',
    'Connections that the limit of open files allows on all client ports together.',
    () => connections.share.clients,
  )
  counter(
    'caskade_client_connections_refused_total',
    'Connections refused because clients had used up their share of the open files.',
    () => connections.refused,
  )
  counter(
    'caskade_client_connections_closed_total',
    'Connections closed because the node needed their file descriptors.',
    () => connections.closed,
  )

  gauge('caskade_http_connections', 'Open HTTP connections.', () => sources.http.connections())
  counter(
    'caskade_http_connections_dropped_total',
    'HTTP connections refused because too many were open.',
    () => sources.http.counters.connectionsDropped,
  )
  counter(
    'caskade_http_malformed_requests_total',
    'HTTP requests that were malformed or did not arrive in time.',
    () => sources.http.counters.clientErrors,
  )
  counter(
    'caskade_http_direct_requests_total',
    'HTTP requests served straight from the socket.',
    () => sources.http.counters.directRequests,
  )
  counter(
    'caskade_http_repeated_heads_total',
    'HTTP requests that needed no full parsing, because their headers were like those of an earlier request.',
    () => sources.http.counters.repeatedHeads,
  )
  new Counter({
    name: 'caskade_http_handovers_total',
    help: 'HTTP requests that were left to node:http, which takes more CPU time, by reason.',
    labelNames: ['reason'],
    registers,
    collect() {
      this.reset()
      for (const [reason, count] of Object.entries(sources.http.counters.delegations)) this.inc({ reason }, count)
    },
  })
  gauge('caskade_http_body_bytes', 'Bytes of HTTP request bodies in memory.', () => sources.http.bodyBudget.used)
  gauge(
    'caskade_http_answer_bytes',
    'Bytes of HTTP responses that are not sent yet.',
    () => sources.http.responseBudget.used,
  )
  counter(
    'caskade_http_clients_evicted_total',
    'HTTP clients refused or disconnected because the limit of bytes in memory was reached.',
    () => sources.http.bodyBudget.abortedCount + sources.http.responseBudget.abortedCount,
  )

  gauge('caskade_resp_connections', 'Open connections on the Redis port.', () => sources.resp.connections)
  for (const [field, name, help] of respTotals)
    counter(`caskade_resp_${name}_total`, help, () => sources.resp.counters[field])

  gauge(
    'caskade_resp_client_bytes',
    'Memory for incomplete commands, queued transactions and unsent replies of Redis clients.',
    () => sources.resp.clientBytes,
  )
  gauge('caskade_resp_held_bytes', 'The same as caskade_resp_client_bytes.', () => sources.resp.clientBytes)
  new Counter({
    name: 'caskade_resp_errors_total',
    help: 'Error replies, by their first word.',
    labelNames: ['code'],
    registers,
    collect() {
      this.reset()
      for (const [code, count] of sources.resp.errorsByCode) this.inc({ code }, count)
    },
  })
  /** Per-command statistics, read once per scrape. */
  let commands: CommandStats[] = []
  for (const [name, help, read] of [
    ['caskade_resp_commands_total', 'Commands that were run, by name.', ({ calls }) => calls],
    [
      'caskade_resp_command_seconds_total',
      'Run time of commands on this node, by name.',
      ({ microseconds }) => microseconds / 1e6,
    ],
    ['caskade_resp_commands_failed_total', 'Commands answered with an error, by name.', ({ failed }) => failed],
    [
      'caskade_resp_commands_rejected_total',
      'Commands refused before they started, by name.',
      ({ rejected }) => rejected,
    ],
  ] satisfies [string, string, (command: CommandStats) => number][])
    new Counter({
      name,
      help,
      labelNames: ['command'],
      registers,
      collect() {
        this.reset()
        for (const command of commands) this.inc({ command: command.name }, read(command))
      },
    })

  gauge('caskade_store_keys', 'Estimate of live keys.', () => stats.keysEstimate)
  gauge(
    'caskade_store_user_keys',
    'Estimate of live keys, without pages of collections, index entries and history.',
    sources.userKeys,
  )
  gauge('caskade_store_disk_bytes', 'Bytes of all files of the store.', () => stats.diskBytes)
  gauge('caskade_store_memory_bytes', 'Bytes that the store holds off the JavaScript heap.', () => stats.memoryBytes)
  gauge('caskade_store_writes_refused', '1 if the disk is full or the store is read-only.', () =>
    Number(stats.writesRefused !== undefined),
  )
  gauge('caskade_store_read_only', '1 if the store is read-only after a failure.', () =>
    Number(stats.readOnlyReason !== undefined),
  )
  counter('caskade_store_writes_total', 'Writes since the store was created.', () => stats.writes ?? 0)

  return {
    type: registry.contentType,
    async text() {
      commands = [...sources.resp.commandStats()]
      overview = sources.cluster()
      stats = sources.stats()
      // Register these gauges on demand, because the available statistics depend on the storage backend.
      for (const [detail, rawValue] of Object.entries(stats.details)) {
        const { name, value } = storeMetric(detail, rawValue)
        const existing = registry.getSingleMetric(name) as Gauge | undefined
        const metric = existing ?? new Gauge({ name, help: `The store statistic ${detail}.`, registers })
        metric.set(value)
      }
      return [
        await registry.metrics(),
        histogramText(
          'caskade_http_request_duration_seconds',
          'Time from the headers of a request to the end of its response.',
          requestSeries(sources.http.counters),
        ),
        histogramText(
          'caskade_resp_command_duration_seconds',
          'Run time of commands on this node, by name. It leaves out forwarding, replication and fsync.',
          commandSeries(commands),
        ),
        histogramText(
          'caskade_resp_request_duration_seconds',
          'Time from the arrival of a command to its reply, for the clients of this node.',
          commands.map(({ name, kind, latency }) => ({ labels: { command: name, kind }, ...latency })),
        ),
        await processMetrics().metrics(),
      ].join('\n')
    },
  }
}

let processRegistry: Registry | undefined

/**
 * Returns the registry of process metrics: memory, garbage collection, event loop and file descriptors. It is shared,
 * because tests run several nodes in one process.
 */
function processMetrics(): Registry {
  if (processRegistry === undefined) {
    processRegistry = new Registry()
    // The names of the two utilization metrics break Prometheus's rules, and their timer would wake an idle node.
    collectDefaultMetrics({ register: processRegistry, eventLoopUtilizationTimeout: 2 ** 31 - 1 })
    for (const type of ['histogram', 'summary'])
      processRegistry.removeSingleMetric(`nodejs_eventloop_utilization_${type}`)
    // Remove the gauges whose `_total` suffix Prometheus reserves for counters. They are only sums of other gauges.
    for (const kind of ['handles', 'requests', 'resources'])
      processRegistry.removeSingleMetric(`nodejs_active_${kind}_total`)
  }
  return processRegistry
}

function* requestSeries(counters: HttpCounters): Generator<Series> {
  for (const { method, route, status, count, seconds, buckets } of counters.routes.values()) {
    let sum = 0
    const upTo = requestSecondsBounds.map((bound, index): [number, number] => {
      sum += buckets[index]!
      return [bound, sum]
    })
    yield { labels: { method, route, status: String(status) }, count, seconds, upTo }
  }
}

/** Upper bounds of the command duration buckets, in microseconds. They grow by a factor of four, from 2 us to 2 s. */
const commandBounds = Array.from({ length: 11 }, (_, index) => 2 * 4 ** index)

function* commandSeries(commands: Iterable<CommandStats>): Generator<Series> {
  for (const { name, calls, microseconds, histogram: counts } of commands)
    yield {
      labels: { command: name },
      count: calls,
      seconds: microseconds / 1e6,
      upTo: commandBounds.map((bound) => [bound / 1e6, counts.findLast(([below]) => below <= bound)?.[1] ?? 0]),
    }
}
