import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { bucketFileOf } from '@caskade/backup/internal'
import { ClusterClock } from '@caskade/cluster/internal'
import type { Store } from '@caskade/engine'
import { sizeForMemory } from '@caskade/engine'
import { lazyImport } from '@caskade/engine/internal'
import type { Logger } from 'pino'
import { ClusterView } from './admin/cluster-view.js'
import { DiskUsage } from './admin/compaction/disk-usage.js'
import { ManualCompaction } from './admin/compaction/manual-compaction.js'
import { LiveView } from './admin/live/live-view.js'
import { RecentWarnings } from './admin/live/recent-warnings.js'
import { GiveUpCoordinator } from './admin/members/give-up-coordinator.js'
import { Members } from './admin/members/members.js'
import { clusterFields } from './admin/metrics/cluster-gauges.js'
import { NodeHealth } from './admin/node-health.js'
import { nodeProbes } from './admin/node-probes.js'
import { nodeSelfReport, nodeTransitWarnings } from './admin/node-status.js'
import { openPartitionNotes, readPartitionNotes } from './admin/partition-notes-file.js'
import type { ReportedNode } from './admin/reported-node.js'
import { Scrub } from './admin/scrub/scrub.js'
import { Backups } from './backup/backups.js'
import { listBuckets, loadRestoredBuckets } from './backup/bucket-backup.js'
import { ClusterCheckpoint } from './backup/cluster-checkpoint.js'
import { StuckTime } from './backup/stuck-time.js'
import { TargetState } from './backup/target-state.js'
import { checkClusterSecret, requiresClusterSecret } from './config/cluster-secret.js'
import { ConfigError } from './config/config-error.js'
import { httpLimits } from './config/http-limits.js'
import { isLoopback } from './config/loopback.js'
import { bindRefusal, clientBufferBytes, type NodeConfig, resolveNodeConfig } from './config/node-config.js'
import { checkSentinelPorts, hasSentinelPort } from './config/sentinel-ports.js'
import { ConnectionBudget, checkOpenFilesLimit } from './connections/connection-budget.js'
import { heldByNode, heldByRequests } from './held-counts.js'
import { createHttpServer } from './http/http-server.js'
import type { HttpPort } from './http/port/http-port.js'
import { StartProbes } from './http/port/start-probes.js'
import { stopOnBrokenInvariant } from './invariant-stop.js'
import { createLog } from './log/log-file.js'
import { isNode } from './node-flags.js'
import { openPorts } from './open-ports.js'
import { defaultLimits } from './redis/resp-limits.js'
import { StoreClock } from './redis/scripts/store-clock.js'
import { RespServer } from './resp/resp-server.js'
import type { SentinelPort } from './resp/sentinel-port/sentinel-port.js'
import type { ClusterParts } from './routing/cluster-parts.js'
import { advertisedToClients, type OpenedPorts } from './routing/member/advertised-addresses.js'
import { StrangerFile } from './routing/member/stranger-file.js'
import { openRecords } from './routing/open-records.js'
import { largeInputsBytes } from './routing/request/large-inputs.js'
import { Router } from './routing/router.js'
import type { Partitions } from './routing/strong/partitions.js'
import { NodeCertificate } from './tls/node-certificate.js'
import { version } from './version.js'

const loadRuntimeChecks = lazyImport(() => import('./tls/other-runtimes.js'))
const loadSentinelPort = lazyImport(() => import('./resp/sentinel-port/sentinel-port.js'))

/** Maximum time for which a restarted member delays opening its client ports while it catches up. */
const catchUpMsMax = 2000

/** A running Caskade server node, as returned by `startNode`. Call `close` to stop it and unlock its data directory. */
export interface Node {
  /** The node's effective configuration, with all defaults filled in. */
  readonly config: NodeConfig
  /** The node's local store. In a cluster, it holds only this node's replicas of the strong partitions. */
  readonly store: Store
  /** The node's pino logger, which writes JSON lines as configured by `logLevel` and `logFile`. */
  readonly log: Logger
  /**
   * The address of the Redis listener, with the actual port even if port 0 was configured. If plaintext ports are
   * disabled, this is the TLS port.
   */
  readonly resp: { host: string; port: number }
  /**
   * The address of the HTTP listener, with the actual port even if port 0 was configured. If plaintext ports are
   * disabled, this is the TLS port.
   */
  readonly http: { host: string; port: number }
  /** The port for Redis clients in cluster mode, on the host `resp.host`. */
  readonly clusterClientPort: number
  /** The TLS ports, on the hosts `resp.host` and `http.host`. `undefined` if TLS is not configured. */
  readonly tlsPorts: OpenedPorts | undefined
  /** The open Redis Sentinel ports, on the host `resp.host`. Empty if none is configured. */
  readonly sentinelPorts: { readonly plain?: number; readonly tls?: number }
  /**
   * The address on which this node listens for other nodes. `undefined` if the node cannot be part of a cluster,
   * because it has no open peer port or uses the Bitcask store.
   */
  readonly peers: { host: string; port: number } | undefined
  /**
   * The node's interface to its cluster, which forwards commands to partition leaders. `undefined` if the node cannot
   * be part of a cluster, because it has no open peer port or uses the Bitcask store.
   */
  readonly partitions: Partitions | undefined
  /** @internal All objects of the node's cluster side, for tests. */
  readonly clusterParts: ClusterParts | undefined
  /**
   * An explanation, with a remedy, if the node refuses clients: because a cluster expects a different member at its
   * peer address, or a restore has not ended. Normally `undefined`.
   */
  readonly refusal: string | undefined
  /** Resolves when this node has been removed from its cluster. Call `close` afterwards. */
  readonly removed: Promise<void>
  /**
   * Immediately frees the storage that deleted collections (hashes, lists, sets, sorted sets and streams) still occupy.
   * This also happens automatically in the background.
   */
  collectPages(): Promise<void>
  /**
   * Transfers leadership of this node's partitions to other nodes, so that stopping it causes no failover delay. The
   * node keeps serving requests, but reports that it is not ready.
   *
   * Waits at most `config.drainMs` or twice `config.requestTimeoutMs`, whichever is less.
   */
  handOver(): Promise<void>
  /**
   * Shuts down gracefully: transfers leadership, stops accepting connections, waits up to `config.drainMs` for running
   * requests, then flushes and closes the store. Repeated calls return the same promise.
   */
  close(): Promise<void>
  /**
   * Shuts down like `close`, but without transferring leadership. Use it when stopping all nodes of a cluster, because
   * none of them could take over.
   */
  closeWithCluster(): Promise<void>
  /**
   * Speeds up a shutdown: stops waiting for the leadership transfer, and immediately closes the connections that
   * `close` is draining.
   */
  hurry(): void
  /**
   * Stops the node without waiting for clients or transferring leadership, and closes the store. Requests in flight get
   * no response.
   */
  halt(): Promise<void>
  /** Reopens `config.logFile` by name. Call it after log rotation has renamed the file. */
  reopenLog(): void
  /**
   * Reloads the certificate files of `config.tls`, for use by new connections. If the files are invalid, the node logs
   * the problem and keeps its current certificate.
   */
  reloadCertificate(): void
}

/**
 * Starts a Caskade server node in this process: opens its data directory, then its Redis and HTTP ports. Resolves once
 * the ports accept connections. If the start fails, the directory and ports are released again.
 *
 * Omitted options have the defaults of `caskade server`, except that logging is off and no peer port is opened. Set
 * `peerPort` to let the node be part of a cluster.
 *
 * @throws `ConfigError` if the options are invalid or unsafe, such as a non-loopback address without a password, or
 * if the limit of open files is too low.
 * @throws `CASKADE_LOCKED` if the data directory is in use, or another error of `openStore`, such as
 * `CASKADE_CORRUPTION` or `CASKADE_WRONG_KEY`.
 * @throws A system error such as `EADDRINUSE` if the Redis or HTTP port cannot be opened.
 * @throws The abort reason of `options.signal`, if the signal aborts while the start is waiting.
 */
export async function startNode(options: Partial<NodeConfig> = {}): Promise<Node> {
  const config = resolveNodeConfig(options)
  const refusal = bindRefusal(config)
  if (refusal !== undefined) throw new ConfigError(refusal)
  checkClusterSecret(config)
  checkSentinelPorts(config)
  checkOpenFilesLimit()
  if (!isNode) await (await loadRuntimeChecks()).checkTlsOfRuntime(config)
  const warnings = new RecentWarnings()
  const logFile = createLog({
    level: config.logLevel,
    file: config.logFile,
    hidesData: config.encryption !== undefined,
    onLine: (line) => warnings.add(line),
    runtime: config.runtime,
  })
  const { events } = logFile
  const log = events.of()
  let started: Node | undefined
  const endInvariantWatch = stopOnBrokenInvariant(log, async () => {
    started?.hurry()
    await started?.halt()
  })
  function closeLog(): void {
    endInvariantWatch()
    logFile.close()
  }
  const startedAt = config.clock()

  const directory = resolve(config.dataDir)
  const clusterClock = new ClusterClock({
    wallMs: config.clock,
    monotonicMs: () => config.runtime.nowMs(),
    allWallsMs: config.testCluster?.allWallsMs,
  })
  const storeClock = new StoreClock(clusterClock.now)
  // A restored backup brings its own buckets.
  const defaultBucket = existsSync(bucketFileOf(directory)) ? undefined : config.defaultBucket
  const storeConfig = { ...config, defaultBucket, clock: storeClock.now }
  let certificate: NodeCertificate | undefined
  try {
    certificate = config.tls && new NodeCertificate(config.tls, config, events.of('tls'))
  } catch (error) {
    closeLog()
    throw error
  }
  const savedNotes = { directory, saved: await readPartitionNotes(directory) }
  const connectionBudget = new ConnectionBudget(config.runtime, log)
  const startProbes = new StartProbes(config, log, certificate, connectionBudget)
  const stranger = new StrangerFile(directory, log)
  const startupDeps = { stranger, clusterClock, waits: (reason: string) => startProbes.reportWaiting(reason) }
  const { store, clusterParts, closeStore } = await openRecords(storeConfig, directory, events, startupDeps).catch(
    async (error: unknown) => {
      await startProbes.close()
      certificate?.close()
      closeLog()
      throw error
    },
  )

  const localMember = clusterParts?.localMember
  const removed = new Promise<void>((resolve) => localMember?.departure.once('removed', resolve))
  const removedSoon = new Promise<void>((resolve) => localMember?.departure.once('soon', resolve))
  const health = new NodeHealth(store, localMember, stranger)
  const cluster = new ClusterView({
    isStranger: () => stranger.reason !== undefined,
    store,
    localMember,
    bucketKeys: clusterParts?.bucketKeys,
    bucketClock: clusterParts?.multiMaster.clock,
    machine: config.machine,
    zone: config.zone,
    clock: clusterClock.now,
  })
  const router = new Router({
    store,
    clusterParts,
    partitionCount: config.partitions,
    runtime: config.runtime,
    inputBytesMax: sizeForMemory(largeInputsBytes, config.memoryLimitBytes),
    onWarning: (event, { message }) => log(event, { reason: message }),
  })
  const { env } = router
  const { maxmemory, maxmemoryPolicy: policy } = config
  const flagsApplied = router.eviction.applyFlags({
    ...(maxmemory !== undefined && { maxmemory }),
    ...(policy && { policy }),
  })
  const partitionNotes = openPartitionNotes(config, savedNotes, localMember, log)
  const scrub = new Scrub({
    store,
    tasks: env.tasks,
    localMember,
    encryption: config.encryption,
    intervalMs: 1000 * config.scrubIntervalSeconds,
    clock: clusterClock.now,
    log,
  })
  const listening: { server: RespServer | HttpPort | SentinelPort }[] = []

  /** Closes the background work and the store. Call it after the client ports are closed. */
  async function closeTasksAndStore(): Promise<void> {
    health.close()
    connectionBudget.stop()
    certificate?.close()
    await scrub.close()
    env.tasks.close()
    router.stopListings()
    await closeStore()
    await partitionNotes?.written()
  }

  async function halt(): Promise<void> {
    await startProbes.close()
    // Close each server twice, because the second call drops its connections immediately.
    await Promise.all(listening.flatMap(({ server }) => [server.close(0), server.close(0)]))
    await closeTasksAndStore()
    closeLog()
  }

  try {
    const respLog = events.of('resp')
    const httpLog = events.of('http')
    const backups = new Backups({
      store,
      source: localMember && new ClusterCheckpoint(router, localMember, config.encryption),
      encryption: config.encryption,
      target: new TargetState(localMember),
      directory: config.backupDir,
      clock: config.clock,
      catalog: () => env.catalog,
      listBuckets: (options) => listBuckets(router, options),
      onMade: ({ path, removed }) => log('backup-made', { path, removed }),
    })
    let ports: Awaited<ReturnType<typeof openPorts>> | undefined
    const disks = { usage: new DiskUsage(directory, store, localMember), compaction: new ManualCompaction(router) }
    const resp = new RespServer({
      store,
      router,
      backups,
      disks,
      clock: config.clock,
      ...(config.password === undefined ? {} : { password: config.password }),
      users: { hasOwnSecret: requiresClusterSecret(config), unlocksDefault: config.unlockDefaultUser, log },
      valueBytesMax: config.valueBytesMax,
      collectionCacheBytes: config.collectionCacheBytes,
      storeClock,
      partitionNotes: partitionNotes?.notes,
      limits: {
        clientsMax: config.maxClients,
        scriptTimeoutMs: config.scriptTimeoutMs,
        clientsBytesMax: clientBufferBytes(defaultLimits.clientsBytesMax, config),
        outputBytesMax: clientBufferBytes(defaultLimits.outputBytesMax, config),
        trackedBytesMax: clientBufferBytes(defaultLimits.trackedBytesMax, config),
      },
      connectionBudget,
      keyspaceEvents: config.keyspaceEvents,
      sentinelName: config.sentinelName,
      slotMap: config.respSlotMap,
      log: respLog,
      info: () => ({
        caskade_version: version,
        data_directory: directory,
        http_port: config.tls?.closesPlainPorts ? 0 : (ports?.http ?? 0),
        ...(ports?.tls && { tls_port: ports.tls.resp, http_tls_port: ports.tls.http }),
        durability: config.durability,
        ...clusterFields(cluster.overview),
      }),
    })
    listening.push({ server: resp })
    health.gate = resp.gate
    stranger.onChange = () => resp.refuseClients(stranger.reason)
    stranger.onChange()
    const live = new LiveView({
      config,
      store,
      env,
      localMember,
      clusterParts,
      cluster,
      resp,
      traffic: router.traffic,
      warnings,
      eviction: router.eviction,
      backups,
      log,
    })
    const reported: ReportedNode = {
      config,
      directory,
      startedAt,
      health,
      store,
      router,
      localMember,
      cluster,
      clusterClock,
      certificate,
      backups,
      scrub,
      partitionNotes,
      resp,
      connections: connectionBudget,
      http: () => http,
      ports: () => ports,
    }
    const http = await createHttpServer({
      router,
      live,
      killDemoNode: config.killDemoNode,
      backups,
      valueBytesMax: config.valueBytesMax,
      users: resp.users,
      slowLog: resp.slowLog,
      gate: resp.gate,
      password: config.password,
      loopbackHostOnly: config.password === undefined && isLoopback(config.httpHost),
      version,
      limits: {
        connectionsMax: config.maxClients,
        bytesInFlightMax: clientBufferBytes(httpLimits.bytesInFlightMax, config),
        ...config.httpLimits,
      },
      connectionBudget,
      isLazy: config.testCluster !== undefined,
      probes: nodeProbes(reported),
      cluster,
      scrub,
      compaction: disks.compaction,
      diskUsage: disks.usage,
      members: new Members(clusterParts, { host: config.machine, zone: config.zone }, config.replicas),
      giveUpCoordinator:
        localMember && new GiveUpCoordinator(localMember, (report) => log('nodes-given-up', { ...report })),
      onFailure: (error, code, request) => httpLog('request-failed', { ...request, code, err: error }),
    })
    listening.push({ server: http })

    // Catch up before opening the ports. Until then, other nodes serve clients faster than this one could.
    await localMember?.catchUp(catchUpMsMax, () =>
      startProbes.reportWaiting('it is fetching the writes that it has missed'),
    )
    if (localMember !== undefined) await new StuckTime(router, localMember, resp.gate, events.of('store')).start()
    const bucketsProblem = await loadRestoredBuckets(router, directory, config, log)
    if (bucketsProblem !== undefined) resp.gate.closeForBuckets(bucketsProblem)
    await flagsApplied
    const peers = localMember && { host: config.peerHost, port: localMember.node.port }
    connectionBudget.start(config.maxClients)
    ports = await openPorts(config, { resp, http, certificate, startProbes, log })
    const respAddress = { host: config.respHost, port: ports.resp }
    const httpAddress = { host: config.httpHost, port: ports.http }
    const addresses = advertisedToClients(config, ports)
    resp.addresses = addresses
    if (localMember !== undefined) localMember.node.clientAddresses = addresses
    cluster.selfReport = () => nodeSelfReport(reported, addresses)
    let sentinelPort: SentinelPort | undefined
    if (hasSentinelPort(config)) {
      const { SentinelPort } = await loadSentinelPort()
      sentinelPort = new SentinelPort(config, resp.sentinel, respLog, connectionBudget)
      listening.push({ server: sentinelPort })
      await sentinelPort.open(addresses, certificate, localMember)
    }
    // When this node is being removed, disconnect Redis clients early, while their last commands can still be answered.
    void Promise.race([removedSoon, removed]).then(() =>
      Promise.all([resp.close(config.drainMs), sentinelPort?.close()]),
    )
    health.phase = 'running'
    const { durability } = config
    log('listening', { resp: respAddress, http: httpAddress, tlsPorts: ports.tls, directory, durability })
    for (const { level, text, advice } of nodeTransitWarnings(reported))
      log('unsafe-setup', { severity: level, problem: text }, `${text} ${advice}`)

    const hurried = new AbortController()
    let closed: Promise<void> | undefined
    let leadershipTransfer: Promise<void> | undefined
    function transferLeadership(): Promise<void> | undefined {
      health.phase = 'draining'
      leadershipTransfer ??= localMember?.transferLeadership(
        Math.min(config.drainMs, 2 * config.requestTimeoutMs),
        hurried.signal,
      )
      return leadershipTransfer
    }
    async function close(transfersLeadership: boolean): Promise<void> {
      health.phase = 'draining'
      const transfer = transfersLeadership ? transferLeadership() : undefined
      if (transfer !== undefined) await transfer
      log('draining', { drainMs: config.drainMs })
      await Promise.all(listening.map(({ server }) => server.close(config.drainMs)))
      await closeTasksAndStore()
      log('stopped')
      closeLog()
    }
    started = {
      config,
      store,
      log: logFile.log,
      resp: respAddress,
      http: httpAddress,
      clusterClientPort: ports.clusterClient,
      tlsPorts: ports.tls,
      sentinelPorts: sentinelPort?.ports ?? {},
      peers,
      partitions: clusterParts?.partitions,
      clusterParts,
      get refusal() {
        return stranger.reason ?? resp.gate.closure?.reason
      },
      removed,
      collectPages: () => router.garbage.collectEverywhere(),
      handOver: async () => transferLeadership(),
      close() {
        closed ??= close(true)
        return closed
      },
      closeWithCluster() {
        closed ??= close(false)
        return closed
      },
      halt() {
        closed ??= halt()
        return closed
      },
      reopenLog: logFile.reopen,
      reloadCertificate: () => certificate?.reload(),
      hurry() {
        hurried.abort()
        for (const { server } of listening)
          server.close(0).catch((error: unknown) => log('close-failed', { err: error }))
      },
    }
    heldByNode.set(started, () => heldByRequests(router))
    return started
  } catch (error) {
    // Release the data directory's lock and any open ports.
    await halt()
    throw error
  }
}
