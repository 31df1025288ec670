import { EventEmitter } from 'node:events'
import {
  type Asker,
  type EncodedCommand,
  type HereOutcome,
  type ListedPage,
  type Now,
  type PageRange,
  type PartitionStore,
  type PrefetchCommands,
  partitionOfSlot,
  protocolOf,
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
import { runRecordCommand } from '../keyspace/operations.js'
import { BucketChanges } from './buckets/bucket-changes.js'
import { BucketKeys } from './buckets/bucket-keys.js'
import { BucketListing, type EntryPage } from './buckets/bucket-listing.js'
import { BucketPages } from './buckets/bucket-pages.js'
import { MultiMaster } from './buckets/multi-master.js'
import { isMinority } from './minority.js'
import { partitionError } from './partition-error.js'
import { batchVersion } from './published-message-format.js'
import { ReplyLanes } from './reply-lanes.js'
import type { KeyObserver } from './route.js'

export interface LeaderResponse {
  readonly reply: Uint8Array
  /** The client has seen the partition up to this version. */
  readonly version: number
}

export interface ListedRange extends Partial<PageRange> {
  /** Absent: all databases. */
  readonly database?: number | undefined
  /** Absent: `listed`. */
  readonly purpose?: RecordPurpose
}

/** What the Redis commands do for the requests of all ports and for other nodes. They are built above the router. */
export interface CommandServices {
  /** Runs Redis commands at a leader. */
  readonly run: RunCommand
  /** The same for a single one. */
  readonly runInPlace: RunInPlace
  /** Announces the keys of the Redis commands in a message to the store. */
  readonly prefetch: PrefetchCommands
  readonly largeRunner: LargeRunner
  readonly compilePattern: CompilePattern
  readonly observer: KeyObserver
  /** Takes a batch of messages that were published at another node, and answers it. */
  readonly deliver: (batch: Uint8Array) => Uint8Array
}

/** Other nodes have so long to answer a question. */
const peerTimeoutMs = 1000
/**
 * Operations in a transaction, and in a batch whose keys are in several partitions of a cluster. If another transaction has
 * locked one of the keys, the partitions are asked one after another. With 1,000 keys this can take 20 seconds.
 */
export const transactionKeysMax = 100

const noBytes = new Uint8Array()
const fullRange: PageRange = { after: noBytes, prefix: noBytes, limit: 10_000, bytesMax: 1 << 20, keysOnly: true }

/** The promise for what `submit` submits. It may fail with a `RequestError`. */
export const responseTo = (submit: (asker: Asker) => void): Promise<LeaderResponse> =>
  new Promise((resolve, reject) => {
    submit({
      answered: (_, outcome, reply, version) =>
        outcome === 'ok' ? resolve({ reply, version }) : reject(partitionError(outcome)),
    })
  })

/** The partitions of a cluster: runs each command at the leader of its keys. */
export class Partitions {
  /** Set it before the node gets commands. */
  node!: RunningNode
  /** What other nodes may ask, by the field `about` of the question: what gives the answer. */
  readonly requestHandlers = new Map<string, (request: never) => unknown>()
  #services: CommandServices | undefined
  /** Transactions also fetch the records that they only overwrite. */
  fetchesAllKeys = false
  /** Those of a command wait until its writes are committed. */
  readonly effects = new Effects()
  /** `soon`: this node is being removed, and leads nothing any more. */
  readonly departure = new EventEmitter<{ soon: []; removed: [] }>()
  /** `undefined`: all keys are in the default bucket. */
  buckets: BucketTable | undefined
  readonly multiMaster: MultiMaster = new MultiMaster(this)
  readonly listing: BucketListing = new BucketListing(this)
  readonly bucketKeys: BucketKeys = new BucketKeys(this)
  readonly bucketPages: BucketPages = new BucketPages(this)
  readonly bucketChanges: BucketChanges = new BucketChanges(this)
  /** Milliseconds since the epoch. */
  readonly clock: () => number
  readonly runtime: Runtime
  readonly count: number
  readonly lanes: ReplyLanes
  /** While a connection submits commands: for how long they have waited since their arrival. */
  waitedMs: number | undefined
  /** While a connection submits commands: an overdue one before them has got more time, and still no answer. */
  hasTimedOutAgain = false
  readonly requestTimeoutMs: number
  /** Called with the catalog of each new topology, before the node has it. */
  readonly catalogListeners: ((catalog: Catalog | undefined) => void)[] = []
  /** Called when this node, which has been alone, begins to join others. */
  onJoining: (() => void) | undefined
  /** What the command sees that `runLocally` is running. */
  runningStore: PartitionStore | undefined
  runEvictionStep!: (store: PartitionStore, command: Uint8Array) => Uint8Array
  runLeased!: RunCommand
  isClosed = false

  /** A command without an answer after `timeoutMs` gets an error. */
  constructor(count: number, timeoutMs: number, clock: () => number, runtime: Runtime = realRuntime) {
    this.clock = clock
    this.runtime = runtime
    this.count = count
    this.lanes = new ReplyLanes(count)
    this.requestTimeoutMs = timeoutMs
  }

  /** Call it before the node gets commands. Until then, it answers no question of another node. */
  serve(services: CommandServices): void {
    this.#services = services
  }

  /** Waits until a member that starts again has the writes that it has missed. `onWait` is not called for a node alone. */
  catchUp(timeoutMs: number, onWait: () => void): Promise<void> {
    if (this.isClustered) onWait()
    return this.node.catchUp(timeoutMs)
  }

  /** Has other nodes lead the partitions of this one. `undefined`: there are no others. */
  transferLeadership(timeoutMs: number, signal: AbortSignal): Promise<void> | undefined {
    return this.isClustered ? this.node.handOver(timeoutMs, signal) : undefined
  }

  /** For how long a request that is read now may have waited already: at most half of its time. */
  queuedMs(nowMs: number): number {
    return Math.floor(Math.min(this.node.heldUpMs(nowMs), this.requestTimeoutMs / 2))
  }

  /** So much time a command gets at least, so that the end of a long pipeline runs too. */
  get timeoutMsMin(): number {
    return this.requestTimeoutMs / 20
  }

  /** For a command that is submitted now. */
  get timeoutMs(): number {
    const waitedMs = this.waitedMs ?? this.queuedMs(this.runtime.nowMs())
    return Math.max(this.requestTimeoutMs - waitedMs, this.timeoutMsMin)
  }

  /** The time of the command that is submitted now is over. */
  get isOverdue(): boolean {
    return (this.waitedMs ?? 0) >= this.requestTimeoutMs
  }

  /** Whether a command would wait in vain for this partition. If it is overdue, it is refused at once. */
  isDown(partition: number): boolean {
    return this.hasTimedOutAgain || this.node.strong?.works(partition) !== true
  }

  /** For the node: it has a new topology. */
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

  /** False while this node is alone: then its store has all records, and commands use it directly. */
  get isClustered(): boolean {
    return !this.node.isAlone
  }

  /** Whether all nodes know commands in a lane. */
  get hasLanes(): boolean {
    const { topology } = this.node
    return topology !== undefined && protocolOf(topology) >= gates.lanes.protocol
  }

  /** Whether all nodes run subtasks of range jobs, and filter listings. */
  get hasRangeJobs(): boolean {
    return protocolOf(this.node.topology ?? {}) >= gates.rangeJobs.protocol
  }

  /** Whether all nodes scan and compare their multi-master records, and run subtasks over them. */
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

  /** See `StrongPartitions.pass`. */
  forward(asker: Asker, replySlot: number, partition: number, command: EncodedCommand, writes: boolean): void {
    this.node.pass(asker, replySlot, partition, command, writes, this.#timeoutMsFor(partition))
  }

  #timeoutMsFor(partition: number): number {
    return this.isOverdue && this.isDown(partition) ? 0 : this.timeoutMs
  }

  /** See `StrongPartitions.beginHere`. `now` must be read after the command has arrived. */
  beginHere(partition: number, now: Now): PartitionStore | undefined {
    const partitionStore = this.isOverdue ? undefined : this.node.strong?.beginHere(partition, now)
    return partitionStore && this.#enterCommand(partitionStore)
  }

  #enterCommand(partitionStore: PartitionStore): PartitionStore {
    this.effects.hold()
    return inBuckets(partitionStore, this.buckets)
  }

  /** Call it when the command has run, also if it has thrown. */
  leaveCommand(store: PartitionStore): void {
    const effect = this.effects.release()
    if (effect !== undefined) store.afterCommit(effect)
  }

  /** See `StrongPartitions.endHere`. */
  endHere(asker: Asker, replySlot: number, command: EncodedCommand, writes: boolean): HereOutcome {
    return this.node.endHere(asker, replySlot, command, writes, this.timeoutMs)
  }

  /** As `submit`, with a promise. It may fail with a `RequestError`. */
  execute(partition: number, command: Uint8Array, writes: boolean): Promise<LeaderResponse> {
    return responseTo((asker) => this.submit(asker, 0, partition, command, writes))
  }

  /**
   * Submits one command to each of these partitions, and calls `onReply` with each reply. `onReply` must not submit commands. The
   * promise settles when all are answered, so that after a failure none of them is still waiting to run. An uncertain outcome
   * has precedence over other errors, which would claim that nothing was written.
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

  /** As `submit`, for a command over keys of any partitions. Nobody sees a part of what it writes. */
  submitTransaction(transaction: Omit<Transaction, 'deadlineMs'>): void {
    const keys = this.fetchesAllKeys ? transaction.keys.map(({ key }) => ({ key, isRead: true })) : transaction.keys
    const isRefused = this.isOverdue && keys.some(({ key }) => this.isDown(this.of(key, 0, key.length)))
    this.node.transact({ ...transaction, keys }, isRefused ? 0 : this.timeoutMs)
  }

  /** The same with a promise, as `execute`. */
  transact(transaction: Omit<Transaction, 'asker' | 'place' | 'deadlineMs'>): Promise<LeaderResponse> {
    return responseTo((asker) => this.submitTransaction({ ...transaction, asker, place: 0 }))
  }

  /** Question and answer are sent as JSON. `undefined`: there is no answer. */
  async callNode<Result>(
    node: number,
    request: { readonly about: string },
    timeoutMs = peerTimeoutMs,
  ): Promise<Result | undefined> {
    const response = await this.node.ask(node, Buffer.from(JSON.stringify(request)), timeoutMs)
    return response === undefined || response.length === 0 ? undefined : JSON.parse(Buffer.from(response).toString())
  }

  /** As `callNode`, also for this node itself. */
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

  /** There are other members, but this node does not talk to them yet. With a full disk, that can last. */
  get isStartingMember(): boolean {
    return this.node.strong === undefined && (this.node.topology?.members.length ?? 0) > 1
  }

  /** This node reaches too few others to serve most keys. */
  get isCutOff(): boolean {
    return this.isStartingMember || this.isInMinority
  }

  /** As `isCutOff`, but not during the moment in which a node becomes a member, which its clients can wait out. */
  get isInMinority(): boolean {
    const { topology, strong, member } = this.node
    if (topology === undefined || strong === undefined) return false
    return strong.dead.length > 0 && isMinority(topology, [member, ...strong.livingOthers])
  }

  /** The answers of all other living nodes that give one. */
  async callOthers<Result>(request: { readonly about: string }, timeoutMs = peerTimeoutMs): Promise<Result[]> {
    const responses = await Promise.all(
      this.livingOthers.map((node) => this.callNode<Result>(node, request, timeoutMs)),
    )
    return responses.filter((response) => response !== undefined)
  }

  /** For reads of the own copy. `undefined`: they have met damage, and another owner must answer. */
  unlessDamaged<T>(read: () => T): T | undefined {
    try {
      return read()
    } catch (error) {
      if (this.node.strong?.isHealing !== true) throw error
      return undefined
    }
  }

  /** The next records of the whole cluster: see `BucketListing` for their order. There may be none, although others follow. */
  async page(range: ListedRange): Promise<EntryPage> {
    if (range.partitions?.size === 0) return { entries: [], last: undefined }
    const strong = () => this.#strongPage(range)
    return this.buckets === undefined || range.database
      ? strong()
      : this.listing.page({ ...fullRange, ...range }, strong)
  }

  async #strongPage(range: ListedRange): Promise<EntryPage> {
    const { records, last } = await this.list(range)
    const entries: Entry[] = []
    for (const cursor = new WriteCursor().begin(records); cursor.next(); ) entries.push(entryAt(cursor))
    const selection = { purpose: range.purpose ?? 'listed', database: range.database }
    return { entries: entries.filter((entry) => isListedIn(selection, entry)), last }
  }

  /** Only of strong buckets, and without an object for each record. A page of database 0 may also have records of others. */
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

  /** How far this node is with the copies that it makes for others. */
  get copying(): Copying {
    return this.node.strong?.copying(this.node.records.stats().keysEstimate) ?? { copied: {}, sentBytes: 0 }
  }

  /** How many nodes besides the leader surely have each write that was answered: a majority of its owners has it. */
  get guaranteedFollowers(): number {
    const { topology } = this.node
    if (!this.isClustered || topology === undefined) return 0
    let followers = Number.POSITIVE_INFINITY
    for (const configs of topology.rows)
      for (const { owners } of configs) followers = Math.min(followers, owners.length >> 1)
    return followers
  }

  /** For the node: runs a command that this or another node has submitted. */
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

  /** For the node: the same for a single Redis command of another node. */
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

  /** For the node. */
  readonly largeRunner: LargeRunner = {
    keysOf: (command) => this.#services?.largeRunner.keysOf(command),
    begin: (job, notify) => this.#services!.largeRunner.begin(job, notify),
  }

  /** For the node. */
  readonly prefetch: PrefetchCommands = (commands) => this.#services?.prefetch(commands)

  /** For the node. */
  readonly compilePattern: CompilePattern = (pattern) => this.#services?.compilePattern(pattern)

  /** For the node: answers a question of another one. Nodes of a later release may ask for more, and get an empty answer. */
  readonly handlePeerRequest = (bytes: Uint8Array): Uint8Array => {
    if (this.#services === undefined) return noBytes
    if (bytes[0] === batchVersion) return this.#services.deliver(bytes)
    const request = JSON.parse(Buffer.from(bytes).toString()) as { about: string }
    const response = this.requestHandlers.get(request.about)?.(request as never)
    return response === undefined ? noBytes : Buffer.from(JSON.stringify(response))
  }
}
