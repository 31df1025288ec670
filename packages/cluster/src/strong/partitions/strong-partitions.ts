import { markedHash } from '@caskade/engine'
import type { ColdReceiver } from '../../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../../port/identity.js'
import type { Liveness } from '../../port/liveness.js'
import type { NodeSink } from '../../port/node-sink.js'
import type { Now } from '../../port/now.js'
import type { PartitionConfig } from '../../port/partition-config.js'
import type { PartitionCopy } from '../../port/partition-copy.js'
import { gates, protocolOf } from '../../port/protocol.js'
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
  EncodedCommand,
  HereOutcome,
  PrefetchCommands,
  RunCommand,
  RunInPlace,
} from '../commands/command.js'
import { CommandRouter } from '../commands/command-router.js'
import { StallWatch } from '../commands/stall-watch.js'
import type { BacklogStorage } from '../journal/backlog-storage.js'
import type { PartitionStore, RecordView } from '../journal/command-view.js'
import { journalVersions } from '../journal/journal-format.js'
import type { JournalStorage, StrongStore } from '../journal/journal-storage.js'
import type { StrongConfig } from '../journal/strong-deps.js'
import { type PartitionStatus, StrongNode } from '../journal/strong-node.js'
import { HistoryReader } from '../listing/history-reader.js'
import { type ListedPage, Listing } from '../listing/listing.js'
import type { PageRange, PageRequest, PageResponse } from '../listing/page-format.js'
import { type CompilePattern, PageReader } from '../listing/page-reader.js'
import type { LargeRunner } from '../transactions/large-run.js'
import { runStep } from '../transactions/transaction-steps.js'
import { type Transaction, Transactions } from '../transactions/transactions.js'
import { MemberWatch } from './member-watch.js'
import { type MessageHandlers, MessageReceiver } from './message-receiver.js'
import { MessageSender, type SenderOptions } from './message-sender.js'
import { type ReconcilerOptions, TopologyReconciler } from './topology-reconciler.js'

/** What a node needs for strong partitions. */
export interface StrongOptions {
  readonly config: StrongConfig
  readonly storage: JournalStorage
  readonly store: StrongStore
  /** See `StrongNodeOptions`. */
  readonly backlog?: BacklogStorage | undefined
  readonly run: RunCommand
  readonly runInPlace?: RunInPlace | undefined
  readonly prefetch?: PrefetchCommands | undefined
  /** Absent: large commands are refused. */
  readonly largeRunner?: LargeRunner | undefined
  /** Absent: listings ignore the pattern of a filter. */
  readonly compilePattern?: CompilePattern | undefined
  /** Answers a question of `ask`. Absent: the answer is empty. */
  readonly tell?: (request: Uint8Array) => Uint8Array
  /** Gets what another node has answered to `ask`. It may never come, and its bytes are valid only now. */
  readonly told?: (id: number, response: Uint8Array) => void
}

export interface StrongPartitionsOptions extends StrongOptions, ReconcilerOptions, SenderOptions {
  /** Higher at each start of the node. */
  readonly boot: number
  /** See `StrongNodeOptions.terms`. */
  readonly topology: Topology
  readonly liveness: Liveness
  /** While the time is not known, this node neither leads nor follows. */
  readonly clock?: { readonly isKnown: boolean } | undefined
  /** Entries are kept for so long for a dead member. */
  readonly recopyAfterMs?: number
  readonly event: NodeSink['event']
}

const lossReasons = {
  overwritten: 'the leader lacks writes that this node had applied: a node was started from an old copy of its data',
  damaged: 'the records of all owners are damaged',
}

/** What a node knows of damage. */
export interface DamageState {
  /** So many partitions it is learning again. */
  readonly partitions: number
  /** Where records are damaged that no other node has. */
  readonly ofOnlyCopy: string | undefined
  /** In so many partitions it has reported since its start that writes may be lost. */
  readonly withLosses: number
}

/** The strong partitions of a node, their commands, and what the topology says of them. */
export class StrongPartitions implements ColdReceiver {
  readonly #options: StrongPartitionsOptions
  readonly #node: StrongNode
  readonly #router: CommandRouter
  readonly #transactions: Transactions
  readonly #listing: Listing
  readonly #pages: PageReader
  readonly #history: HistoryReader
  readonly #members: MemberWatch
  readonly #reconciler: TopologyReconciler
  readonly #sender: MessageSender
  readonly #receiver: MessageReceiver
  #topology: Topology
  /** By partition. Each command asks, and the rows would take three more cache misses. */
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
        mayHaveLost: (partition, number) => this.noteLoss(partition, { after: number }),
        hasLost: (partition, why) => {
          this.noteLoss(partition, { reason: lossReasons[why] })
          if (why === 'overwritten') this.#transactions.resets.add(partition)
        },
        damaged: (where, willHeal) => {
          event(willHeal ? 'store-damaged' : 'only-copy-damaged', { where })
          this.#reconciler.changed(this.#now)
        },
        recordsSaved: (result) => event('directory' in result ? 'records-kept' : 'records-not-kept', result),
        healed: () => event('damage-healed', {}),
        backlogDropped: (reason) => event('backlog-dropped', { reason }),
      },
    })
    this.#router = new CommandRouter(self, boot, this.#node, run, now, {
      sendCommands: (to, body) => sender.commands(to, body),
      sendResponses: (to, body) => sender.commandResponses(to, body),
    })
    this.#router.runInPlace = options.runInPlace
    this.#router.prefetch = options.prefetch
    this.#router.runStep = (view, step, partition) => runStep(view, step, partition, run, config.messageBytes)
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
    // If the store cannot be read, the answer is empty.
    storeErrorOf(() => {
      response = this.#options.tell?.(request)
    })
    this.#sender.nodeResponse(from, id, response ?? new Uint8Array())
  }

  #reportPending(to: MemberNumber, id: number): boolean {
    if (to === this.self) this.#listing.onPending(id)
    else if (protocolOf(this.#topology) < gates.rangeJobs.protocol) return false
    else this.#sender.pagePending(to, id)
    return true
  }

  #enqueuePageRequest(from: MemberNumber, request: PageRequest, now: Now): void {
    const reader = request.range.history === undefined ? this.#pages : this.#history
    reader.enqueue(from, request, now)
  }

  // The topology

  adopt(topology: Topology, now: Now): void {
    this.#topology = topology
    if (protocolOf(topology) >= gates.blocks.protocol) this.#node.enableBlocks()
    if (protocolOf(topology) >= gates.rangeRepair.protocol) this.#node.raiseVersion(journalVersions.ranges)
    this.#node.backlog.isEnabled = protocolOf(topology) >= gates.backlog.protocol
    this.#node.lastCopySaver.isEnabled = protocolOf(topology) >= gates.keptRecords.protocol
    this.#node.adoptCatalog(topology.catalog?.value, topology.rows.length)
    this.#history.catalog = topology.catalog
    this.#router.hasLargeCommands = protocolOf(topology) >= gates.largeCommands.protocol
    this.#transactions.steps.hasHistory = topology.catalog?.value.history !== undefined
    const buckets = Buffer.from(
      JSON.stringify(
        (topology.prefixes ?? []).map(({ prefix, multiMaster, ttlMs }) => [prefix, multiMaster || 0, ttlMs || 0]),
      ),
    )
    this.#node.view.bucketsChecksum = this.#transactions.steps.bucketsChecksum = markedHash(buckets, 0, buckets.length)
    this.#members.adopt(topology)
    this.#reconciler.adopt(topology, now)
    this.#leaders = topology.rows.map((configs) => configs.at(-1)!.leader)
    const leaderOf = (partition: number) => this.#leaders[partition]!
    // What is sent to a dead leader has an uncertain outcome. So commands wait for the next one.
    this.#router.adopt((partition) => {
      const leader = leaderOf(partition)
      return this.#members.isDead(leader) ? 0 : leader
    })
    this.#listing.adopt(leaderOf)
  }

  /** The verdict about a node has changed. */
  onVerdict(): void {
    this.#reconciler.reconcileNow()
  }

  // Messages

  receive(_from: NodeId, type: number, body: Uint8Array, now: Now, member: MemberNumber): void {
    if (member !== 0) this.#receiver.receive(member, type, body, now)
  }

  /** There is no connection to the node. What was sent there may be lost. `mayHaveArrived`: it may also have arrived. */
  disconnected(from: NodeId, mayHaveArrived: boolean): void {
    for (const [member, id] of this.#members.ids) if (id === from) this.#disconnected(member, mayHaveArrived)
  }

  #disconnected(member: MemberNumber, mayHaveArrived: boolean): void {
    this.#router.disconnected(member, mayHaveArrived)
    this.#listing.disconnected(member)
  }

  /** The node's process has ended. Others may lead at once: a mistake costs nothing but the change. */
  absent(id: NodeId): void {
    this.#members.absent(id)
    this.#reconciler.reconcileNow()
  }

  /** There is a connection to the node. */
  present(id: NodeId): void {
    if (this.#members.present(id)) this.#reconciler.reconcileNow()
  }

  // Commands

  /** See `CommandRouter.submit`. */
  submit(command: Command, now: Now): void {
    this.#router.submit(command, now)
  }

  /** As `submit`, without a new object. The bytes must not change. See `Asker.answeredIn`. */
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
   * The store for a command that only reads the key `source[start, end)`, if this node leads its partition and the reply may
   * go out at once. Otherwise the command must be submitted. `now` must be read after the command has arrived.
   */
  readNow(partition: number, source: Uint8Array, start: number, end: number, now: Now): PartitionStore | undefined {
    return this.isLeader(partition) ? this.#router.readNow(partition, source, start, end, now) : undefined
  }

  /** See `CommandRouter.holdBack`. */
  holdBack(): () => void {
    return this.#router.holdBack()
  }

  /** Whether this node is to lead the partition. */
  isLeader(partition: number): boolean {
    return this.#leaders[partition] === this.#options.self
  }

  /** @deprecated Writes no longer need this hint, and it does nothing. */
  prefetch(_partitions: Int32Array, _count: number): void {}

  /**
   * The store for a command that runs where it is parsed, if this node leads its partition and no earlier command is in its
   * way. Otherwise the command must be submitted. Call `endHere` when it has run, before anything else.
   */
  beginHere(partition: number, now: Now): PartitionStore | undefined {
    return this.#router.beginHere(partition, now)
  }

  /** The bytes of `command` must not change, because it runs again if another node becomes the leader before the commit. */
  endHere(asker: Asker, replySlot: number, command: EncodedCommand, writes: boolean, timeoutMs: number): HereOutcome {
    return this.#router.endHere(asker, replySlot, command, writes, timeoutMs)
  }

  /**
   * Runs a command over keys of any partitions: completely or not at all, and nobody sees a part of it. It has no order with
   * commands that have no answer yet. See `Asker` and `CommandOutcome`.
   */
  transact(transaction: Transaction, now: Now): void {
    this.#transactions.submit(transaction, now)
  }

  /**
   * The records that this node has, if it has all of the partition up to the version `since`; `undefined` otherwise. No
   * message is needed, but newer writes may be missing. Use them at once, and only for keys of this partition.
   *
   * A client that passes the highest version it has seen never goes back behind its own writes and reads. That version is
   * given with each answer. After a read here, it is `status(partition).appliedTime`.
   */
  readHere(partition: number, since: number, now: Now): RecordView | undefined {
    return this.#node.readHere(partition, since, now)
  }

  /**
   * The next records of all partitions in key order: see `Listing`. `listed` gets `undefined` if a partition has had no
   * leader until the deadline.
   */
  list(range: PageRange, deadlineMs: number, listed: (page: ListedPage | undefined) => void, now: Now): void {
    this.#listing.next(range, deadlineMs, listed, now)
  }

  /** What this node knows of a partition. */
  status(partition: number): PartitionStatus | undefined {
    return this.#node.status(partition)
  }

  /** See `StrongNode.leadsSince`. */
  leadsSince(partition: number): number {
    return this.#node.leadsSince(partition)
  }

  /** Whether the leader of a partition and a majority of its owners are considered alive. */
  works(partition: number): boolean {
    return isAvailable(this.#view, this.#topology.rows[partition]!.at(-1)!)
  }

  /** See `StrongNode.copies`. */
  copies(partition: number, number: number): ReturnType<StrongNode['copies']> {
    return this.#node.copies(partition, number)
  }

  /** Begins to sync the journals of this node. Ask again with the same ticket until they are. */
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

  /** See `PlannedPace`. */
  get intervalFactor(): number {
    return Math.max(1, this.#reconciler.pace.intervalFactor)
  }

  /** See `PlannedPace.pullShare`. */
  get pullBoost(): number {
    return this.#reconciler.pace.pullShare
  }

  get self(): MemberNumber {
    return this.#options.self
  }

  // Damage

  /** See `StrongNode.isHealing`. Look at it after a read of `readNow` or `readHere`: if it is true, submit the command. */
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

  noteLoss(partition: number, details: Readonly<Record<string, string | number>>): void {
    this.#losses.add(partition)
    this.#options.event('writes-may-be-lost', { partition, ...details })
  }

  /** See `StrongNode.distrust`. Without partitions: see `StrongNode.distrustJournal`. False: the disk is full. */
  distrust(partitions?: readonly number[]): boolean {
    this.#reconciler.changed(this.#now)
    return partitions === undefined ? this.#node.distrustJournal() : this.#node.distrust(partitions)
  }

  /** For the scrub. */
  get store(): Pick<StrongStore, 'records' | 'partitionOf'> {
    return this.#options.store
  }

  /** See `StrongNode.times`. */
  get times(): StrongNode['times'] {
    return this.#node.times
  }

  /** See `StrongNode.appliedEntry`. */
  appliedEntry(partition: number): ReturnType<StrongNode['appliedEntry']> {
    return this.#node.appliedEntry(partition)
  }

  // For people who look after the cluster

  /** What this node knows of all partitions and members. */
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

  /** Only the leader and the learner know it. Others assume that it is so. */
  readonly #isCopied = (partition: number, learner: MemberNumber): boolean => {
    const status = this.status(partition)
    if (learner === this.self) return status !== undefined && status.applied > 0
    return status?.leads !== true || this.#node.copiedFraction(partition, learner, Number.POSITIVE_INFINITY) === 1
  }

  /** How far this node is with the copies that it makes for learners, if its store has so many records. */
  copying(records: number, partitions = ledBy(this.#topology, this.self)): Copying {
    const copied: Copying['copied'] = {}
    for (const partition of partitions)
      for (const learner of learnersOf(this.#topology, partition, this.#view))
        copied[learner] = (copied[learner] ?? 0) + this.#node.copiedFraction(partition, learner, records)
    return { copied, sentBytes: this.#sender.snapshotBytes }
  }

  /**
   * This node is about to stop, and others should lead. Call it until it returns true: there is nothing to wait for.
   * `hasTime`: if it has clients, it hands over a few partitions at a time.
   */
  handOver(now: Now, hasTime: boolean): boolean {
    this.#node.refusals.isStopping = true
    this.#reconciler.transferLeadership(now, hasTime)
    if (isTransferringLeadership(this.#topology, this.#view)) return false
    const stillLeads = this.#topology.rows.some((configs) => configs.at(-1)!.leader === this.self)
    return stillLeads || !this.#router.hasPendingResponses
  }

  /** This node leads a partition, or has once been level in each of its partitions that works. */
  get hasCaughtUp(): boolean {
    const last = this.#topology.rows.map((configs) => configs.at(-1)!)
    const isBehind = (partitionConfig: PartitionConfig, partition: number) =>
      partitionConfig.owners.includes(this.self) &&
      isAvailable(this.#view, partitionConfig) &&
      !this.#node.wasCaughtUp(partition)
    return last.some((_, partition) => this.#node.leadsSince(partition) > 0) || !last.some(isBehind)
  }

  /** See `StrongNode.partitionsBehind`. */
  get partitionsBehind(): number {
    return this.#node.partitionsBehind
  }

  /** As `partitionsBehind`, without the partitions that have no other active leader to fetch from. */
  get partitionsCatchingUp(): number {
    const { rows } = this.#topology
    // After a power cut, a leader that is not settled may be waiting for a dead owner.
    const canFetch = (partitionConfig: PartitionConfig): boolean =>
      partitionConfig.leader !== this.self &&
      isAvailable(this.#view, partitionConfig) &&
      (partitionConfig.settled ||
        partitionConfig.owners.every((replica) => this.#view.deadForMs(replica) === undefined))
    return rows.filter((each, partition) => canFetch(each.at(-1)!) && this.#node.isBehind(partition)).length
  }

  /** Disk space of the entries that are kept for absent replicas. */
  get backlogBytes(): number {
    return this.#node.backlog.bytes
  }

  /** Those that commit nothing although writes wait: see `StallWatch`. */
  get stalledPartitions(): number[] {
    return this.#stalls.stalled
  }

  /** The disk of this node has refused a write in the last seconds. */
  get refusesWrites(): boolean {
    return !this.isHealing && this.#node.refusals.refuses(this.#options.self)
  }

  get ownCopies(): PartitionCopy[] {
    return this.#node.ownCopies
  }

  /** The other members. */
  get others(): MemberNumber[] {
    return [...this.#members.ids.keys()].filter((member) => member !== this.#options.self)
  }

  /** See `MemberWatch`. */
  isDead(member: MemberNumber): boolean {
    return this.#members.isDead(member)
  }

  /** Those that are not considered dead. */
  get livingOthers(): MemberNumber[] {
    return this.others.filter((member) => !this.#members.isDead(member))
  }

  /** The members that are considered dead, and not removed yet. Also those whose node has come back without its data. */
  get dead(): MemberNumber[] {
    return this.#topology.members
      .filter(({ number, state }) => state !== 'removed' && this.#members.isDead(number))
      .map(({ number }) => number)
  }

  /** Asks another member for what only it can tell: see `StrongOptions.tell` and `StrongOptions.told`. */
  ask(id: number, to: MemberNumber, request: Uint8Array): void {
    this.#sender.nodeRequest(to, id, request)
  }

  // Turns

  /** Ends a turn. `now` must be read after its commands have run. */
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
