import { invariant } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { treatmentOf } from '../../store/store-error-policy.js'
import type { ByteRange } from '../../wire/byte-range.js'
import type { ByteReader } from '../../wire/byte-reader.js'
import { type CommandView, diskLock } from '../journal/command-view.js'
import type { Held } from '../journal/held.js'
import type { CommitOutcome } from '../journal/strong-deps.js'
import type { StrongNode } from '../journal/strong-node.js'
import {
  Command,
  noBytes,
  overheadBytes,
  type PrefetchCommands,
  poolSizeMax,
  type RunCommand,
  type RunInPlace,
  type RunStep,
  routeNumber,
} from './command.js'
import {
  CommandResponse,
  type CommandStatus,
  ForwardedCommand,
  forwardedBytesMax,
  readCommand,
} from './command-format.js'
import { HeldCommands } from './held-commands.js'
import { PendingCommand } from './pending-command.js'
import type { ResponseOutbox } from './response-outbox.js'

/** The part of `CommandRouter` that `PendingCommands` uses. */
export interface PendingCommandHost {
  readonly now: Now
  readonly waitingBytesMax: number
  readonly prefetch: PrefetchCommands | undefined
  readonly runInPlace: RunInPlace | undefined
  readonly runStep: RunStep | undefined
  /** Delivers the result of a command submitted on this node. The methods below also apply only to such commands. */
  finish(command: Command, status: CommandStatus, reply: ByteRange, version: number): void
  answeredHere(run: Command, status: CommitOutcome): void
  refuseAfter(command: Command): void
  isRefused(command: Command): boolean
}

/** Retry interval for a command that waits for a disk read. */
const diskRetryMs = 1
/** Writes from this size on count towards a limit for all partitions, besides `StrongConfig.pendingBytesMax`. */
const largeWriteBytes = 64 << 10
/**
 * Maximum number of waiting commands that are resumed in one scan of a partition's queue. More would block the event
 * loop, and the leader could not renew its leases. Requests of cross-partition transactions are resumed even beyond
 * this limit.
 */
const resumedMax = 2000
/** Maximum number of a message's commands that are prefetched together. */
const prefetchedMax = 32

/**
 * Runs local and forwarded commands in the partitions that this node leads, and holds their replies until `StrongNode`
 * reports the commit. It owns the queues of commands that wait for a lock or the disk, and is called only by
 * `CommandRouter`.
 *
 * A command that runs into a lock waits here, and only the same client's later commands wait behind it (rule 8 of
 * docs/internals/cluster/transactions.md). After rejecting a forwarded command with `elsewhere`, this class preserves
 * the order by also rejecting the later commands from the same queue of the sender. That ends when the sender resends
 * them, beginning with a command marked `isFirst`.
 */
export class PendingCommands {
  readonly #strong: StrongNode
  readonly #run: RunCommand
  readonly #responses: ResponseOutbox
  readonly #host: PendingCommandHost
  /**
   * Commands that have run here and await their commit, indexed by the reply slot under which `StrongNode` reports the
   * outcome.
   */
  readonly #commands: (PendingCommand | Command | undefined)[] = []
  readonly #pool: PendingCommand[] = []
  readonly #forwarded = Array.from({ length: prefetchedMax }, () => new ForwardedCommand())
  readonly #response = new CommandResponse()
  readonly #freeReplySlots: number[] = []
  /**
   * For each sender, its per-partition queues (by `routeNumber`) from which a command was rejected here. Later commands
   * from those queues must not overtake the rejected command.
   */
  readonly #refused = new Map<MemberNumber, Set<number>>()
  #pendingBytes = 0
  /** The sizes of the large writes that await their commit, by reply slot. A short command may rewrite a long value. */
  readonly #largeWrites = new Map<number, number>()
  #largeWriteBytes = 0
  /** The waiting commands of each partition. */
  readonly #held = new Map<number, HeldCommands>()
  #heldBytes = 0
  /** Partitions in which commands wait for a disk read. They are retried at `#diskRetryAtMs`. */
  readonly #loading = new Set<number>()
  #diskRetryAtMs = 0

  constructor(strong: StrongNode, run: RunCommand, responses: ResponseOutbox, host: PendingCommandHost) {
    this.#strong = strong
    this.#run = run
    this.#responses = responses
    this.#host = host
  }

  /**
   * Memory limit for replies that are uncommitted or unsent. Above it, the leader rejects further commands. The same
   * limit applies separately to commands that wait for transactions.
   */
  get #pendingBytesMax(): number {
    return Math.min(64 << 20, this.#host.waitingBytesMax / 2)
  }

  /** Whether any command has run here and is still waiting for its commit. */
  get hasPendingResponses(): boolean {
    return this.#pendingBytes > 0
  }

  /** See `StrongPartitions.held`. */
  get held(): Held {
    return {
      replySlots: this.#commands.length - this.#freeReplySlots.length,
      replyBytes: this.#pendingBytes + this.#largeWriteBytes,
      blockedCommands: [...this.#held.values()].reduce((sum, { all }) => sum + all.length, 0),
      blockedBytes: this.#heldBytes,
    }
  }

  /** Runs a command that was submitted on this node. `store` must come from `begin`. */
  runLocal(store: CommandView, self: MemberNumber, command: Command): void {
    const { isStep, partition } = command
    const pending = this.#pool.pop() ?? new PendingCommand()
    pending.begin(self, command, this.#host.now.monotonicMs, command.deadlineMs)
    pending.command = command
    this.#runHere(store, pending)
    if (isStep) this.#runHeld(partition)
  }

  onCommands(from: MemberNumber, reader: ByteReader): void {
    const refused = this.#refusedOf(from)
    const forwarded = this.#forwarded
    while (reader.remaining > 0) {
      let count = 0
      while (count < forwarded.length && reader.remaining > 0) readCommand(reader, forwarded[count++]!)
      if (count > 1) this.#host.prefetch?.(count === forwarded.length ? forwarded : forwarded.slice(0, count))
      for (let i = 0; i < count; i++) {
        this.#runForwarded(from, forwarded[i]!, refused)
        forwarded[i]!.bytes = noBytes
      }
    }
  }

  #refusedOf(from: MemberNumber): Set<number> {
    let refused = this.#refused.get(from)
    if (refused === undefined) {
      refused = new Set()
      this.#refused.set(from, refused)
    }
    return refused
  }

  #runForwarded(from: MemberNumber, forwarded: ForwardedCommand, refused: Set<number>): void {
    const { partition, isStep, isFirst, remainingMs } = forwarded
    const route = routeNumber(forwarded)
    if (isFirst && refused.size > 0) refused.delete(route)
    const { monotonicMs } = this.#host.now
    const pending = this.#pool.pop() ?? new PendingCommand()
    pending.begin(from, forwarded, monotonicMs, monotonicMs + remainingMs)
    const store = refused.size > 0 && refused.has(route) ? undefined : this.begin(partition, isStep)
    if (store === undefined) {
      this.#reject(pending, 'elsewhere')
      return
    }
    this.#runHere(store, pending, true)
    // Copy the command if it must run again, because the message's bytes are valid only during this call.
    if (pending.body.length > 0) pending.body.set(new Uint8Array(pending.body.view()))
    if (isStep) this.#runHeld(partition)
  }

  /**
   * Begins a command, or returns `undefined` if the partition cannot run commands here now.
   *
   * In that case, the partition's waiting commands are rejected too, to avoid a deadlock. The rejected command may be a
   * transaction's unlock request. Its sender resends it only after all its earlier transaction requests are answered,
   * and those may be waiting here for that very unlock.
   */
  begin(partition: number, isStep = false): CommandView | undefined {
    // Reject a transaction's request if this leader has no leases from a majority. Otherwise the request's outcome
    // would stay unknown, and the keys that it locks would stay locked.
    const isMissingLease = isStep && !this.#strong.hasLease(partition)
    const isFull =
      this.#pendingBytes + this.#responses.unsentBytes > this.#pendingBytesMax ||
      this.#largeWriteBytes > this.#host.waitingBytesMax / 2
    const store = isFull || isMissingLease ? undefined : this.#strong.begin(partition, this.#host.now)
    if (store === undefined && this.#held.size > 0)
      this.#drainHeld(partition, (pending) => this.#reject(pending, 'elsewhere'))
    return store
  }

  /**
   * Executes a command, and then answers it, queues it behind a lock, or holds its reply until the commit.
   * `hasJustArrived` is true if the command was forwarded and the clock was read after its message arrived, so that a
   * read can be answered immediately.
   */
  #runHere(store: CommandView, pending: PendingCommand, hasJustArrived = false): void {
    const { reply, isStep } = pending
    if (this.#isBehindHeldCommand(pending)) {
      this.#hold(pending)
      return
    }
    store.from = pending.from
    store.client = pending.client
    const failure = this.#tryRun(store, pending)
    if (failure !== undefined || this.#strong.isHealing) {
      this.#strong.abort()
      this.#reject(pending, this.#strong.isHealing ? 'elsewhere' : failure!)
      return
    }
    pending.lock = store.blockedBy
    if (pending.lock !== undefined) {
      this.#strong.abort()
      this.#hold(pending)
      return
    }
    if (store.isHandedBack) this.#rejectLaterCommands(pending)
    const hasLongReply = pending.command === undefined && reply.length > forwardedBytesMax
    // An oversized reply or entry would not fit into a message. For the requests of cross-partition transactions
    // (`isStep`), `runStep` checks the size of the writes.
    if (hasLongReply || (!isStep && store.isTooLong)) {
      this.#strong.abort()
      this.#tooLong(store, pending)
      return
    }
    if (!store.isUnfinished) pending.body.set(noBytes)
    if (hasJustArrived && !isStep && store.effect === undefined && this.#strong.endNow()) {
      this.#finish(pending, 'ok')
      return
    }
    pending.keepReply()
    pending.effect = store.effect
    const refusal = this.end(pending, reply.length)
    if (refusal !== undefined) this.#reject(pending, refusal)
  }

  #tooLong(store: CommandView, pending: PendingCommand): void {
    if (pending.isStep) return void this.#reject(pending, 'too long')
    store.isHandedBack = true
    this.#rejectLaterCommands(pending)
    this.#finish(pending, 'large')
  }

  /** Executes the command and sets its reply. Returns the command's status after a store error. */
  #tryRun(store: CommandView, pending: PendingCommand): Refusal | undefined {
    const { isStep, body, reply, partition, command } = pending
    try {
      const borrowed = isStep || command !== undefined ? undefined : this.#host.runInPlace?.(store, body, partition)
      if (borrowed !== undefined) pending.borrowReply(borrowed)
      else if (isStep) reply.set(this.#host.runStep!(store, body.view(), partition))
      else reply.set(this.#run(store, body.view(), partition))
      return undefined
    } catch (error) {
      return refusalOf(error)
    }
  }

  /**
   * Submits the command's writes for replication, and holds the command until the commit. `bytes` is the size of the
   * reply, if the reply is held here. After a store error, nothing is written, and the command's status is returned.
   */
  end(pending: PendingCommand | Command, bytes: number): Refusal | undefined {
    const replySlot = this.#freeReplySlots.pop() ?? this.#commands.length
    const { writtenBytes } = this.#strong.view
    try {
      this.#strong.end(replySlot, pending.deadlineMs)
    } catch (error) {
      // A new slot must exist in `#commands` before it is free, or `held` would be negative.
      this.#commands[replySlot] = undefined
      this.#freeReplySlots.push(replySlot)
      return refusalOf(error)
    }
    this.#pendingBytes += overheadBytes + bytes
    this.#commands[replySlot] = pending
    if (writtenBytes >= largeWriteBytes) {
      this.#largeWrites.set(replySlot, writtenBytes)
      this.#largeWriteBytes += writtenBytes
    }
    return undefined
  }

  /** Answers a command that has had no effect. */
  #reject(pending: PendingCommand, status: 'elsewhere' | 'locked' | 'too long' | Refusal): void {
    if (pending.command === undefined && status === 'elsewhere') this.#refusedOf(pending.from).add(routeNumber(pending))
    this.#finish(pending, status)
  }

  /** Answers the command, and returns its object to the pool, where the next command may reuse it. */
  #finish(pending: PendingCommand, status: CommandStatus): void {
    const { command, partition, reply } = pending
    if (status !== 'ok') pending.dropReply()
    // Every entry that the command has read or written is applied by now. So the time of the last applied entry is at
    // least the version of any record that the client has seen.
    const version = status === 'ok' ? this.#strong.appliedTime(partition) : 0
    if (command !== undefined) this.#host.finish(command, status, reply, version)
    else {
      const response = this.#response
      response.id = pending.id
      response.partition = partition
      response.status = status
      response.version = version
      response.reply = reply
      this.#responses.add(pending.from, response)
    }
    pending.clear()
    if (this.#pool.length < poolSizeMax) this.#pool.push(pending)
  }

  /**
   * Makes this leader reject the later commands that the sender of `pending` has sent to this partition, so that they
   * cannot overtake `pending`. The sender resends them once all its commands in flight are answered.
   */
  #rejectLaterCommands(pending: PendingCommand): void {
    if (pending.command !== undefined) this.#host.refuseAfter(pending.command)
    else this.#refusedOf(pending.from).add(routeNumber(pending))
  }

  /** Handles the commit outcome that `StrongNode` reports for a command. */
  answered(replySlot: number, status: CommitOutcome): void {
    const pending = this.#commands[replySlot]
    invariant(pending !== undefined, 'the command in reply slot %s must get only one outcome', replySlot)
    this.#commands[replySlot] = undefined
    this.#freeReplySlots.push(replySlot)
    this.#pendingBytes -= overheadBytes
    if (this.#largeWriteBytes > 0) {
      this.#largeWriteBytes -= this.#largeWrites.get(replySlot) ?? 0
      this.#largeWrites.delete(replySlot)
    }
    if (pending instanceof Command) this.#host.answeredHere(pending, status)
    else this.#answeredPending(pending, status)
  }

  #answeredPending(pending: PendingCommand, status: CommitOutcome): void {
    const { reply, effect } = pending
    this.#pendingBytes -= reply.length
    const isOk = status === 'ok'
    // A command that has done only part of its work runs again. See `CommandView.isUnfinished`.
    if (isOk && pending.body.length > 0) return void this.#hold(pending)
    if (isOk) effect?.()
    this.#finish(pending, status)
  }

  // Commands that wait for a lock, for the disk, or behind an earlier command

  get holdsAny(): boolean {
    return this.#held.size > 0
  }

  holdsIn(partition: number): boolean {
    return this.#held.size > 0 && this.#held.get(partition)?.isEmpty === false
  }

  get localHeld(): Command[] {
    return [...this.#held.values()].flatMap(({ all }) => all).flatMap(({ command }) => command ?? [])
  }

  /** When to retry the commands that wait for a disk read (`runLoaded`), or `undefined` if there are none. */
  get loadedAtMs(): number | undefined {
    return this.#loading.size > 0 ? this.#diskRetryAtMs : undefined
  }

  runLoaded(now: Now): void {
    if (this.#loading.size > 0 && now.monotonicMs >= this.#diskRetryAtMs) {
      this.#diskRetryAtMs = now.monotonicMs + diskRetryMs
      const partitions = [...this.#loading]
      this.#loading.clear()
      for (const partition of partitions) this.#runHeld(partition)
    }
  }

  runAllHeld(): void {
    for (const partition of [...this.#held.keys()]) this.#runHeld(partition)
  }

  dropHeld(from: MemberNumber): void {
    for (const partition of [...this.#held.keys()])
      this.#drainHeld(partition, (pending) => {
        if (pending.from !== from) this.#hold(pending)
      })
  }

  /** Whether an earlier command of the same client is waiting in the partition. */
  #isBehindHeldCommand(pending: PendingCommand): boolean {
    if (this.#held.size === 0 || pending.client === 0) return false
    return this.#held.get(pending.partition)?.hasClientOf(pending) === true
  }

  #hold(pending: PendingCommand): void {
    const others = this.#held.get(pending.partition) ?? new HeldCommands()
    // A transaction's request that waits for something other than locked keys, such as a disk read, is queued even if
    // the queue is full. The queued commands may be waiting for that transaction to end.
    const waitsForNoLock = pending.isStep && !pending.lock?.keys.length
    if (
      !pending.hasWaited &&
      !waitsForNoLock &&
      (!others.hasCapacityFor(pending) || this.#heldBytes > this.#pendingBytesMax)
    ) {
      this.#reject(pending, 'locked')
      return
    }
    pending.hasWaited = true
    pending.dropReply()
    others.add(pending)
    if (pending.lock === diskLock) this.#loading.add(pending.partition)
    this.#held.set(pending.partition, others)
    this.#heldBytes += pending.body.length
  }

  /**
   * Removes the partition's waiting commands and passes each to `visit`, which may requeue it. Once a command is
   * requeued, the same client's later commands are requeued behind it without a call of `visit`, unless their wait has
   * timed out.
   */
  #drainHeld(partition: number, visit: (pending: PendingCommand) => void): void {
    const nowMs = this.#host.now.monotonicMs
    for (const batch of this.#held.get(partition)?.drain(nowMs) ?? [])
      for (; batch.first < batch.commands.length; batch.first++) {
        const pending = batch.commands[batch.first]!
        if (pending.heldUntilMs > nowMs && this.#isBehindHeldCommand(pending)) {
          this.#held.get(partition)!.addRest(batch)
          break
        }
        this.#heldBytes -= pending.body.length
        visit(pending)
      }
    if (!this.holdsIn(partition)) this.#held.delete(partition)
  }

  /**
   * Whether this leader has rejected another command from the same sender and queue as `pending`. If so, `pending` must
   * stop waiting for its lock: the sender sends nothing more from that queue until all its commands in flight,
   * including `pending`, are answered.
   */
  #isRouteRefused(pending: PendingCommand): boolean {
    const { command, from } = pending
    return command === undefined ? this.#refusedOf(from).has(routeNumber(pending)) : this.#host.isRefused(command)
  }

  /** Extends the deadlines of the commands that wait in these partitions by `ms`. See `CommandRouter.extend`. */
  extend(partitions: ReadonlySet<number>, ms: number): void {
    for (const partition of partitions)
      for (const pending of this.#held.get(partition)?.all ?? []) {
        pending.deadlineMs += ms
        pending.heldUntilMs += ms
        if (pending.command !== undefined) pending.command.deadlineMs += ms
      }
  }

  /**
   * Retries the partition's waiting commands, because a transaction may have ended. They run ahead of later commands.
   */
  #runHeld(partition: number): void {
    if (!this.holdsIn(partition)) return
    let store = this.begin(partition)
    const throttledBy = this.#held.get(partition)?.throttledBy(this.#host.now.monotonicMs)
    if (throttledBy !== undefined && store?.isOpen(throttledBy)) return
    let resumed = 0
    const handedBack: Pick<PendingCommand, 'from' | 'client'>[] = []
    this.#drainHeld(partition, (pending) => {
      store ??= this.begin(partition)
      if (
        store === undefined ||
        handedBack.some(({ from, client }) => from === pending.from && client === pending.client)
      )
        this.#reject(pending, 'elsewhere')
      else if (this.#isRouteRefused(pending)) this.#reject(pending, 'elsewhere')
      else if (pending.heldUntilMs <= this.#host.now.monotonicMs) this.#reject(pending, 'locked')
      else if (pending.lock !== undefined && store.isOpen(pending.lock)) this.#hold(pending)
      else if (this.#isBehindHeldCommand(pending) || (resumed++ >= resumedMax && !pending.isStep)) this.#hold(pending)
      else {
        const { from, client } = pending
        this.#runHere(store, pending)
        if (store.isHandedBack && store.blockedBy === undefined) handedBack.push({ from, client })
        store = undefined
      }
    })
  }
}

type Refusal = 'refused' | 'exhausted'

/** Returns the status of a command that a store error has kept from writing. Other errors are rethrown. */
function refusalOf(error: unknown): Refusal {
  const treatment = treatmentOf(error)
  if (treatment === 'stop') throw error
  return treatment === 'exhausted' ? 'exhausted' : 'refused'
}
