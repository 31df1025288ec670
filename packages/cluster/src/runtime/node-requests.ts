import { type Runtime, until } from '@caskade/engine/internal'
import type { TopologyChange } from '../coordination/topology-change.js'
import type { ChangeResult } from '../coordination/topology-change-request.js'
import type { ClusterClock } from '../health/cluster-clock.js'
import type { ChangeFeed } from '../multi-master/changes/change-feed.js'
import type { CatchUpRequest, CatchUpResponse } from '../multi-master/convergence/catch-ups.js'
import type { LostReplicas } from '../multi-master/convergence/lost-replicas.js'
import type { MultiMasterIndexes } from '../multi-master/indexes/multi-master-indexes.js'
import type { BucketScans } from '../multi-master/listing/bucket-scans.js'
import type { RoutingTable } from '../multi-master/replication/route.js'
import type { CoordinatedNode } from '../node/coordinated-node.js'
import type { RequestQuorum } from '../node/request-intake.js'
import type { Stamp } from '../port/client-request.js'
import type { MemberNumber } from '../port/identity.js'
import type { Now } from '../port/now.js'
import type { ErrorResult } from '../port/result.js'
import type { Topology } from '../port/topology.js'
import {
  type Asker,
  Command,
  type CommandGroup,
  type EncodedCommand,
  type HereOutcome,
} from '../strong/commands/command.js'
import type { DirectPut } from '../strong/commands/direct-put.js'
import { defaultStrongConfig } from '../strong/journal/strong-deps.js'
import type { ListedPage } from '../strong/listing/listing.js'
import type { PageRange } from '../strong/listing/page-format.js'
import type { StrongPartitions } from '../strong/partitions/strong-partitions.js'
import { type Transaction, transactionMemory } from '../strong/transactions/transactions.js'
import { sliceOf } from '../wire/byte-range.js'

/** Interval at which a node that is not a member yet checks the deadlines of its queued commands. */
const earlyCheckMs = 50
const noBytes = new Uint8Array()

/**
 * The request API of a node: commands, transactions, range scans, requests to other nodes, and topology changes. It
 * tracks pending requests, and queues commands until the strong partitions are running.
 *
 * `RunningNode` extends it with real disks and sockets, and the simulator with simulated ones. The subclass sets
 * `core`, and reports events through `progress`.
 */
export abstract class NodeRequests {
  readonly runtime: Runtime
  /** The clock that is corrected against the other members' clocks, or `undefined` if clocks are not compared. */
  readonly clusterClock: ClusterClock | undefined
  isClosed = false
  /** The node's state machine, or `undefined` until the node bootstraps, joins or reopens a cluster. */
  protected core: CoordinatedNode | undefined
  /** Wakes the node, so that it does its pending work after the current event loop iteration. */
  protected abstract readonly wake: () => void
  /**
   * Cached current time, so that consecutive commands need not each read the clocks. Subclasses of `NodeRequests` must
   * reset it to `undefined` in each event loop iteration, and for each received frame.
   */
  protected submittedAt: Now | undefined
  readonly #clock: () => number
  /** Commands that were submitted before the strong partitions were running. */
  #earlyCommands: (Command | Transaction)[] = []
  /** Memory used by `#earlyCommands`, in bytes. */
  #earlyBytes = 0
  /** Pending requests to other nodes, by id. */
  readonly #pendingRequests = new Map<number, { to: MemberNumber; end: (response: Uint8Array | undefined) => void }>()
  /**
   * The last request id. It starts at a random value, so that a late response to an earlier process matches no request.
   */
  #requestId: number
  /** Callbacks of pending topology changes, by id. */
  readonly #changes = new Map<number, (result: ChangeResult) => void>()

  constructor(runtime: Runtime, clock: () => number = () => runtime.wallMs(), clusterClock?: ClusterClock) {
    this.clusterClock = clusterClock
    this.runtime = runtime
    this.#clock = clock
    this.#requestId = Math.floor(runtime.random() * 2 ** 48)
  }

  /** The replicas of multi-master partitions, or `undefined` until this node is a member. */
  get routes(): RoutingTable | undefined {
    return this.core?.node?.routes
  }

  get lostReplicas(): LostReplicas | undefined {
    return this.core?.node?.repair.lostReplicas
  }

  /** See `CatchUps.poll`. `sync` fsyncs the multi-master store. Returns `undefined` until this node is a member. */
  pollCatchUp(request: CatchUpRequest, uptimeMs: number, sync: () => Promise<void>): CatchUpResponse | undefined {
    const catchUps = this.core?.node?.repair.catchUps
    const response = catchUps?.poll(request, uptimeMs)
    const onSynced = catchUps?.beginSync()
    // The store reports a failed fsync, and the writes stay unconfirmed.
    if (onSynced !== undefined) sync().then(onSynced, () => {})
    this.wake()
    return response
  }

  /** The current readings of the node's monotonic and wall clocks. */
  get now(): Now {
    const clock = this.clusterClock
    return {
      monotonicMs: this.runtime.nowMs(),
      wallMs: this.#clock(),
      machineMs: clock?.machineMs,
      guessMs: clock?.guessMs,
    }
  }

  /** Whether this node's own replica is not enough for a multi-master request. The node must be a member. */
  needsPeer(request: RequestQuorum): boolean {
    return this.core!.node!.needsPeer(request)
  }

  /**
   * Waits until a multi-master request may use this node's time or its guess. If the monotonic deadline passes first, it
   * resolves with the request's error. The node must be a member.
   */
  awaitTime(needsPeer: boolean, deadlineMs: number): Promise<ErrorResult | undefined> {
    return new Promise((resolve) => {
      this.core!.hold({ needsPeer, deadlineMs, resume: (_, refusal) => resolve(refusal) })
      this.wake()
    })
  }

  /** The newest topology that this node knows, or `undefined` while it is standalone or still joining. */
  get topology(): Topology | undefined {
    return this.core?.topology
  }

  /** The node's strong partitions, or `undefined` until it participates in them as a member. */
  get strong(): StrongPartitions | undefined {
    return this.core?.strong
  }

  /** Scans of multi-master buckets, or `undefined` until this node is a member. */
  get scans(): BucketScans | undefined {
    return this.core?.node?.scans
  }

  /** The indexes of multi-master buckets, or `undefined` until this node is a member. */
  get indexes(): MultiMasterIndexes | undefined {
    return this.core?.node?.indexes
  }

  /** Runs `IndexBuild.step`, and wakes the node to sync its writes. The node must be a member. */
  buildIndexes(): number | undefined {
    this.wake()
    return this.indexes!.build.step()
  }

  /** Like `buildIndexes`, for `ExpirySweep.step`. */
  sweepIndexes(): number | undefined {
    this.wake()
    return this.indexes!.sweep.step()
  }

  /** The publication of multi-master changes, or `undefined` until this node is a member. */
  get changeFeed(): ChangeFeed | undefined {
    return this.core?.node?.changes
  }

  /** See `MultiMasterNode.stampFloorMs`. */
  get stampFloorMs(): number {
    return this.core?.node?.stampFloorMs ?? 0
  }

  /** See `SharedStamps.next`. The node must be a member. */
  sharedStamp(after: Stamp, wallMs: number): Stamp {
    return this.core!.node!.sharedStamp(after, wallMs)
  }

  /** Whether a member is expected to answer multi-master requests at once. */
  isResponsive(member: MemberNumber): boolean {
    return this.core?.node?.isResponsive(member) === true
  }

  /** This node's member number, or 0 while it is standalone or still joining. */
  get member(): MemberNumber {
    return this.core?.member ?? 0
  }

  /**
   * Changes the topology, waiting up to `timeoutMs` milliseconds. Failures are returned in the result. A standalone
   * node has no topology, and returns `CASKADE_UNAVAILABLE`.
   */
  change(change: TopologyChange, timeoutMs: number): Promise<ChangeResult> {
    const { now } = this
    const id = ++this.#requestId
    return new Promise<ChangeResult>((resolve) => {
      this.#changes.set(id, resolve)
      if (this.core === undefined || this.isClosed)
        resolve({ status: 'error', code: 'CASKADE_UNAVAILABLE', message: 'this node is not a member of a cluster' })
      else this.core.change({ id, change, deadlineMs: now.monotonicMs + timeoutMs }, now)
      this.wake()
    }).finally(() => this.#changes.delete(id))
  }

  /**
   * Runs the command `bytes` on the leader of its partition, and calls `asker.answered` once with `replySlot` and the
   * outcome, possibly before returning. Pass `writes: false` for a read, which can be retried safely.
   *
   * The command waits up to `timeoutMs` milliseconds for this node to become a member and for the partition to have a
   * leader. With a timeout of 0, the outcome is immediately `unavailable`.
   */
  submit(
    asker: Asker,
    replySlot: number,
    partition: number,
    bytes: Uint8Array,
    writes: boolean,
    timeoutMs: number,
  ): void {
    const { strong } = this
    // Reuse one clock reading, because reading the clocks would take longer than forwarding the command.
    this.submittedAt ??= this.now
    const now = this.submittedAt
    const command = new Command(asker, replySlot, partition, bytes, writes, now.monotonicMs + timeoutMs)
    if (timeoutMs === 0) asker.answered(replySlot, 'unavailable', noBytes, 0)
    else if (strong !== undefined) strong.submit(command, now)
    else this.#queueEarly(command)
    this.wake()
  }

  /**
   * Like `submit`, but takes the command as a slice of a buffer and avoids allocations. The bytes must not change until
   * the command is answered. A successful reply is delivered to `asker.answeredIn` if that optional callback exists.
   */
  pass(
    asker: Asker,
    replySlot: number,
    partition: number,
    command: EncodedCommand,
    writes: boolean,
    timeoutMs: number,
  ): void {
    const { strong } = this
    if (timeoutMs === 0) return void asker.answered(replySlot, 'unavailable', noBytes, 0)
    if (strong === undefined) return void this.submit(asker, replySlot, partition, sliceOf(command), writes, timeoutMs)
    this.submittedAt ??= this.now
    strong.pass(asker, replySlot, partition, command, writes, timeoutMs, this.submittedAt)
    this.wake()
  }

  /**
   * Finishes a command that the caller has executed itself, because this node leads the command's partition. The caller
   * must have called `strong.beginHere` before executing it. The command's bytes must not change, because it runs again
   * if the leader changes before the commit.
   */
  endHere(asker: Asker, replySlot: number, command: EncodedCommand, writes: boolean, timeoutMs: number): HereOutcome {
    this.wake()
    return this.strong!.endHere(asker, replySlot, command, writes, timeoutMs)
  }

  /** See `StrongPartitions.endGroupHere`. */
  endGroupHere(asker: Asker, replySlot: number, group: CommandGroup, timeoutMs: number): HereOutcome {
    this.wake()
    return this.strong!.endGroupHere(asker, replySlot, group, timeoutMs)
  }

  /** See `StrongPartitions.putHere`. This node must lead the partition. */
  putHere(
    asker: Asker,
    replySlot: number,
    partition: number,
    put: DirectPut,
    now: Now,
    timeoutMs: number,
  ): HereOutcome {
    this.wake()
    return this.strong!.putHere(asker, replySlot, partition, put, timeoutMs, now)
  }

  /**
   * Runs a command over keys of any partitions as an atomic, isolated transaction, and calls `asker.answered` once with
   * the outcome. The transaction is not ordered with commands that are still unanswered.
   *
   * `timeoutMs` is in milliseconds. With a timeout of 0, the outcome is immediately `unavailable`.
   */
  transact(transaction: Omit<Transaction, 'deadlineMs'>, timeoutMs: number): void {
    const { strong, now } = this
    const withDeadline = { ...transaction, deadlineMs: now.monotonicMs + timeoutMs }
    if (timeoutMs === 0) withDeadline.asker.answered(withDeadline.place, 'unavailable', noBytes, 0)
    else if (strong === undefined) this.#queueEarly(withDeadline)
    else strong.transact(withDeadline, now)
    this.wake()
  }

  /**
   * Sends a request to the member `to`, whose `tell` option handles it. Resolves with the response, or with `undefined`
   * if `timeoutMs` milliseconds pass, the member is considered dead, or this node closes first.
   */
  ask(to: MemberNumber, request: Uint8Array, timeoutMs: number): Promise<Uint8Array | undefined> {
    if (this.isClosed) return Promise.resolve(undefined)
    const id = ++this.#requestId
    this.strong?.ask(id, to, request)
    return this.#responseTo(id, to, timeoutMs)
  }

  /** Like `ask`, but returns `undefined` if the request was not sent, because the member is dead or its queue is full. */
  tryAsk(to: MemberNumber, request: Uint8Array, timeoutMs: number): Promise<Uint8Array | undefined> | undefined {
    const id = ++this.#requestId
    const isSent = !this.isClosed && this.strong?.isDead(to) === false && this.strong.ask(id, to, request)
    return isSent ? this.#responseTo(id, to, timeoutMs) : undefined
  }

  /** Sends the response to a request for which `tell` has returned `respondsLater`. Returns whether it was queued. */
  respond(to: MemberNumber, id: number, response: Uint8Array): boolean {
    this.wake()
    return this.strong?.respond(id, to, response) === true
  }

  #responseTo(id: number, to: MemberNumber, timeoutMs: number): Promise<Uint8Array | undefined> {
    return new Promise((resolve) => {
      const end = (response: Uint8Array | undefined) => {
        cancelTimer()
        this.#pendingRequests.delete(id)
        resolve(response)
      }
      const cancelTimer = this.runtime.after(timeoutMs, () => end(undefined))
      this.#pendingRequests.set(id, { to, end })
      this.wake()
    })
  }

  /** Fails the pending requests to all members that are not in `living`. */
  #endRequests(living: readonly MemberNumber[]): void {
    for (const { to, end } of this.#pendingRequests.values()) if (!living.includes(to)) end(undefined)
  }

  /**
   * Returns the next page of results of a range scan over all partitions, in key order. Resolves with `undefined` if
   * this node is not a member, or a partition has no leader, within `timeoutMs` milliseconds.
   */
  async list(range: PageRange, timeoutMs: number): Promise<ListedPage | undefined> {
    const deadlineMs = this.now.monotonicMs + timeoutMs
    if (this.strong === undefined)
      await until(this.runtime, { timeoutMs, everyMs: 20 }, () => this.isClosed || this.strong !== undefined)
    if (this.strong === undefined) return undefined
    return new Promise((resolve) => {
      this.strong!.list(range, deadlineMs, resolve, this.now)
      this.wake()
    })
  }

  #queueEarly(command: Command | Transaction): void {
    const memory = command instanceof Command ? command.memory : transactionMemory(command)
    if (this.isClosed || this.#earlyBytes + memory > defaultStrongConfig.waitingBytesMax) {
      command.asker.answered(command.place, 'unavailable', noBytes, 0)
      return
    }
    this.#earlyCommands.push(command)
    this.#earlyBytes += memory
  }

  #refuseEarly(): void {
    this.#earlyBytes = 0
    for (const { asker, place: replySlot } of this.#earlyCommands.splice(0))
      asker.answered(replySlot, 'unavailable', noBytes, 0)
  }

  #submitEarly(now: Now): void {
    const { strong } = this
    const commands = this.#earlyCommands
    this.#earlyCommands = []
    this.#earlyBytes = 0
    for (const command of commands) {
      const { asker, place: replySlot, deadlineMs } = command
      if (deadlineMs <= now.monotonicMs) asker.answered(replySlot, 'unavailable', noBytes, 0)
      else if (strong === undefined) this.#queueEarly(command)
      else if (command instanceof Command) strong.submit(command, now)
      else strong.transact(command, now)
    }
  }

  /** Callbacks through which the subclass reports the events of `core`. */
  protected readonly progress = {
    onResponse: (id: number, response: Uint8Array): void =>
      this.#pendingRequests.get(id)?.end(Uint8Array.from(response)),
    /** Delivers the result of a topology change. Returns false if no caller is waiting for that change. */
    changed: (id: number, result: ChangeResult): boolean => {
      this.#changes.get(id)?.(result)
      return this.#changes.has(id)
    },
    /** Processes pending requests and queued commands. Returns the monotonic time by which it must be called again. */
    onTurn: (now: Now): number => {
      if (this.#pendingRequests.size > 0) this.#endRequests(this.strong?.livingOthers ?? [])
      if (this.#earlyCommands.length > 0) this.#submitEarly(now)
      return this.#earlyCommands.length > 0 ? now.monotonicMs + earlyCheckMs : Number.POSITIVE_INFINITY
    },
    stayedStandalone: (): void => this.#refuseEarly(),
    closed: (): void => {
      this.isClosed = true
      this.#endRequests([])
      this.#refuseEarly()
      for (const resolve of this.#changes.values())
        resolve({
          status: 'error',
          code: 'CASKADE_UNCERTAIN',
          message: 'this node stopped before the change was confirmed',
        })
    },
  }
}
