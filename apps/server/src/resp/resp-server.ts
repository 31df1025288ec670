import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { addressText, type ClientAddresses } from '@caskade/cluster/internal'
import { keyBytesMax, type Store, valueBytesMax as storeValueBytesMax } from '@caskade/engine'
import { type Cancel, every, invariant, leakCheck, type PageCacheStats } from '@caskade/engine/internal'
import type { CommandStats } from '../admin/port-stats.js'
import { Backups } from '../backup/backups.js'
import { ClosureGate } from '../backup/closure-gate.js'
import { invalidClasses, readEventClasses } from '../config/event-classes.js'
import { listenBacklog } from '../config/listen-backlog.js'
import type { ConnectionBudget } from '../connections/connection-budget.js'
import type { LogEvent } from '../log/event-log.js'
import { collectionDeps } from '../redis/collections/collection-deps.js'
import { LeaderContext } from '../redis/command-context.js'
import { CommandTable } from '../redis/commands/command-table.js'
import { compilePattern } from '../redis/commands/keyspace/key-filter.js'
import { type CursorRequest, handleCursorRequest } from '../redis/commands/keyspace/scan-positions.js'
import { type ChannelRequest, handleChannelRequest } from '../redis/commands/pubsub/channel-commands.js'
import { listensToSentinel } from '../redis/commands/pubsub/sentinel-subscriptions.js'
import { Waiters } from '../redis/execution/blocking/waiters.js'
import { ThreadRunner } from '../redis/execution/large/thread-runner.js'
import { leaderServices } from '../redis/execution/leader-commands.js'
import { readSharing } from '../redis/execution/read-sharing.js'
import { LargeReplies } from '../redis/large-replies.js'
import type { PartitionNotes } from '../redis/partition-notes/partition-notes.js'
import { KeyspaceNotifications, type NotificationSetting } from '../redis/pubsub/keyspace/keyspace-notifications.js'
import { PubSub } from '../redis/pubsub/pubsub.js'
import { ReplyWriter } from '../redis/reply-writer.js'
import { defaultLimits, type RespLimits } from '../redis/resp-limits.js'
import { ScanCursors } from '../redis/scan-cursors.js'
import { handleScriptRequest, type ScriptPeerRequest } from '../redis/scripts/cluster-scripts.js'
import { Scripts } from '../redis/scripts/scripts.js'
import { StoreClock } from '../redis/scripts/store-clock.js'
import { Sentinel } from '../redis/sentinel/sentinel.js'
import { type ClientListRequest, handleClientListRequest } from '../redis/sessions/client-line.js'
import { ConfigParameters } from '../redis/sessions/config-parameters.js'
import { Monitors } from '../redis/sessions/monitors.js'
import { ScriptSession } from '../redis/sessions/script-session.js'
import type { RespNode } from '../redis/sessions/session.js'
import { closeForbidden } from '../redis/sessions/session-acl.js'
import { endRunningCommands } from '../redis/sessions/session-closure.js'
import { LatencyEvents } from '../redis/statistics/latency-events.js'
import { latencyKindOf, ReplyStatistics } from '../redis/statistics/reply-statistics.js'
import { RespCounters } from '../redis/statistics/resp-counters.js'
import { SlowLog } from '../redis/statistics/slow-log.js'
import { TrackingTable } from '../redis/tracking/tracking-table.js'
import { Users, type UsersOptions } from '../redis/users/users.js'
import type { LocalMember } from '../routing/member/local-member.js'
import { currentSlotMap } from '../routing/member/slot-map.js'
import { CommandStatistics } from '../routing/request/command-statistics.js'
import { kind } from '../routing/request/operation-kinds.js'
import { Router } from '../routing/router.js'
import { KeySubscriptions } from '../routing/strong/key-subscriptions.js'
import type { NodeCertificate } from '../tls/node-certificate.js'
import { RespConnection } from './resp-connection.js'

const sweepMs = 1000
/**
 * Number of consecutive periodic checks (one per second) in which the node must be cut off from the majority before it
 * disconnects subscribers.
 */
const cutOffSweepsMax = 5
const defaultDrainMs = 5000
const outputBytesSoftMin = 128 * 1024
/** The command table is immutable, so all nodes in a process share it. */
const commands = new CommandTable()

export interface RespServerOptions {
  store: Store
  /** The router for `store`. Defaults to a standalone router, which cannot join a cluster. */
  router?: Router
  /** The store's backup manager, shared with the other interfaces that start backups. */
  backups?: Backups
  /** Serves CASKADE.DISKUSAGE and CASKADE.COMPACT, which fail without it. */
  disks?: RespNode['disks']
  /** Returns the Unix time in milliseconds, and must be the store's clock. Defaults to the runtime's wall clock. */
  clock?: () => number
  /**
   * A wrapper of `clock` that scripts can freeze. If the store reads the time through it, no key expires while a script
   * runs.
   */
  storeClock?: StoreClock
  /** Records usage patterns that a cluster with several partitions rejects or makes far slower. */
  partitionNotes?: PartitionNotes | undefined
  /** Password of the user `default`. Without one, clients need not authenticate. */
  password?: string
  users?: Omit<UsersOptions, 'password'>
  /** Maximum length of a value or argument, from 64 KiB to 256 MiB. Default: 8 MiB. */
  valueBytesMax?: number
  /** Size of the cache for the B-tree pages of collections. Default: 64 MiB. */
  collectionCacheBytes?: number
  limits?: Partial<RespLimits>
  /** The limit that the node's client ports share. Without it, only `limits.clientsMax` applies. */
  connectionBudget?: ConnectionBudget
  /** The enabled event classes, in the letters of Redis's `notify-keyspace-events`. Default: none. */
  keyspaceEvents?: string
  /** The master name that Redis Sentinel clients ask for. Default: `mymaster`. */
  sentinelName?: string
  /** Who gets the slot map on the Redis port. Default: `auto`. */
  slotMap?: 'auto' | 'on' | 'off' | undefined
  log?: LogEvent
  /** Returns the fields of the `Caskade` section of INFO. */
  info?: () => Record<string, string | number>
  /** Returns a random number in [0, 1). Defaults to the runtime's generator. */
  random?: () => number
}

/**
 * Serves a store over the Redis protocol. node.ts creates one server per node.
 *
 * The server owns the listening sockets, the connections, and the `RespNode` state that all commands share. It
 * registers the handlers with which this node runs Redis commands as a partition leader. It also enforces the limits
 * across connections: it evicts the largest when clients use too much memory, and checks their timeouts once per
 * second.
 */
export class RespServer {
  /** The addresses at which clients reach this node. If undefined, the address given to `listen` is used. */
  addresses: ClientAddresses | undefined
  readonly #node: RespNode
  readonly #servers: Server[] = []
  readonly #out: ReplyWriter
  readonly #connections = new Map<number, RespConnection>()
  readonly #connectionBudget: ConnectionBudget | undefined
  readonly #ownsRouter: boolean
  readonly #largeRunner: ThreadRunner
  #nextId = 1
  #cutOffSweeps = 0
  #cancelSweeper: Cancel | undefined

  constructor(options: RespServerOptions) {
    const onWarning = (event: string, { message }: Error) => options.log?.(event, { reason: message })
    const { store, password, router = new Router({ store, onWarning }) } = options
    const { localMember } = router
    this.#connectionBudget = options.connectionBudget
    const valueBytesMax = options.valueBytesMax ?? 8 * 1024 * 1024
    if (!(valueBytesMax > keyBytesMax && valueBytesMax <= storeValueBytesMax))
      throw new RangeError(
        `valueBytesMax must be from ${keyBytesMax + 1} to ${storeValueBytesMax}, got ${valueBytesMax}`,
      )
    const limits: RespLimits = { ...defaultLimits, ...options.limits }
    limits.queryBytesMax = Math.max(limits.queryBytesMax, 2 * valueBytesMax)
    limits.outputBytesMax = Math.max(limits.outputBytesMax, 2 * valueBytesMax)
    // Enforce a minimum for the soft output limit. A socket emits 'drain' only if its write buffer has reached its
    // high-water mark. With a limit below that mark, a connection could wait for a 'drain' that never comes.
    limits.outputBytesSoft = Math.max(limits.outputBytesSoft, outputBytesSoftMin)
    const random = options.random ?? (() => router.runtime.random())
    const machineClock = options.clock ?? (() => router.runtime.wallMs())
    // Use the store's clock, which never goes backwards, because commands compute expiry times from it.
    const clock = store.clock.now
    const slowLog = new SlowLog()
    const latency = new LatencyEvents()
    const address = () => this.#node
    const classes = readEventClasses(options.keyspaceEvents ?? '')
    if (classes === undefined) throw new RangeError(invalidClasses)
    const notifications = new KeyspaceNotifications(() => this.#node)
    const users = new Users(router, commands, { ...options.users, password })
    users.listeners.add((locked) => closeForbidden(this.#node.sessions.values(), locked))
    const gate = new ClosureGate(router, {
      hasPassword: users.hasPassword,
      hasOwnSecret: options.users?.hasOwnSecret ?? false,
    })
    gate.listeners.add((graceMs) => endRunningCommands(this.#node, graceMs))
    const forCommands = {
      time: store.clock,
      valueBytesMax,
      counters: new RespCounters(),
      scripts: new Scripts(
        () => this.#node,
        options.storeClock ?? new StoreClock(machineClock),
        options.partitionNotes,
      ),
      collections: collectionDeps(random, router, options.collectionCacheBytes),
      partitionCount: localMember?.partitionCount,
    }
    this.#node = {
      store,
      router,
      localMember,
      partitions: router.clusterParts?.partitions,
      leader: router.clusterParts?.leader,
      valueBytesMax,
      counters: forCommands.counters,
      scripts: forCommands.scripts,
      collections: forCommands.collections,
      partitionCount: forCommands.partitionCount,
      leaderContext: new LeaderContext({ ...forCommands, localMember: router.localMember }),
      backups: options.backups ?? new Backups({ store, clock: machineClock }),
      gate,
      disks: options.disks,
      pubsub: new PubSub(localMember),
      monitors: new Monitors(),
      sentinel: new Sentinel(options.sentinelName ?? 'mymaster', {
        runtime: router.runtime,
        slotMap: (isTls) => this.#node.slotMap(isTls),
        canServe: () => this.#node.config.refusal === undefined && localMember?.isCutOff !== true,
        reachesQuorum: async () => localMember?.reachesQuorum() ?? true,
      }),
      notifications,
      effects: router.effects,
      clock,
      time: store.clock,
      monotonic: () => router.runtime.nowMs(),
      random,
      limits,
      users,
      waiters: new Waiters(() => this.#node, new KeySubscriptions(localMember)),
      tracking: new TrackingTable(router, limits),
      commands,
      statistics: new CommandStatistics(commands.numbered.length),
      traffic: router.traffic,
      slowLog,
      latency,
      cursors: new ScanCursors(limits.cursorBytesMax, random),
      config: new ConfigParameters(
        limits,
        slowLog,
        latency,
        valueBytesMax,
        address,
        store.directory,
        notifications,
        users.log,
        router.eviction,
      ),
      replyStatistics: new ReplyStatistics(commands.numbered.length),
      newScriptCaller: () => new ScriptSession(this.#node),
      sessions: new Map(),
      info: options.info ?? (() => ({})),
      log: options.log ?? (() => {}),
      startedAt: machineClock(),
      runId: randomBytes(20).toString('hex'),
      port: 0,
      host: '',
      now: clock(),
      lastMonotonicMs: router.runtime.nowMs(),
      clientBytes: 0,
      largeReplies: new LargeReplies({
        limits,
        clientBytes: () => this.#node.clientBytes,
        nowMs: () => router.runtime.nowMs(),
        connectionOf: (client) => this.#connections.get(client),
      }),
      evict: () => this.#evict(),
      slotMap: (isTls) => currentSlotMap(localMember, this.addresses ?? this.#listenedAddresses(), isTls),
      slotMapSetting: options.slotMap ?? 'auto',
      runningCounts: new Map(),
      dbsizeCache: new Map(),
      databaseUses: 1,
    }
    this.#largeRunner = new ThreadRunner(this.#node)
    router.serve({
      ...leaderServices(this.#node),
      readSharing: readSharing(this.#node),
      largeRunner: this.#largeRunner,
      compilePattern,
      observer: notifications,
      deliver: this.#node.pubsub.deliver,
    })
    if (localMember !== undefined) this.#servePeers(localMember)
    notifications.adopt({ classes, setAt: 0 })
    this.#ownsRouter = options.router === undefined
    this.#out = new ReplyWriter(limits.outputBytesMax)
  }

  #listenedAddresses(): ClientAddresses {
    const address = addressText(this.#node)
    return { resp: address, http: address, clusterClient: address }
  }

  #servePeers(localMember: LocalMember): void {
    const { pubsub, notifications, scripts } = this.#node
    localMember.peers.handlers
      .set('scripts', (request: ScriptPeerRequest) => handleScriptRequest(scripts, request))
      .set('garbage', () => this.#node.router.garbage.wake())
      .set('clients', (request: ClientListRequest) => handleClientListRequest(this.#node, request))
      .set('scan-cursor', (request: CursorRequest) => handleCursorRequest(this.#node.cursors, request))
      .set('channels', (request: ChannelRequest) => handleChannelRequest(pubsub.channels, request))
      .set('notifications', (setting: NotificationSetting) => notifications.adopt(setting))
  }

  get collectionCache(): PageCacheStats {
    return this.#node.collections.cache.stats
  }

  get counters(): Readonly<RespCounters> {
    return this.#node.counters
  }

  /** The node's users, which all ports share. */
  get users(): Users {
    return this.#node.users
  }

  /** Whether the node is closed to clients, which all ports share. */
  get gate(): ClosureGate {
    return this.#node.gate
  }

  get slowLog(): SlowLog {
    return this.#node.slowLog
  }

  get sentinel(): Sentinel {
    return this.#node.sentinel
  }

  get runId(): string {
    return this.#node.runId
  }

  get connections(): number {
    return this.#connections.size
  }

  /** Memory used for clients: incomplete commands, queued transactions, unsent replies. */
  get clientBytes(): number {
    return this.#node.clientBytes
  }

  get errorsByCode(): ReadonlyMap<string, number> {
    return this.#node.replyStatistics.errorsByCode
  }

  /** Yields the statistics of each command that this node has run or replied to. */
  *commandStats(): Generator<CommandStats> {
    const { commands, statistics, replyStatistics } = this.#node
    for (const [number, command] of [...commands.numbered, undefined].entries()) {
      const calls = statistics.calls[number] ?? 0
      const failed = replyStatistics.failed[number]!
      const rejected = replyStatistics.rejected[number]!
      const latency = replyStatistics.latency(number)
      if (calls + failed + rejected + latency.count === 0) continue
      yield {
        name: command?.fullName ?? 'unknown',
        kind: latencyKindOf(command),
        calls,
        microseconds: statistics.microseconds[number] ?? 0,
        failed,
        rejected,
        histogram: calls === 0 ? [] : statistics.histogram(number),
        latency,
      }
    }
  }

  /**
   * Returns three histograms of execution time: for Redis reads, writes and other commands, indexed by the `kind`
   * constants. `CommandStatistics.addBuckets` defines the histogram buckets.
   */
  bucketsByKind(): number[][] {
    const { commands, statistics } = this.#node
    const byKind: number[][] = [[], [], []]
    for (const { number, isWrite, runOnKeys } of commands.numbered) {
      if (statistics.calls[number] === 0) continue
      statistics.addBuckets(
        number,
        byKind[runOnKeys === undefined ? kind.redisOther : isWrite ? kind.redisWrite : kind.redisRead]!,
      )
    }
    return byKind
  }

  /** Opens a Redis port. Port 0 selects a free port. Rejects with the errors of `net.Server`, such as `EADDRINUSE`. */
  async listen(port: number, host: string, tls?: NodeCertificate): Promise<{ port: number; host: string }> {
    const opened = await this.#listen(port, host, false, tls)
    if (tls === undefined) this.#node.port = opened
    this.#node.host = host
    this.#cancelSweeper ??= every(this.#node.router.runtime, sweepMs, () => this.#sweep())
    return { port: opened, host }
  }

  /**
   * Opens the port for Redis Cluster clients on the host given to `listen`, which must be called first. Returns the
   * port number.
   */
  listenForClusterClients(port: number, tls?: NodeCertificate): Promise<number> {
    return this.#listen(port, this.#node.host, true, tls)
  }

  async #listen(port: number, host: string, isClusterClient: boolean, tls?: NodeCertificate): Promise<number> {
    const connected = (socket: Socket) => {
      if (socket.destroyed) return
      // Allow half-open sockets only once the connection is established. During the TLS handshake, the client's FIN
      // must still close the connection.
      socket.allowHalfOpen = true
      this.#connected(socket, isClusterClient)
    }
    const server =
      tls?.serve((options) => createTlsServer(options, connected)) ??
      createServer({ noDelay: true, allowHalfOpen: true }, connected)
    this.#connectionBudget?.watch(server)
    await once(server.listen({ port, host, backlog: listenBacklog }), 'listening')
    server.on('error', (error) => this.#node.log('resp-port-failed', { reason: error.message }))
    this.#servers.push(server)
    return (server.address() as AddressInfo).port
  }

  /**
   * Stops accepting connections, runs the received commands, sends their replies and closes. Connections that have not
   * read their replies after `drainMs` are closed anyway. A second call with 0 closes all connections immediately.
   */
  async close(drainMs: number = defaultDrainMs): Promise<void> {
    this.#cancelSweeper?.()
    this.#node.notifications.stopExpiries()
    this.#node.sentinel.stop()
    const { router } = this.#node
    if (this.#ownsRouter) for (const task of [router.garbage, router.eviction]) task.stop()
    if (this.#servers.length === 0) {
      if (drainMs === 0) for (const connection of [...this.#connections.values()]) connection.kill()
      return
    }
    const closed = Promise.all(this.#servers.splice(0).map((server) => new Promise((resolve) => server.close(resolve))))
    // Wait two event loop turns, so that the connections read what the kernel has already received.
    await router.runtime.nextTurn()
    await router.runtime.nextTurn()
    for (const connection of [...this.#connections.values()]) connection.shutDown()
    const killAll = () => {
      for (const connection of [...this.#connections.values()]) connection.kill()
    }
    await closed.finally(router.runtime.after(drainMs, killAll, true))
    this.#largeRunner.close()
    void leakCheck.expectZero?.('the Redis port', () => ({
      clientBytes: this.#node.clientBytes,
      sessions: this.#node.sessions.size,
      blockedClients: this.#node.waiters.blocked.size,
      trackingClients: this.#node.tracking.clients.size,
    }))
  }

  /**
   * Makes commands fail with `reason`, and disconnects subscribers so that they move to another node. Pass `undefined`
   * to serve clients again.
   */
  refuseClients(reason: string | undefined): void {
    this.#node.config.refusal = reason && `MISCONF ${reason}`
    if (reason === undefined) return
    for (const connection of [...this.#connections.values()])
      if (connection.session.subscriber !== undefined) connection.kill()
      else connection.session.predatesRefusal = true
  }

  #connected(socket: Socket, isClusterClient: boolean): void {
    const { limits, counters, sessions } = this.#node
    counters.connectionsAccepted++
    if (sessions.size >= limits.clientsMax || this.#connectionBudget?.excessOf(socket) !== undefined) {
      counters.connectionsRejected++
      socket.on('error', () => {})
      socket.end('-ERR max number of clients reached\r\n')
      socket.destroySoon()
      return
    }
    // The client may already have closed the socket.
    if (socket.remoteAddress === undefined) {
      socket.on('error', () => {})
      socket.destroy()
      return
    }
    if (limits.keepAliveMs > 0) socket.setKeepAlive(true, limits.keepAliveMs)
    const id = this.#nextId++
    const connection = new RespConnection(id, this.#node, socket, this.#out, isClusterClient)
    sessions.set(id, connection.session)
    this.#connections.set(id, connection)
    socket.once('close', () => this.#connections.delete(id))
  }

  #evict(): void {
    const { limits, counters, sessions, log } = this.#node
    const largest = [...sessions.values()].map((session) => ({ session, bytes: session.link.bytes() }))
    largest.sort((a, b) => Number(a.session.noEvict) - Number(b.session.noEvict) || b.bytes - a.bytes)
    for (const { session, bytes } of largest) {
      if (this.#node.clientBytes <= limits.clientsBytesMax) break
      counters.clientsEvicted++
      log('client-evicted', { client: session.id, bytes })
      session.link.kill()
    }
  }

  #sweep(): void {
    const { clientBytes } = this.#node
    invariant(clientBytes >= 0, 'the memory of Redis clients must not be negative, but is %s bytes', clientBytes)
    const now = this.#node.monotonic()
    for (const connection of this.#connections.values()) connection.sweep(now)
    this.#node.counters.sampleRate(now)
    void this.#node.notifications.broadcast()
    this.#cutOffSweeps = this.#node.localMember?.isInMinority === true ? this.#cutOffSweeps + 1 : 0
    if (this.#cutOffSweeps === cutOffSweepsMax) this.#disconnectSubscribers()
  }

  /**
   * Disconnects the subscribers of a node that is cut off from the majority. They send no commands that could fail, so
   * they would otherwise stay and miss the messages published on other nodes.
   */
  #disconnectSubscribers(): void {
    for (const connection of [...this.#connections.values()]) {
      const { session } = connection
      if (session.isSubscribed && !listensToSentinel(session)) connection.shutDown()
    }
  }
}
