import { markedHash } from '@caskade/engine'
import type { ColdReceiver } from '../../port/cold-messages.js'
import type { HistoryJournal } from '../../port/history-journal.js'
import type { MemberNumber, NodeId } from '../../port/identity.js'
import type { Liveness } from '../../port/liveness.js'
import type { NodeSink } from '../../port/node-sink.js'
import type { Now } from '../../port/now.js'
import type { PartitionConfig } from '../../port/partition-config.js'
import type { PartitionCopy } from '../../port/partition-copy.js'
import type { Topology } from '../../port/topology.js'
import { type ClusterOverview, clusterOverview } from '../../rebalance/cluster-overview.js'
import type { Copying } from '../../rebalance/move-progress.js'
import {
  type ConfigPolicyView,
  isAvailable,
  isTransferringLeadership,
  learnersOf,
  ledBy,
} from '../../rebalance/partition-config-policy.js'
import { awaitedReplicas, isGivenUp } from '../../rebalance/replica-policy.js'
import { storeErrorCode, storeErrorOf } from '../../store/store-error.js'
import type {
  Asker,
  Command,
  CommandGroup,
  EncodedCommand,
  HereOutcome,
  PrefetchCommands,
  RunCommand,
  RunInPlace,
} from '../commands/command.js'
import { CommandRouter } from '../commands/command-router.js'
import type { DirectPut } from '../commands/direct-put.js'
import type { ReadSharing } from '../commands/shared-reads.js'
import { StallWatch } from '../commands/stall-watch.js'
import type { BacklogStorage } from '../journal/backlog-storage.js'
import type { PartitionStore, RecordView } from '../journal/command-view.js'
import { type Held, sumHeld } from '../journal/held.js'
import type { JournalStorage, StrongStore } from '../journal/journal-storage.js'
import type { StrongConfig } from '../journal/strong-deps.js'
import { type PartitionStatus, StrongNode } from '../journal/strong-node.js'
import { HistoryReader } from '../listing/history-reader.js'
import { type ListedPage, Listing } from '../listing/listing.js'
import type { PageRange, PageRequest, PageResponse } from '../listing/page-format.js'
import { type CompilePattern, PageReader } from '../listing/page-reader.js'
import { HistoryAppends } from '../transactions/history-appends.js'
import type { LargeRunner } from '../transactions/large-run.js'
import { runStep } from '../transactions/transaction-steps.js'
import { type Transaction, Transactions } from '../transactions/transactions.js'
import { MemberWatch } from './member-watch.js'
import { type MessageHandlers, MessageReceiver } from './message-receiver.js'
import { MessageSender, type SenderOptions } from './message-sender.js'
import { type ReconcilerOptions, TopologyReconciler } from './topology-reconciler.js'

/** See `StrongOptions.tell`. */
export const respondsLater: Uint8Array = new Uint8Array()

/** The storage, configuration and callbacks that a node needs for strong partitions. */
export interface StrongOptions {
  readonly config: StrongConfig
  readonly storage: JournalStorage
  readonly store: StrongStore
  /**
   * Storage for the entries kept for absent replicas. Without it, a replica that needs trimmed entries gets a snapshot.
   */
  readonly backlog?: BacklogStorage | undefined
  readonly run: RunCommand
  readonly runInPlace?: RunInPlace | undefined
  readonly prefetch?: PrefetchCommands | undefined
  /**
   * Lets identical reads share one forwarded command. A read without a client id may then run out of submission order.
   */
  readonly readSharing?: ReadSharing | undefined
  /**
   * Runs commands that are too large for a leader's event loop in a worker thread. Without it, such commands are
   * rejected.
   */
  readonly largeRunner?: LargeRunner | undefined
  /** Compiles key patterns for range scans. Without it, range scans ignore the pattern of a `PageFilter`. */
  readonly compilePattern?: CompilePattern | undefined
  /**
   * Handles a request that another node has sent with `ask`, and returns the response. Without it, the response is
   * empty. If it returns `respondsLater`, it must pass `from` and `id` to `respond`.
   */
  readonly tell?: (request: Uint8Array, from: MemberNumber, id: number) => Uint8Array
  /**
   * Receives another node's response to `ask`. A response may never arrive, and its bytes are valid only during the
   * call.
   */
  readonly told?: (id: number, response: Uint8Array) => void
}

export interface StrongPartitionsOptions extends StrongOptions, ReconcilerOptions, SenderOptions {
  /** The node's boot number, which rises with each start. */
  readonly boot: number
  /**
   * The initial topology. If the journal is damaged, this process must have read it from the consensus register: see
   * `StrongNodeOptions.terms`.
   */
  readonly topology: Topology
  readonly liveness: Liveness
  /** How long journal entries are kept for a dead member, in milliseconds. */
  readonly recopyAfterMs?: number
  readonly event: NodeSink['event']
}

const lossReasons = {
  forgotten: 'most replicas have lost power, or had a damaged journal',
  overwritten: 'the leader lacks writes that this node had applied: a node was started from an old copy of its data',
  damaged: 'the records of all replicas are damaged',
}

/** The corruption status of a node. */
export interface DamageState {
  /** Number of partitions that are damaged or are still being refetched. */
  readonly partitions: number
  /** Describes corruption in records that no other node has, if there is any. */
  readonly ofOnlyCopy: string | undefined
  /** Number of partitions for which the node has reported possibly lost writes since startup. */
  readonly withLosses: number
}

/**
 * A node's entry point to its strong partitions: commands, transactions, listings and status. It owns the `StrongNode`,
 * which replicates the journals, and the components for routing, transactions, listings, failure detection and leader
 * placement.
 *
 * `CoordinatedNode` passes it messages and topologies, and calls `tick` at the end of each turn. The server submits
 * commands to it. All methods are synchronous, and results that need other nodes arrive through callbacks. See
 * docs/internals/cluster/strong.md.
 */
export class StrongPartitions implements ColdReceiver, HistoryJournal {
  readonly #options: StrongPartitionsOptions
  readonly #node: StrongNode
  readonly #router: CommandRouter
  readonly #transactions: Transactions
  readonly #appends: HistoryAppends
  readonly #listing: Listing
  readonly #pages: PageReader
  readonly #history: HistoryReader
  readonly #members: MemberWatch
  readonly #reconciler: TopologyReconciler
  readonly #sender: MessageSender
  readonly #receiver: MessageReceiver
  #topology: Topology
  /**
   * The leader of each partition. Every command looks this up, and going through the topology would cost three more
   * cache misses.
   */
  #leaders: readonly MemberNumber[] = []
  /** Partitions in which writes may be lost. */
  readonly #losses = new Set<number>()
  readonly #stalls: StallWatch
  #now: Now
  readonly #view: ConfigPolicyView

  constructor(options: StrongPartitionsOptions) {
    const { self, boot, config, storage, store, run, now, event } = options
    this.#options = options
    this.#topology = options.topology
    this.#now = now
    const members = new MemberWatch(self, options.liveness, (member) => this.#disconnected(member, true))
    const sender = new MessageSender(members.ids, options)
    this.#members = members
    this.#sender = sender
    this.#reconciler = new TopologyReconciler(options, {
      members,
      node: () => this.#node,
      forward: (proposer, steps) => sender.configSteps(proposer, steps),
    })
    this.#view = this.#reconciler.view
    this.#node = new StrongNode({
      self,
      boot,
      config,
      storage,
      store,
      now,
      terms: new Map(options.topology.rows.map((configs, partition) => [partition, configs.at(-1)!.term])),
      isGone: (member) => !this.#members.ids.has(member),
      backlog: options.backlog,
      membership: {
        isDead: (member) => this.#members.isDead(member),
        isGivenUp: (member) => isGivenUp(this.#topology, this.#view, member),
        awaitedIn: (partition) =>
          awaitedReplicas(this.#topology, this.#view, partition, options.recopyAfterMs ?? 0, this.#now.wallMs).filter(
            (member) => member !== self && this.#members.ids.has(member),
          ),
      },
      sink: {
        send: (to, messages) => sender.replication(to, messages),
        answer: (id, response) => this.#router.answered(id, response),
        settled: (partition, term) => this.#reconciler.settled(partition, term),
        unfit: (partition, term, better) => this.#reconciler.unfit(partition, term, better),
        storageFailed: (error) => {
          event('strong-storage-failed', { code: storeErrorCode(error)! })
          if (!this.#node.refusals.refuses(self)) this.#reconciler.changed(this.#now)
        },
        mayHaveLost: (partition, number) => this.noteLoss(partition, { after: number, reason: lossReasons.forgotten }),
        hasLost: (partition, why) => {
          this.noteLoss(partition, { reason: lossReasons[why] }, why === 'overwritten')
        },
        damaged: (where, willHeal) => {
          event(willHeal ? 'store-damaged' : 'only-copy-damaged', { where })
          this.#reconciler.changed(this.#now)
        },
        recordsSaved: (result) => event('directory' in result ? 'records-kept' : 'records-not-kept', result),
        healed: () => event('damage-healed', {}),
        backlogDropped: (reason, partition) =>
          event('backlog-dropped', { reason, ...(partition !== undefined && { partition }) }),
      },
    })
    if (options.copyPause !== undefined) this.#node.admitsCopy = options.copyPause.admitsStrong
    this.#router = new CommandRouter(self, boot, this.#node, run, now, {
      sendCommands: (to, body) => sender.commands(to, body),
      sendResponses: (to, body) => sender.commandResponses(to, body),
    })
    this.#router.waitingBytesMax = config.waitingBytesMax
    this.#router.runInPlace = options.runInPlace
    this.#router.prefetch = options.prefetch
    this.#router.sharedReads.policy = options.readSharing
    this.#router.runStep = (view, step, partition) =>
      runStep(view, step, partition, run, config.messageBytes, this.#appends.run)
    const count = options.topology.rows.length
    const partitionOf = (key: Uint8Array, start: number, end: number) => store.partitionOf(key, start, end)
    this.#transactions = new Transactions({
      self,
      boot,
      router: this.#router,
      strong: this.#node,
      partitions: count,
      partitionOf,
      runner: options.largeRunner,
      list: this.list.bind(this),
      announce: (attempt) => sender.keepalive(attempt),
      now,
    })
    this.#appends = new HistoryAppends(this.#transactions.steps, (partition) => this.leadsSince(partition))
    this.#stalls = new StallWatch(count, {
      awaited: () => [...this.#router.awaited, ...this.#transactions.awaited],
      progress: (partition) => this.#node.progress(partition),
    })
    this.#router.stalls = this.#stalls
    this.#listing = new Listing(boot, count, partitionOf, (leader, request) => {
      if (leader === self) this.#enqueuePageRequest(self, request, this.#now)
      else return sender.pageRequest(leader, request)
      return true
    })
    this.#listing.heldBytesMax = config.waitingBytesMax / 4
    const respondWithPage = (to: MemberNumber, response: PageResponse) => {
      if (to === self) this.#listing.onResponse(response)
      else return sender.pageResponse(to, response)
      return true
    }
    const replies = { respond: respondWithPage, pending: this.#reportPending.bind(this) }
    this.#pages = new PageReader(this.#node, store, count, config.scannedPerTurn, replies, options.compilePattern)
    this.#history = new HistoryReader(this.#node, store, count, replies)
    this.#receiver = new MessageReceiver(this.#router, this.#messageHandlers())
    this.adopt(options.topology, now)
  }

  #messageHandlers(): MessageHandlers {
    return {
      replication: (from, messages, now) => {
        this.#members.recordMessage(from, now)
        if (this.#options.clock?.isKnown !== false) this.#node.receive(from, messages, now)
      },
      pageRequest: (from, request, now) => this.#enqueuePageRequest(from, request, now),
      pageResponse: (response) => this.#listing.onResponse(response),
      pagePending: (id) => this.#listing.onPending(id),
      keepalive: (attempt, now) => this.#transactions.long.onKeepalive(attempt, now.monotonicMs),
      configSteps: (steps, now) => this.#reconciler.onForwarded(steps, now),
      nodeRequest: (from, id, request) => this.#onNodeRequest(from, id, request),
      nodeResponse: (id, response) => this.#options.told?.(id, response),
    }
  }

  #onNodeRequest(from: MemberNumber, id: number, request: Uint8Array): void {
    let response: Uint8Array | undefined
    // After a store error, the response is empty.
    storeErrorOf(() => {
      response = this.#options.tell?.(request, from, id)
    })
    if (response !== respondsLater) this.#sender.nodeResponse(from, id, response ?? new Uint8Array())
  }

  #reportPending(to: MemberNumber, id: number): boolean {
    if (to === this.self) this.#listing.onPending(id)
    else this.#sender.pagePending(to, id)
    return true
  }

  #enqueuePageRequest(from: MemberNumber, request: PageRequest, now: Now): void {
    const reader = request.range.history === undefined ? this.#pages : this.#history
    reader.enqueue(from, request, now)
  }

  // Reacting to changes of the topology and of member health

  adopt(topology: Topology, now: Now): void {
    this.#topology = topology
    this.#node.adoptCatalog(topology.catalog?.value, topology.rows.length)
    this.#history.catalog = topology.catalog
    this.#transactions.steps.hasHistory = topology.catalog?.value.history !== undefined
    this.#transactions.hasIndexes = (topology.catalog?.value.indexes?.length ?? 0) > 0
    const { keyMove } = topology
    const buckets = Buffer.from(
      JSON.stringify([
        ...(topology.prefixes ?? []).map(({ prefix, multiMaster, state, ttlMs }) => [
          prefix,
          multiMaster || (state === 'active' ? 0 : state),
          ttlMs || 0,
        ]),
        ...(keyMove === undefined ? [] : [keyMove.left, keyMove.window?.phase === 'closed' && keyMove.window.gte]),
      ]),
    )
    this.#node.view.bucketsChecksum = this.#transactions.steps.bucketsChecksum = markedHash(buckets, 0, buckets.length)
    this.#members.adopt(topology)
    this.#reconciler.adopt(topology, now)
    this.#leaders = topology.rows.map((configs) => configs.at(-1)!.leader)
    const leaderOf = (partition: number) => this.#leaders[partition]!
    // Treat a partition whose leader is dead as having no leader, so that its commands wait for the next one. A write
    // sent to the dead leader would have an uncertain outcome.
    this.#router.adopt((partition) => {
      const leader = leaderOf(partition)
      return this.#members.isDead(leader) ? 0 : leader
    })
    this.#listing.adopt(leaderOf)
  }

  /**
   * Called when the failure detector or a health check has changed a node's state. Makes the next tick check whether
   * any partition needs a new leader.
   */
  onVerdict(): void {
    this.#reconciler.reconcileNow()
  }

  // Handling messages and connection changes

  receive(_from: NodeId, type: number, body: Uint8Array, now: Now, member: MemberNumber): void {
    if (member !== 0) this.#receiver.receive(member, type, body, now)
  }

  /**
   * Handles a lost connection to a node. Messages sent to that node may be lost. `mayHaveArrived` is true if they may
   * also have been delivered.
   */
  disconnected(from: NodeId, mayHaveArrived: boolean): void {
    for (const [member, id] of this.#members.ids) if (id === from) this.#disconnected(member, mayHaveArrived)
  }

  #disconnected(member: MemberNumber, mayHaveArrived: boolean): void {
    this.#router.disconnected(member, mayHaveArrived)
    this.#listing.disconnected(member)
  }

  /**
   * Marks a node's process as ended, so that other replicas can take over immediately. A false alarm only causes an
   * unnecessary leader change.
   */
  absent(id: NodeId): void {
    this.#members.absent(id)
    this.#reconciler.reconcileNow()
  }

  /** Records that there is a connection to a node, which undoes `absent`. */
  present(id: NodeId): void {
    if (this.#members.present(id)) this.#reconciler.reconcileNow()
  }

  // Running commands, transactions and range scans

  /**
   * Runs a command at the leader of its partition, forwarding it if necessary. Commands for one partition run in
   * submission order.
   */
  submit(command: Command, now: Now): void {
    this.#router.submit(command, now)
  }

  /**
   * Runs or forwards a command like `submit`, but without allocating a `Command`. The command's bytes must not change
   * until it is answered. See `Asker.answeredIn`.
   */
  pass(
    asker: Asker,
    replySlot: number,
    partition: number,
    command: EncodedCommand,
    writes: boolean,
    timeoutMs: number,
    now: Now,
  ): void {
    this.#router.submitPooled(asker, replySlot, partition, command, writes, timeoutMs, now)
  }

  /**
   * Fast path for a command that only reads the key `source[start, end)`. Returns the store if this node leads the
   * partition and the reply may be sent immediately. Otherwise returns `undefined`, and the command must be submitted.
   * `now` must have been read after the command arrived.
   */
  readNow(partition: number, source: Uint8Array, start: number, end: number, now: Now): PartitionStore | undefined {
    return this.isLeader(partition) ? this.#router.readNow(partition, source, start, end, now) : undefined
  }

  /**
   * Returns a number that changes for good whenever the key is written or expires, whether or not the key is locked.
   * Returns `undefined` unless this node holds the partition's lease and can tell without waiting for the disk. `now`
   * must have been read after the request arrived.
   */
  watchedVersion(partition: number, source: Uint8Array, start: number, end: number, now: Now): number | undefined {
    return this.isLeader(partition) ? this.#node.watchedVersion(partition, source, start, end, now) : undefined
  }

  /**
   * Holds back the client's later commands for the partition of the command being answered, until the returned function
   * is called. See `CommandRouter.holdBack`.
   */
  holdBack(): () => void {
    return this.#router.holdBack()
  }

  /** Whether the topology names this node as the partition's leader. The node may not be serving yet. */
  isLeader(partition: number): boolean {
    return this.#leaders[partition] === this.#options.self
  }

  /**
   * Begins a command on the fast path: the caller executes the command directly while parsing it. Returns the store if
   * this node leads the partition and no earlier command is waiting. Otherwise returns `undefined`, and the command
   * must be submitted. After running the command, call `endHere` before anything else.
   */
  beginHere(partition: number, now: Now): PartitionStore | undefined {
    return this.#router.beginHere(partition, now)
  }

  /**
   * Ends a command that was begun with `beginHere`. The caller must leave the bytes of `command` unchanged until it is
   * answered: if another node becomes the leader before the commit, the command is sent there and runs again.
   */
  endHere(asker: Asker, replySlot: number, command: EncodedCommand, writes: boolean, timeoutMs: number): HereOutcome {
    return this.#router.endHere(asker, replySlot, command, writes, timeoutMs)
  }

  /**
   * Like `endHere`, for several commands that may write, and have run as one. `asker` gets one outcome for all, under
   * `replySlot`. But if another node becomes the leader and drops their entry, the commands are sent there one by one,
   * in their order, and are answered under consecutive slots. The outcome is also `submit` if the entry is too long.
   */
  endGroupHere(asker: Asker, replySlot: number, group: CommandGroup, timeoutMs: number): HereOutcome {
    return this.#router.endGroupHere(asker, replySlot, group, timeoutMs)
  }

  /**
   * Does the work of `beginHere`, a command body and `endHere` for a put. The outcome is also `submit` for a long value,
   * and if the cluster has indexes or a history.
   */
  putHere(
    asker: Asker,
    replySlot: number,
    partition: number,
    put: DirectPut,
    timeoutMs: number,
    now: Now,
  ): HereOutcome {
    return this.#router.putHere(asker, replySlot, partition, put, timeoutMs, now)
  }

  /**
   * Runs a command atomically and in isolation over keys of any partitions. The transaction is not ordered relative to
   * commands that are still unanswered. See `Asker` and `CommandOutcome`.
   */
  transact(transaction: Transaction, now: Now): void {
    this.#transactions.submit(transaction, now)
  }

  appendHistory(...append: Parameters<HistoryJournal['appendHistory']>): void {
    this.#appends.append(...append)
  }

  /**
   * Follower read: returns this node's records of the partition if they are complete up to the version `since`, and
   * otherwise `undefined`. No message is needed, but newer writes may be missing. Use the view immediately, and only
   * for keys of this partition.
   *
   * A client that passes the highest version that it has seen gets read-your-writes and monotonic reads. Each reply
   * comes with that version. After a read through this method, the version is `status(partition).appliedTime`.
   */
  readHere(partition: number, since: number, now: Now): RecordView | undefined {
    return this.#node.readHere(partition, since, now)
  }

  /**
   * Requests the next page of records from all partitions, in key order (see `Listing`). `listed` receives `undefined`
   * if some partition's leader has not responded by the deadline.
   */
  list(range: PageRange, deadlineMs: number, listed: (page: ListedPage | undefined) => void, now: Now): void {
    this.#listing.next(range, deadlineMs, listed, now)
  }

  /** Returns the status of this node's replica of a partition, or `undefined` if it has none. */
  status(partition: number): PartitionStatus | undefined {
    return this.#node.status(partition)
  }

  /**
   * Returns the first term of this node's uninterrupted leadership of the partition, or 0 if the node is not serving as
   * leader.
   */
  leadsSince(partition: number): number {
    return this.#node.leadsSince(partition)
  }

  /** Whether this node holds the partition's lease as of the latest tick, so that no other node can be leading it. */
  hasLease(partition: number): boolean {
    return this.#node.hasLease(partition)
  }

  /**
   * Returns `leadsSince` if this node holds the partition's lease, and otherwise 0. `now` must have been read after the
   * event that the lease is to cover.
   */
  leasedSince(partition: number, now: Now): number {
    return this.#node.leasedSince(partition, now)
  }

  /** Begins a write that a leadership transfer waits for. See `LeaderDrain.beginWrite`. */
  beginLeaderWrite(partition: number, now: Now): boolean {
    return this.#reconciler.drain.beginWrite(this.#topology, partition, now.monotonicMs)
  }

  endLeaderWrite(partition: number): void {
    this.#reconciler.drain.endWrite(partition)
  }

  /** Whether a partition is available: its leader and a majority of its replicas are considered alive. */
  works(partition: number): boolean {
    return isAvailable(this.#view, this.#topology.rows[partition]!.at(-1)!)
  }

  /**
   * Returns the followers that have all log entries up to the index `number`, or up to the commit index if `number` is
   * 0. Returns `undefined` unless this node leads the partition and holds its lease. See `StrongNode.copies`.
   */
  copies(partition: number, number: number): ReturnType<StrongNode['copies']> {
    return this.#node.copies(partition, number)
  }

  /**
   * Starts an fsync of this node's replication logs up to `lsn`, which is returned as `ticket`. To wait for the fsync,
   * call this again with that value until `isSynced` is true.
   */
  syncJournals(lsn: number = this.#options.storage.lsn): { ticket: number; isSynced: boolean } {
    const { storage } = this.#options
    const isSynced = storage.syncedLsn >= lsn
    try {
      if (!isSynced) storage.sync()
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
    }
    return { ticket: lsn, isSynced }
  }

  /**
   * The factor, at least 1, by which the adaptive rebalancing rate limit slows down partition moves. Multi-master
   * rebalancing divides its limit on concurrent moves by this factor.
   */
  get intervalFactor(): number {
    return Math.max(1, this.#reconciler.pace.intervalFactor)
  }

  /**
   * The factor, at least 1, by which the adaptive rebalancing rate limit speeds up the fetching of multi-master
   * records. See `PlannedPace.pullShare`.
   */
  get pullBoost(): number {
    return this.#reconciler.pace.pullShare
  }

  get self(): MemberNumber {
    return this.#options.self
  }

  // Reporting and handling corruption

  /**
   * Whether the store has found corruption that it is about to remove. Check this after reading through `readNow` or
   * `readHere`: if it is true, discard the result and submit the command.
   */
  get isHealing(): boolean {
    return this.#node.isHealing
  }

  get damage(): DamageState {
    const { damage, willHeal } = this.#options.store
    return {
      partitions: this.#node.damagedPartitions,
      ofOnlyCopy:
        (willHeal ? undefined : damage) ?? this.#node.lastCopySaver.blockedReason ?? this.#node.repair.blockedReason,
      withLosses: this.#losses.size,
    }
  }

  /**
   * Records that acknowledged writes of a partition may have been lost, and emits the `writes-may-be-lost` event. With
   * `isUnmarked`, the partition's leader does not know of the loss, and is asked to write its markers.
   */
  noteLoss(partition: number, details: Readonly<Record<string, string | number>>, isUnmarked = false): void {
    if (isUnmarked) this.#transactions.resets.add(partition)
    this.#losses.add(partition)
    this.#options.event('writes-may-be-lost', { partition, ...details })
  }

  /**
   * Marks these partitions as damaged, so that this node refetches them. Without `partitions`, handles journal
   * corruption instead (see `StrongNode.distrustJournal`). Returns false if the disk is full.
   */
  distrust(partitions?: readonly number[]): boolean {
    this.#reconciler.changed(this.#now)
    return partitions === undefined ? this.#node.distrustJournal() : this.#node.distrust(partitions)
  }

  /** Read access to this node's records, for the scrub. */
  get store(): Pick<StrongStore, 'records' | 'partitionOf'> {
    return this.#options.store
  }

  /**
   * This node's stored and latest timestamps. The change history uses them to detect that a disk was restored from a
   * backup, or that a clock ran ahead. See `StrongNode.times`.
   */
  get times(): StrongNode['times'] {
    return this.#node.times
  }

  /**
   * Returns the last applied entry, if the store reflects exactly the entries up to it. See `StrongNode.appliedEntry`.
   */
  appliedEntry(partition: number): ReturnType<StrongNode['appliedEntry']> {
    return this.#node.appliedEntry(partition)
  }

  // Status and administration

  /** Returns this node's view of all partitions and members. */
  overview(): ClusterOverview {
    const { self } = this.#options
    return clusterOverview(
      this.#topology,
      self,
      this.#view,
      (partition) => this.status(partition)?.leads === true,
      this.#isCopied,
    )
  }

  /**
   * Whether a learner has received its complete copy of the partition. Only the leader and the learner can tell, so on
   * any other node this returns true.
   */
  readonly #isCopied = (partition: number, learner: MemberNumber): boolean => {
    const status = this.status(partition)
    if (learner === this.self) return status !== undefined && status.applied > 0
    return status?.leads !== true || this.#node.copiedFraction(partition, learner, Number.POSITIVE_INFINITY) === 1
  }

  /**
   * Returns the progress of this node's snapshots to learners. `records` is the approximate number of records in this
   * node's store.
   */
  copying(records: number, partitions = ledBy(this.#topology, this.self)): Copying {
    const copied: Copying['copied'] = {}
    for (const partition of partitions)
      for (const learner of learnersOf(this.#topology, partition, this.#view))
        copied[learner] = (copied[learner] ?? 0) + this.#node.copiedFraction(partition, learner, records)
    return { copied, sentBytes: this.#sender.snapshotBytes }
  }

  /**
   * Transfers leadership to other replicas because this node is about to stop. Call it repeatedly until it returns
   * true, which means that there is nothing left to wait for. If `hasTime` is true and the node has clients, only a few
   * partitions are transferred at a time.
   */
  handOver(now: Now, hasTime: boolean): boolean {
    this.#node.refusals.isStopping = true
    this.#reconciler.transferLeadership(now, hasTime)
    if (isTransferringLeadership(this.#topology, this.#view)) return false
    const stillLeads = this.#topology.rows.some((configs) => configs.at(-1)!.leader === this.self)
    return stillLeads || !this.#router.hasPendingResponses
  }

  /**
   * Whether this node has caught up since it started. True if it leads any partition, or if each of its voting replicas
   * has caught up with its leader at least once. Unavailable partitions are ignored.
   */
  get hasCaughtUp(): boolean {
    const last = this.#topology.rows.map((configs) => configs.at(-1)!)
    const isBehind = (partitionConfig: PartitionConfig, partition: number) =>
      partitionConfig.owners.includes(this.self) &&
      isAvailable(this.#view, partitionConfig) &&
      !this.#node.wasCaughtUp(partition)
    return last.some((_, partition) => this.#node.leadsSince(partition) > 0) || !last.some(isBehind)
  }

  /** Number of partitions in which this node is behind its leader. See `StrongNode.partitionsBehind`. */
  get partitionsBehind(): number {
    return this.#node.partitionsBehind
  }

  /**
   * Number of partitions in which this node is behind and can catch up, because another node is their active leader.
   */
  get partitionsCatchingUp(): number {
    const { rows } = this.#topology
    // After a power loss, a leader may have to wait for a dead replica before it can commit its first entry. So until
    // the topology records that commit (`settled`), assume that this node can catch up only if all the partition's
    // replicas are alive.
    const canFetch = (partitionConfig: PartitionConfig): boolean =>
      partitionConfig.leader !== this.self &&
      isAvailable(this.#view, partitionConfig) &&
      (partitionConfig.settled ||
        partitionConfig.owners.every((replica) => this.#view.deadForMs(replica) === undefined))
    return rows.filter((each, partition) => canFetch(each.at(-1)!) && this.#node.isBehind(partition)).length
  }

  /** Number of reads that have got the reply of an identical one, instead of being forwarded. */
  get sharedReads(): number {
    return this.#router.sharedReads.count
  }

  /** Disk space of the entries that are kept for absent replicas. */
  get backlogBytes(): number {
    return this.#node.backlog.bytes
  }

  /** The partitions that commit nothing although writes are waiting. See `StallWatch`. */
  get stalledPartitions(): number[] {
    return this.#stalls.stalled
  }

  /** Whether this node's disk has rejected a write in the last few seconds. */
  get refusesWrites(): boolean {
    return !this.isHealing && this.#node.refusals.refuses(this.#options.self)
  }

  /**
   * Counts the locks, commands, transactions, transfers and budgets that this node holds for unfinished work, and omits
   * counts of 0. The result becomes empty within a few seconds once all members are up and no client is active, so a
   * count that remains then is a leak. Reading it changes nothing.
   */
  get held(): Held {
    return sumHeld([this.#node.held, this.#router.held, this.#transactions.held])
  }

  /** The status of each replica that this node holds. */
  get ownCopies(): PartitionCopy[] {
    return this.#node.ownCopies
  }

  /** All current members except this node. */
  get others(): MemberNumber[] {
    return [...this.#members.ids.keys()].filter((member) => member !== this.#options.self)
  }

  /** Whether this node considers the member dead. See `MemberWatch`. */
  isDead(member: MemberNumber): boolean {
    return this.#members.isDead(member)
  }

  /** The other members that are not considered dead. */
  get livingOthers(): MemberNumber[] {
    return this.others.filter((member) => !this.#members.isDead(member))
  }

  /**
   * The members that are considered dead and have not been removed yet, including those whose node has returned without
   * its data.
   */
  get dead(): MemberNumber[] {
    return this.#topology.members
      .filter(({ number, state }) => state !== 'removed' && this.#members.isDead(number))
      .map(({ number }) => number)
  }

  /**
   * Sends a request to another member for information that only that member has. `StrongOptions.tell` handles the
   * request there, and `StrongOptions.told` receives the response here.
   */
  ask(id: number, to: MemberNumber, request: Uint8Array): boolean {
    return this.#sender.nodeRequest(to, id, request)
  }

  /** Sends the response to a request for which `tell` has returned `respondsLater`. Returns false if the queue is full. */
  respond(id: number, to: MemberNumber, response: Uint8Array): boolean {
    return this.#sender.nodeResponse(to, id, response)
  }

  // Work done in each event loop turn

  /**
   * Ends an event loop turn: runs timers and waiting commands, and sends the messages. `now` must have been read after
   * the turn's commands ran.
   */
  tick(now: Now): void {
    this.#now = now
    this.#reconciler.tick(now)
    this.#history.beginRound(now)
    this.#node.tick(now)
    this.#transactions.tick(now)
    this.#router.tick(now)
    this.#listing.tick(now)
    this.#pages.tick(now)
    this.#history.tick(now)
    this.#router.flush()
    this.#stalls.tick(now.monotonicMs)
  }

  get wakeAtMs(): number {
    const othersWakeAtMs = Math.min(
      this.#pages.wakeAtMs,
      this.#history.wakeAtMs,
      this.#listing.wakeAtMs,
      this.#transactions.wakeAtMs,
    )
    return Math.min(this.#reconciler.wakeAtMs, this.#node.wakeAtMs, this.#router.wakeAtMs, othersWakeAtMs)
  }
}
