import { type Runtime, until } from '@caskade/engine/internal'
import type { TopologyChange } from '../coordination/topology-change.js'
import type { ChangeResult } from '../coordination/topology-change-request.js'
import type { ClusterClock } from '../health/cluster-clock.js'
import type { BucketScans } from '../multi-master/listing/bucket-scans.js'
import type { CoordinatedNode } from '../node/coordinated-node.js'
import type { MemberNumber } from '../port/identity.js'
import type { Now } from '../port/now.js'
import type { Topology } from '../port/topology.js'
import { type Asker, Command, type EncodedCommand, type HereOutcome } from '../strong/commands/command.js'
import { waitingBytesMax } from '../strong/commands/command-router.js'
import type { ListedPage } from '../strong/listing/listing.js'
import type { PageRange } from '../strong/listing/page-format.js'
import type { StrongPartitions } from '../strong/partitions/strong-partitions.js'
import { type Transaction, transactionMemory } from '../strong/transactions/transactions.js'
import { sliceOf } from '../wire/byte-range.js'

/** How often a node that is not a member yet looks at the deadlines of its commands. */
const earlyCheckMs = 50
const noBytes = new Uint8Array()

/**
 * What a program asks of its node: commands, listings, questions to other nodes, and changes of the topology. A
 * `RunningNode` adds disks and sockets, and the simulator adds its own.
 */
export abstract class NodeRequests {
  readonly runtime: Runtime
  /** Absent: the time is not compared with that of other members. */
  readonly clusterClock: ClusterClock | undefined
  isClosed = false
  /** `undefined` until this node takes part in a cluster. */
  protected core: CoordinatedNode | undefined
  /** There is something to do: a turn follows soon. */
  protected abstract readonly wake: () => void
  /** When the first command was submitted. Clear it with each turn of the event loop, and with each frame. */
  protected submittedAt: Now | undefined
  readonly #clock: () => number
  /** From before this node takes part in the partitions. */
  #earlyCommands: (Command | Transaction)[] = []
  /** The memory that they take. */
  #earlyBytes = 0
  /** By id: questions to other nodes. */
  readonly #pendingRequests = new Map<number, { to: MemberNumber; end: (response: Uint8Array | undefined) => void }>()
  /** A late answer to an earlier process must answer no other question. */
  #requestId: number
  /** By id: who waits for a change of the topology. */
  readonly #changes = new Map<number, (result: ChangeResult) => void>()

  constructor(runtime: Runtime, clock: () => number = () => runtime.wallMs(), clusterClock?: ClusterClock) {
    this.clusterClock = clusterClock
    this.runtime = runtime
    this.#clock = clock
    this.#requestId = Math.floor(runtime.random() * 2 ** 48)
  }

  get now(): Now {
    return { monotonicMs: this.runtime.nowMs(), wallMs: this.#clock(), machineMs: this.clusterClock?.machineMs }
  }

  get topology(): Topology | undefined {
    return this.core?.topology
  }

  /** `undefined` until this node takes part in them. */
  get strong(): StrongPartitions | undefined {
    return this.core?.strong
  }

  /** `undefined` until this node is a member. */
  get scans(): BucketScans | undefined {
    return this.core?.node?.scans
  }

  /** Its number. 0 while it is alone. */
  get member(): MemberNumber {
    return this.core?.member ?? 0
  }

  /** Changes the topology. A node that is alone has none. */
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

  /** See `CommandRouter.submit`. Commands wait until this node takes part in the partitions. A timeout of 0 refuses them. */
  submit(
    asker: Asker,
    replySlot: number,
    partition: number,
    bytes: Uint8Array,
    writes: boolean,
    timeoutMs: number,
  ): void {
    const { strong } = this
    // Reading the clocks for each command would take longer than passing it on.
    this.submittedAt ??= this.now
    const now = this.submittedAt
    const command = new Command(asker, replySlot, partition, bytes, writes, now.monotonicMs + timeoutMs)
    if (timeoutMs === 0) asker.answered(replySlot, 'unavailable', noBytes, 0)
    else if (strong !== undefined) strong.submit(command, now)
    else this.#queueEarly(command)
    this.wake()
  }

  /** As `submit`: see `StrongPartitions.pass`. */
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

  /** See `StrongPartitions.endHere`. */
  endHere(asker: Asker, replySlot: number, command: EncodedCommand, writes: boolean, timeoutMs: number): HereOutcome {
    this.wake()
    return this.strong!.endHere(asker, replySlot, command, writes, timeoutMs)
  }

  /** See `StrongPartitions.transact`. */
  transact(transaction: Omit<Transaction, 'deadlineMs'>, timeoutMs: number): void {
    const { strong, now } = this
    const withDeadline = { ...transaction, deadlineMs: now.monotonicMs + timeoutMs }
    if (timeoutMs === 0) withDeadline.asker.answered(withDeadline.place, 'unavailable', noBytes, 0)
    else if (strong === undefined) this.#queueEarly(withDeadline)
    else strong.transact(withDeadline, now)
    this.wake()
  }

  /** What the member `to` answers; `undefined` if it does not answer in time, or is considered dead before. */
  ask(to: MemberNumber, request: Uint8Array, timeoutMs: number): Promise<Uint8Array | undefined> {
    if (this.isClosed) return Promise.resolve(undefined)
    const id = ++this.#requestId
    return new Promise((resolve) => {
      const end = (response: Uint8Array | undefined) => {
        cancelTimer()
        this.#pendingRequests.delete(id)
        resolve(response)
      }
      const cancelTimer = this.runtime.after(timeoutMs, () => end(undefined))
      this.#pendingRequests.set(id, { to, end })
      this.strong?.ask(id, to, request)
      this.wake()
    })
  }

  /** Only these members may still answer. */
  #endRequests(living: readonly MemberNumber[]): void {
    for (const { to, end } of this.#pendingRequests.values()) if (!living.includes(to)) end(undefined)
  }

  /** See `StrongPartitions.list`. */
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
    if (this.#earlyBytes + memory > waitingBytesMax) {
      command.asker.answered(command.place, 'unavailable', noBytes, 0)
      return
    }
    this.#earlyCommands.push(command)
    this.#earlyBytes += memory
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

  /** The subclass tells what `core` has done. */
  protected readonly progress = {
    onResponse: (id: number, response: Uint8Array): void =>
      this.#pendingRequests.get(id)?.end(Uint8Array.from(response)),
    /** False: nobody has asked for this change here. */
    changed: (id: number, result: ChangeResult): boolean => {
      this.#changes.get(id)?.(result)
      return this.#changes.has(id)
    },
    /** Returns when the next turn is needed at the latest. */
    onTurn: (now: Now): number => {
      if (this.#pendingRequests.size > 0) this.#endRequests(this.strong?.livingOthers ?? [])
      if (this.#earlyCommands.length > 0) this.#submitEarly(now)
      return this.#earlyCommands.length > 0 ? now.monotonicMs + earlyCheckMs : Number.POSITIVE_INFINITY
    },
    stayedStandalone: (): void => {
      this.#earlyBytes = 0
      for (const { asker, place: replySlot } of this.#earlyCommands.splice(0))
        asker.answered(replySlot, 'unavailable', noBytes, 0)
    },
    closed: (): void => {
      this.isClosed = true
      this.#endRequests([])
    },
  }
}
