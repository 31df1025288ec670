import { EventEmitter } from 'node:events'
import {
  type Asker,
  type CommandStore,
  type EncodedCommand,
  type HereOutcome,
  type ListedPage,
  type Now,
  type PageRange,
  type PartitionStore,
  type PrefetchCommands,
  partitionOfSlot,
  protocolOf,
  type ReadSharing,
  type RunCommand,
  type RunInPlace,
  type RunningNode,
  type Topology,
  type Transaction,
  WriteCursor,
  writeNothing,
} from '@caskade/cluster'
import type { Copying } from '@caskade/cluster/changes'
import type { CompilePattern, LargeRunner } from '@caskade/cluster/internal'
import { gates } from '@caskade/cluster/internal'
import { type Catalog, databasePrefixes, type Entry, slotOfKey } from '@caskade/engine'
import { isListedIn, type RecordPurpose, type Runtime, realRuntime } from '@caskade/engine/internal'
import { BucketTable } from '../keyspace/bucket-table.js'
import { runMemberPageRead, runMembersRead } from '../keyspace/collection-read.js'
import { Effects } from '../keyspace/effects.js'
import { commandKind, decodeFence, entryAt, isRedisCommand } from '../keyspace/forwarded-command-format.js'
import { runEncodedGarbageStep } from '../keyspace/garbage-step.js'
import { runIndexWork } from '../keyspace/index-work.js'
import { inBuckets } from '../keyspace/key-view.js'
import { continuation } from '../keyspace/keys.js'
import { runEncoded, runRecordCommand } from '../keyspace/operations.js'
import { BucketChanges } from './buckets/bucket-changes.js'
import { BucketKeys } from './buckets/bucket-keys.js'
import { BucketListing, type EntryPage } from './buckets/bucket-listing.js'
import { BucketPages } from './buckets/bucket-pages.js'
import { conditionalWriteKind } from './buckets/conditions/conditional-write-format.js'
import { ConditionalWrites } from './buckets/conditions/conditional-writes.js'
import { MultiMaster } from './buckets/multi-master.js'
import { isMinority } from './minority.js'
import { partitionError } from './partition-error.js'
import { batchVersion } from './published-message-format.js'
import { ReplyLanes } from './reply-lanes.js'
import type { KeyObserver } from './route.js'
import { SpaceCheck } from './space-check.js'

export interface LeaderResponse {
  readonly reply: Uint8Array
  /** The partition version that the command observed, for the client's session token. */
  readonly version: number
}

export interface ListedRange extends Partial<PageRange> {
  /** The database to list. Defaults to all databases. */
  readonly database?: number | undefined
  /** Selects which kinds of records to include. The default, `listed`, includes only those that clients see. */
  readonly purpose?: RecordPurpose
  /** Whether multi-master buckets are read at a majority or more, as the snapshot of a change stream needs. */
  readonly atMajority?: boolean
}

/** Callbacks into the Redis command layer, which is built on top of the router and so is injected through `serve`. */
export interface CommandServices {
  /** Runs Redis commands at a leader. */
  readonly run: RunCommand
  /** Fast path of `run` for a single forwarded Redis command. */
  readonly runInPlace: RunInPlace
  /** Runs a Redis command on multi-master records that were read before. */
  readonly runOnFetched: (store: CommandStore, command: Uint8Array) => Uint8Array
  /** Prefetches the keys of all Redis commands in a peer message. */
  readonly prefetch: PrefetchCommands
  readonly readSharing: Required<ReadSharing>
  readonly largeRunner: LargeRunner
  readonly compilePattern: CompilePattern
  readonly observer: KeyObserver
  /** Delivers a batch of pub/sub messages from another node, and returns the encoded receiver counts. */
  readonly deliver: (batch: Uint8Array) => Uint8Array
}

/** Default timeout for a request to a peer. */
const peerTimeoutMs = 1000
/**
 * Maximum number of operations in a transaction, or in a batch that spans partitions. The limit is low because of lock
 * contention: if one key is already locked, a transaction locks its partitions one after another, which can take 20
 * seconds for 1,000 keys.
 */
export const transactionKeysMax = 100

const noBytes = new Uint8Array()
const fullRange: PageRange = { after: noBytes, prefix: noBytes, limit: 10_000, bytesMax: 1 << 20, keysOnly: true }

/**
 * Adapts a callback-based submission to a promise, which rejects with a `RequestError` if the command gets no reply.
 */
export const responseTo = (submit: (asker: Asker) => void, client = 0): Promise<LeaderResponse> =>
  new Promise((resolve, reject) => {
    submit({
      client,
      answered: (_, outcome, reply, version) =>
        outcome === 'ok' ? resolve({ reply, version }) : reject(partitionError(outcome)),
    })
  })

/**
 * The server's interface to its cluster, wrapping the `RunningNode`. `openRecords` creates it for any node that can be
 * part of a cluster, even while that node is still standalone (see `isClustered`).
 *
 * Routes and Redis connections call it to send commands to partition leaders, run transactions and listings, and query
 * peers. In the other direction, the `RunningNode` calls it to execute commands at this leader and to answer peer
 * requests. It also owns the bucket table and computes request timeouts. A command's side effects run only after its
 * commit.
 */
export class Partitions {
  /** The cluster node. Must be set before the node receives commands. */
  node!: RunningNode
  /** Handlers for peer requests, keyed by the request's `about` field. A handler returns the response. */
  readonly requestHandlers = new Map<string, (request: never) => unknown>()
  #services: CommandServices | undefined
  /**
   * Whether transactions also fetch the records that they only overwrite. The keyspace event `new` requires this,
   * because it depends on whether the key existed.
   */
  fetchesAllKeys = false
  /** Defers each command's side effects until its writes are committed. */
  readonly effects = new Effects()
  /**
   * Reports this node's removal from the cluster. `soon` fires when the node is leaving and leads no partition any
   * more.
   */
  readonly departure = new EventEmitter<{ soon: []; removed: [] }>()
  /** The buckets of the current topology, or `undefined` if there are none, so that all keys are strong. */
  buckets: BucketTable | undefined
  readonly multiMaster: MultiMaster = new MultiMaster(this)
  readonly conditionalWrites: ConditionalWrites = new ConditionalWrites(this)
  readonly listing: BucketListing = new BucketListing(this)
  readonly bucketKeys: BucketKeys = new BucketKeys(this)
  readonly bucketPages: BucketPages = new BucketPages(this)
  readonly bucketChanges: BucketChanges = new BucketChanges(this)
  readonly space: SpaceCheck = new SpaceCheck(this)
  /** Returns the wall-clock time in milliseconds since the Unix epoch. */
  readonly clock: () => number
  readonly runtime: Runtime
  readonly count: number
  readonly lanes: ReplyLanes
  /**
   * Time since the Redis commands that are now being submitted arrived at this node. A Redis connection sets this field
   * while it submits commands. At other times it is `undefined`.
   */
  waitedMs: number | undefined
  /**
   * Whether an earlier command on the current Redis connection has exceeded both the request timeout and the short
   * extra time that overdue commands get (`timeoutMsMin`). A connection sets this field only while it submits commands.
   */
  hasTimedOutAgain = false
  readonly requestTimeoutMs: number
  /** Called with the catalog (database-wide settings) of each new topology, before `node.topology` is updated. */
  readonly catalogListeners: ((catalog: Catalog | undefined) => void)[] = []
  /** Called when this standalone node begins to join a cluster. */
  onJoining: (() => void) | undefined
  /** Called after each command that runs at this leader. It may return a function to call after the commit. */
  onExecuted: ((store: PartitionStore) => (() => void) | undefined) | undefined
  /** The store of the command that `runLocally` or `runInPlace` is executing, otherwise `undefined`. */
  runningStore: PartitionStore | undefined
  runEvictionStep!: (store: PartitionStore, command: Uint8Array) => Uint8Array
  runLeased!: RunCommand
  isClosed = false

  /** `count` is the number of partitions. A command fails if it has no reply after `timeoutMs`. */
  constructor(count: number, timeoutMs: number, clock: () => number, runtime: Runtime = realRuntime) {
    this.clock = clock
    this.runtime = runtime
    this.count = count
    this.lanes = new ReplyLanes(count)
    this.requestTimeoutMs = timeoutMs
  }

  /**
   * Installs the Redis command layer. Call it before the node receives commands. Until then, peer requests get empty
   * responses.
   */
  serve(services: CommandServices): void {
    this.#services = services
  }

  /**
   * Waits up to `timeoutMs` for a restarted member to fetch the writes that it missed. `onWait` is not called on a
   * standalone node.
   */
  catchUp(timeoutMs: number, onWait: () => void): Promise<void> {
    if (this.isClustered) onWait()
    return this.node.catchUp(timeoutMs)
  }

  /** Transfers leadership of this node's partitions to other nodes. Returns `undefined` on a standalone node. */
  transferLeadership(timeoutMs: number, signal: AbortSignal): Promise<void> | undefined {
    return this.isClustered ? this.node.handOver(timeoutMs, signal) : undefined
  }

  /**
   * Estimates how long a request that is read now has waited because of an event loop stall. Capped at half the request
   * timeout.
   */
  queuedMs(nowMs: number): number {
    return Math.floor(Math.min(this.node.heldUpMs(nowMs), this.requestTimeoutMs / 2))
  }

  /**
   * The minimum timeout for a command. Even a command that has been queued for longer than the request timeout gets
   * this much time, so that the last commands of a long pipeline can still run.
   */
  get timeoutMsMin(): number {
    return this.requestTimeoutMs / 20
  }

  /**
   * The timeout for a command that is submitted now: the request timeout minus the time already waited, but at least
   * `timeoutMsMin`.
   */
  get timeoutMs(): number {
    const waitedMs = this.waitedMs ?? this.queuedMs(this.runtime.nowMs())
    return Math.max(this.requestTimeoutMs - waitedMs, this.timeoutMsMin)
  }

  /** Whether the command being submitted has already waited for the entire request timeout. */
  get isOverdue(): boolean {
    return (this.waitedMs ?? 0) >= this.requestTimeoutMs
  }

  /**
   * Whether waiting for this partition is probably futile. Commands for such a partition are rejected immediately if
   * they have already waited past the request timeout.
   */
  isDown(partition: number): boolean {
    return this.hasTimedOutAgain || this.node.strong?.works(partition) !== true
  }

  /** Called by the cluster node with each new topology. */
  adopt(topology: Topology): void {
    this.buckets = topology.prefixes && new BucketTable(topology)
    this.bucketChanges.onTopology()
    for (const listener of this.catalogListeners) listener(topology.catalog?.value)
  }

  close(): Promise<void> {
    this.isClosed = true
    this.bucketChanges.close()
    return this.node.close()
  }

  /**
   * Whether this node is a cluster member. A standalone node has all records in its own store, which commands use
   * directly.
   */
  get isClustered(): boolean {
    return !this.node.isAlone
  }

  /**
   * Whether all nodes support the idempotency tokens with which a command's reply can be recovered after its leader has
   * died (see `ReplyLanes`).
   */
  get hasLanes(): boolean {
    const { topology } = this.node
    return topology !== undefined && protocolOf(topology) >= gates.lanes.protocol
  }

  /**
   * Whether the cluster protocol is new enough for each leader to count, delete or index its own keys on request (see
   * `RangeJobs`), and to filter the keys of a scan.
   */
  get hasRangeJobs(): boolean {
    return protocolOf(this.node.topology ?? {}) >= gates.rangeJobs.protocol
  }

  /**
   * Whether all nodes can scan and compare multi-master records, and run their share of a scatter-gather job over them
   * (see `RangeJobs`).
   */
  get hasBucketJobs(): boolean {
    return protocolOf(this.node.topology ?? {}) >= gates.bucketJobs.protocol
  }

  get now(): Now {
    return this.node.now
  }

  of(key: Uint8Array, start: number, end: number): number {
    return partitionOfSlot(slotOfKey(key, start, end), this.count)
  }

  submit(asker: Asker, replySlot: number, partition: number, command: Uint8Array, writes: boolean): void {
    this.node.submit(asker, replySlot, partition, command, writes, this.#timeoutMsFor(partition))
  }

  /**
   * Like `submit`, but avoids allocations. The command's bytes must not change until it is answered. See
   * `StrongPartitions.pass`.
   */
  forward(asker: Asker, replySlot: number, partition: number, command: EncodedCommand, writes: boolean): void {
    this.node.pass(asker, replySlot, partition, command, writes, this.#timeoutMsFor(partition))
  }

  #timeoutMsFor(partition: number): number {
    return this.isOverdue && this.isDown(partition) ? 0 : this.timeoutMs
  }

  /**
   * Begins a command directly on this leader and returns its store, or `undefined` if the command must be submitted
   * instead. `now` must be read after the command has arrived. See `StrongPartitions.beginHere`.
   */
  beginHere(partition: number, now: Now): PartitionStore | undefined {
    const partitionStore = this.isOverdue ? undefined : this.node.strong?.beginHere(partition, now)
    return partitionStore && this.#enterCommand(partitionStore)
  }

  #enterCommand(partitionStore: PartitionStore): PartitionStore {
    this.effects.hold()
    return inBuckets(partitionStore, this.buckets)
  }

  /**
   * Schedules a command's deferred side effects to run after its commit. Call it after the command has run, even if it
   * threw.
   */
  leaveCommand(store: PartitionStore): void {
    const effect = this.effects.release()
    const onCommit = this.onExecuted?.(store)
    if (onCommit !== undefined)
      store.afterCommit(() => {
        onCommit()
        effect?.()
      })
    else if (effect !== undefined) store.afterCommit(effect)
  }

  /** Finishes a command that was begun with `beginHere`. See `StrongPartitions.endHere`. */
  endHere(asker: Asker, replySlot: number, command: EncodedCommand, writes: boolean): HereOutcome {
    return this.node.endHere(asker, replySlot, command, writes, this.timeoutMs)
  }

  /** Like `submit`, but returns a promise, which rejects with a `RequestError` if the command gets no reply. */
  execute(partition: number, command: Uint8Array, writes: boolean): Promise<LeaderResponse> {
    return responseTo((asker) => this.submit(asker, 0, partition, command, writes))
  }

  /**
   * Submits one command per partition, and calls `onReply` with each reply. `onReply` must not submit commands.
   *
   * The promise settles only when all commands have ended, so that no command can start after a failure was reported.
   * If any command's outcome is unknown, the promise rejects with `CASKADE_UNCERTAIN`, because any other error would
   * wrongly tell the caller that nothing was written.
   */
  executeEach(
    commands: ReadonlyMap<number, Uint8Array>,
    writes: boolean,
    onReply: (partition: number, reply: Uint8Array, version: number) => void,
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      let pendingCount = commands.size
      let error: unknown
      let isUncertain = false
      const asker: Asker = {
        answered(partition, outcome, reply, version) {
          try {
            if (outcome === 'ok') onReply(partition, reply, version)
            else if (outcome === 'uncertain') isUncertain = true
            else error ??= partitionError(outcome)
          } catch (thrown) {
            error ??= thrown
          }
          if (--pendingCount > 0) return
          if (isUncertain) reject(partitionError('uncertain'))
          else if (error !== undefined) reject(error)
          else resolve()
        },
      }
      if (pendingCount === 0) resolve()
      for (const [partition, command] of commands) this.submit(asker, partition, partition, command, writes)
    })
  }

  /** Submits a command whose keys may span partitions, as an atomic distributed transaction. */
  submitTransaction(transaction: Omit<Transaction, 'deadlineMs'>): void {
    const keys = this.fetchesAllKeys ? transaction.keys.map(({ key }) => ({ key, isRead: true })) : transaction.keys
    const isRefused = this.isOverdue && keys.some(({ key }) => this.isDown(this.of(key, 0, key.length)))
    this.node.transact({ ...transaction, keys }, isRefused ? 0 : this.timeoutMs)
  }

  /**
   * Like `submitTransaction`, but returns a promise, which rejects with a `RequestError` if the transaction gets no
   * reply. `client` is the id of the Redis connection, if the leader must know it.
   */
  transact(transaction: Omit<Transaction, 'asker' | 'place' | 'deadlineMs'>, client?: number): Promise<LeaderResponse> {
    return responseTo((asker) => this.submitTransaction({ ...transaction, asker, place: 0 }), client)
  }

  /** Sends a JSON request to a peer, and returns its parsed response, or `undefined` if the peer gives none in time. */
  async callNode<Result>(
    node: number,
    request: { readonly about: string },
    timeoutMs = peerTimeoutMs,
  ): Promise<Result | undefined> {
    const response = await this.node.ask(node, Buffer.from(JSON.stringify(request)), timeoutMs)
    return response === undefined || response.length === 0 ? undefined : JSON.parse(Buffer.from(response).toString())
  }

  /** Like `callNode`, but calls the handler directly if `member` is this node. */
  async callMember<Result>(
    member: number,
    request: { readonly about: string },
    timeoutMs = peerTimeoutMs,
  ): Promise<Result | undefined> {
    return member === this.node.member
      ? (this.requestHandlers.get(request.about)!(request as never) as Result)
      : this.callNode<Result>(member, request, timeoutMs)
  }

  /** The other nodes that are not considered dead. */
  get livingOthers(): number[] {
    return this.node.strong?.livingOthers ?? []
  }

  /**
   * Whether the cluster has other members, but this node has not yet started communicating with them. This state can
   * persist if this node's disk is full.
   */
  get isStartingMember(): boolean {
    return this.node.strong === undefined && (this.node.topology?.members.length ?? 0) > 1
  }

  /** Whether this node reaches too few peers to serve most keys. */
  get isCutOff(): boolean {
    return this.isStartingMember || this.isInMinority
  }

  /**
   * Whether this node is on the minority side of a network partition. Unlike `isCutOff`, it is false while a node is
   * still becoming a member, which is a short delay that clients can wait out.
   */
  get isInMinority(): boolean {
    const { topology, strong, member } = this.node
    if (topology === undefined || strong === undefined) return false
    return strong.dead.length > 0 && isMinority(topology, [member, ...strong.livingOthers])
  }

  /** Sends a request to all live peers, and returns the responses that arrive in time. */
  async callOthers<Result>(request: { readonly about: string }, timeoutMs = peerTimeoutMs): Promise<Result[]> {
    const responses = await Promise.all(
      this.livingOthers.map((node) => this.callNode<Result>(node, request, timeoutMs)),
    )
    return responses.filter((response) => response !== undefined)
  }

  /**
   * Runs a read of the local replica. Returns `undefined` if the read hit corruption that is being healed, in which
   * case another replica must answer.
   */
  unlessDamaged<T>(read: () => T): T | undefined {
    try {
      return read()
    } catch (error) {
      if (this.node.strong?.isHealing !== true) throw error
      return undefined
    }
  }

  /**
   * Returns the next page of records from all buckets of the cluster, in the order described at `BucketListing`. A page
   * may be empty even if more pages follow.
   */
  async page(range: ListedRange): Promise<EntryPage> {
    if (range.partitions?.size === 0) return { entries: [], last: undefined }
    return this.listing.page({ ...fullRange, ...range }, (after) => this.strongPage({ ...range, after }))
  }

  /** Like `page`, without the multi-master buckets. */
  async strongPage(range: ListedRange): Promise<EntryPage> {
    const { records, last } = await this.list(range)
    const entries: Entry[] = []
    for (const cursor = new WriteCursor().begin(records); cursor.next(); ) entries.push(entryAt(cursor))
    const selection = { purpose: range.purpose ?? 'listed', database: range.database }
    return { entries: entries.filter((entry) => isListedIn(selection, entry)), last }
  }

  /**
   * Returns the next page of records from the strong buckets, in encoded form and without allocating per record. A page
   * for database 0 may also contain records of other databases.
   */
  async list({ database, filter, ...range }: ListedRange): Promise<ListedPage> {
    const page = await this.node.list(
      {
        ...fullRange,
        prefix: databasePrefixes[database ?? 0]!,
        ...range,
        ...(filter && this.hasRangeJobs && { filter }),
      },
      this.timeoutMs,
    )
    if (page === undefined) throw partitionError('unavailable')
    return database === undefined ? page : { ...page, last: page.last && continuation(database, page.last) }
  }

  /** Progress of the snapshots that this node is sending to new replicas. */
  get copying(): Copying {
    return this.node.strong?.copying(this.node.records.stats().keysEstimate) ?? { copied: {}, sentBytes: 0 }
  }

  /**
   * Number of followers that are guaranteed to have every acknowledged write: a majority minus the leader, in the
   * partition with the fewest replicas.
   */
  get guaranteedFollowers(): number {
    const { topology } = this.node
    if (!this.isClustered || topology === undefined) return 0
    let followers = Number.POSITIVE_INFINITY
    for (const configs of topology.rows)
      for (const { owners } of configs) followers = Math.min(followers, owners.length >> 1)
    return followers
  }

  /** Called by the cluster node to execute a command at this leader, whichever node submitted it. */
  readonly runLocally = (partitionStore: PartitionStore, command: Uint8Array, partition: number): Uint8Array => {
    if (command[0] === commandKind.fence) {
      writeNothing(partitionStore)
      return Uint8Array.of(Number(this.node.topology!.epoch >= decodeFence(command)))
    }
    if (command[0] === commandKind.indexWork)
      return runIndexWork(partitionStore, command, this.node.topology!.catalog?.value)
    if (command[0] === commandKind.members) return runMembersRead(partitionStore, command)
    if (command[0] === commandKind.memberPage) return runMemberPageRead(partitionStore, command)
    if (command[0] === commandKind.garbageStep) return runEncodedGarbageStep(partitionStore, command)
    if (command[0] === commandKind.evictionStep) return this.runEvictionStep(partitionStore, command)
    if (command[0] === commandKind.reservation)
      return this.conditionalWrites.reservations.run(partitionStore, command, partition)
    if (command[0] === commandKind.leased) return this.runLeased(partitionStore, command, partition)
    if (command[0] === commandKind.inLane)
      return this.lanes.run(partitionStore, command, partition, (inner) =>
        this.runLocally(partitionStore, inner, partition),
      )
    const store = this.#enterCommand(partitionStore)
    this.runningStore = partitionStore
    try {
      return command[0]! < commandKind.reads
        ? this.#services!.run(store, command, partition)
        : runRecordCommand(store, command, this.#services!.observer.observe)
    } finally {
      this.runningStore = undefined
      this.leaveCommand(store)
    }
  }

  /**
   * Called by the cluster node as a fast path for a single forwarded Redis command. Returns `undefined` if `runLocally`
   * must execute the command instead.
   */
  readonly runInPlace: RunInPlace = (partitionStore, command, partition) => {
    if (!isRedisCommand(command)) return undefined
    const store = this.#enterCommand(partitionStore)
    this.runningStore = partitionStore
    try {
      return this.#services!.runInPlace(store, command, partition)
    } finally {
      this.runningStore = undefined
      this.leaveCommand(store)
    }
  }

  /** Runs the command of a conditional write on the record that the leader has read, and returns its reply. */
  runOnFetched(store: CommandStore, command: Uint8Array): Uint8Array {
    const { runOnFetched, observer } = this.#services!
    if (command[0] !== commandKind.operations) return runOnFetched(store, command)
    return observer.observe(store, (view) => runEncoded(view, command, this.node.records.clock.now()))
  }

  /** Lets the cluster node offload commands that are too large for a leader's event loop to a worker thread. */
  readonly largeRunner: LargeRunner = {
    keysOf: (command) => this.#services?.largeRunner.keysOf(command),
    begin: (job, notify) => this.#services!.largeRunner.begin(job, notify),
  }

  /** Lets the cluster node answer identical reads with one forwarded command. */
  readonly readSharing: ReadSharing = {
    accepts: (command) => this.#services?.readSharing.accepts(command) === true,
    onShared: (command, reply, count) => this.#services!.readSharing.onShared(command, reply, count),
  }

  /** Called by the cluster node to prefetch the keys of the commands in a peer message. */
  readonly prefetch: PrefetchCommands = (commands) => this.#services?.prefetch(commands)

  /** Called by the cluster node to compile the key pattern with which a scan filters its results. */
  readonly compilePattern: CompilePattern = (pattern) => this.#services?.compilePattern(pattern)

  /**
   * Called by the cluster node to answer a peer request. An unknown request, as from a later release, gets an empty
   * response.
   */
  readonly handlePeerRequest = (bytes: Uint8Array, from: number, id: number): Uint8Array => {
    if (this.#services === undefined) return noBytes
    if (bytes[0] === batchVersion) return this.#services.deliver(bytes)
    if (bytes[0] === conditionalWriteKind) return this.conditionalWrites.onRequest(bytes, from, id)
    const request = JSON.parse(Buffer.from(bytes).toString()) as { about: string }
    const response = this.requestHandlers.get(request.about)?.(request as never)
    return response === undefined ? noBytes : Buffer.from(JSON.stringify(response))
  }
}
