import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { storeErrorCode } from '../../store/store-error.js'
import type { ByteRange } from '../../wire/byte-range.js'
import type { ByteReader } from '../../wire/byte-reader.js'
import { type CommandView, diskLock } from '../journal/command-view.js'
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

/** What the commands that run here need of their router. */
export interface PendingCommandHost {
  readonly now: Now
  readonly prefetch: PrefetchCommands | undefined
  readonly runInPlace: RunInPlace | undefined
  readonly runStep: RunStep | undefined
  /** All nodes can run large commands. */
  readonly hasLargeCommands: boolean
  /** These are for commands of this node. */
  finish(command: Command, status: CommandStatus, reply: ByteRange, version: number): void
  answeredHere(run: Command, status: CommitOutcome): void
  refuseAfter(command: Command): void
  isRefused(command: Command): boolean
}

/** A command that waits for the disk is tried again after so long. */
const diskRetryMs = 1
/**
 * A leader refuses commands of others while replies of so many bytes wait for entries to be committed. Commands that wait for
 * transactions may take as much.
 */
const pendingBytesMax = 64 << 20
/** So many commands that have waited run at a time, so that the leader keeps its leases. */
const resumedMax = 2000
/** So many commands of a message are prefetched together. */
const prefetchedMax = 32

/**
 * Runs the commands of all nodes in the partitions that this node leads, and keeps their replies until the entries are
 * committed. A command that meets a lock waits here, and only later ones of its client wait for it.
 */
export class PendingCommands {
  readonly #strong: StrongNode
  readonly #run: RunCommand
  readonly #responses: ResponseOutbox
  readonly #host: PendingCommandHost
  /** Commands that have run here: their places are the ids under which `StrongNode` answers them. */
  readonly #commands: (PendingCommand | Command | undefined)[] = []
  readonly #pool: PendingCommand[] = []
  readonly #forwarded = Array.from({ length: prefetchedMax }, () => new ForwardedCommand())
  readonly #response = new CommandResponse()
  readonly #freeReplySlots: number[] = []
  /** By node: the routes for which one of its commands was refused here. Later ones must not overtake it. */
  readonly #refused = new Map<MemberNumber, Set<number>>()
  #pendingBytes = 0
  /** By partition: commands that wait. */
  readonly #held = new Map<number, HeldCommands>()
  #heldBytes = 0
  /** Partitions in which some of them wait for the disk, and when they are tried again. */
  readonly #loading = new Set<number>()
  #loadedAtMs = 0

  constructor(strong: StrongNode, run: RunCommand, responses: ResponseOutbox, host: PendingCommandHost) {
    this.#strong = strong
    this.#run = run
    this.#responses = responses
    this.#host = host
  }

  /** Commands have run here, and have no answer yet. */
  get hasPendingResponses(): boolean {
    return this.#pendingBytes > 0
  }

  /** `store`: from `begin`. */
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
    // The message is only valid now.
    if (pending.body.length > 0) pending.body.set(new Uint8Array(pending.body.view()))
    if (isStep) this.#runHeld(partition)
  }

  /**
   * `undefined`: the command cannot run here now. Those that wait for transactions must go to the leader again, too: a refused
   * unlock is only sent again when they have been answered, and they may wait for it.
   */
  begin(partition: number, isStep = false): CommandView | undefined {
    // Without a majority, a step would have no outcome, and what it has locked would stay locked.
    const isMissingLease = isStep && !this.#strong.hasLease(partition)
    const isFull = this.#pendingBytes + this.#responses.unsentBytes > pendingBytesMax
    const store = isFull || isMissingLease ? undefined : this.#strong.begin(partition, this.#host.now)
    if (store === undefined && this.#held.size > 0)
      this.#drainHeld(partition, (pending) => this.#reject(pending, 'elsewhere'))
    return store
  }

  /** `hasJustArrived`: the command is from another node, and the clock was read after its message had arrived. */
  #runHere(store: CommandView, pending: PendingCommand, hasJustArrived = false): void {
    const { reply, isStep } = pending
    if (this.#isBehindHeldCommand(pending)) {
      this.#hold(pending)
      return
    }
    if (!this.#tryRun(store, pending) || this.#strong.isHealing) {
      this.#strong.abort()
      this.#reject(pending, this.#strong.isHealing ? 'elsewhere' : 'refused')
      return
    }
    pending.lock = store.blockedBy
    if (pending.lock !== undefined) {
      this.#strong.abort()
      this.#hold(pending)
      return
    }
    if (store.isHandedBack) this.#refuseLater(pending)
    const hasLongReply = pending.command === undefined && reply.length > forwardedBytesMax
    // An entry with longer writes would fit into no message to the other owners. Steps look at that themselves.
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
    if (!this.end(pending, reply.length)) this.#reject(pending, 'refused')
  }

  #tooLong(store: CommandView, pending: PendingCommand): void {
    if (pending.isStep || !this.#host.hasLargeCommands) return void this.#reject(pending, 'too long')
    store.isHandedBack = true
    this.#refuseLater(pending)
    this.#finish(pending, 'large')
  }

  /** Sets its reply. False: the store could not be read. */
  #tryRun(store: CommandView, pending: PendingCommand): boolean {
    const { isStep, body, reply, partition, command } = pending
    try {
      const borrowed = isStep || command !== undefined ? undefined : this.#host.runInPlace?.(store, body, partition)
      if (borrowed !== undefined) pending.borrowReply(borrowed)
      else if (isStep) reply.set(this.#host.runStep!(store, body.view(), partition))
      else reply.set(this.#run(store, body.view(), partition))
      return true
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
      return false
    }
  }

  /** `bytes`: of its reply, if that is kept here. False: the disk is full, and the command has written nothing. */
  end(pending: PendingCommand | Command, bytes: number): boolean {
    const replySlot = this.#freeReplySlots.pop() ?? this.#commands.length
    try {
      this.#strong.end(replySlot, pending.deadlineMs)
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
      this.#freeReplySlots.push(replySlot)
      return false
    }
    this.#pendingBytes += overheadBytes + bytes
    this.#commands[replySlot] = pending
    return true
  }

  /** The command has not run. */
  #reject(pending: PendingCommand, status: 'elsewhere' | 'locked' | 'refused' | 'too long'): void {
    if (pending.command === undefined && status === 'elsewhere') this.#refusedOf(pending.from).add(routeNumber(pending))
    this.#finish(pending, status)
  }

  /** Answers it. The next command that arrives may use the object. */
  #finish(pending: PendingCommand, status: CommandStatus): void {
    const { command, partition, reply } = pending
    if (status !== 'ok') pending.dropReply()
    // What the command has read or written has been applied.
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

  /** Its node sends the later commands of the route again when it has all answers. */
  #refuseLater(pending: PendingCommand): void {
    if (pending.command !== undefined) this.#host.refuseAfter(pending.command)
    else this.#refusedOf(pending.from).add(routeNumber(pending))
  }

  /** An answer of the `StrongNode`. */
  answered(replySlot: number, status: CommitOutcome): void {
    const pending = this.#commands[replySlot]!
    this.#commands[replySlot] = undefined
    this.#freeReplySlots.push(replySlot)
    this.#pendingBytes -= overheadBytes
    if (pending instanceof Command) this.#host.answeredHere(pending, status)
    else this.#answeredPending(pending, status)
  }

  #answeredPending(pending: PendingCommand, status: CommitOutcome): void {
    const { reply, effect } = pending
    this.#pendingBytes -= reply.length
    const isOk = status === 'ok'
    // See `CommandView.isUnfinished`.
    if (isOk && pending.body.length > 0) return void this.#hold(pending)
    if (isOk) effect?.()
    this.#finish(pending, status)
  }

  // Commands that wait for a transaction, for the disk or for their turn

  get holdsAny(): boolean {
    return this.#held.size > 0
  }

  holdsIn(partition: number): boolean {
    return this.#held.size > 0 && this.#held.get(partition)?.isEmpty === false
  }

  get localHeld(): Command[] {
    return [...this.#held.values()].flatMap(({ all }) => all).flatMap(({ command }) => command ?? [])
  }

  /** When `runLoaded` has work. */
  get loadedAtMs(): number | undefined {
    return this.#loading.size > 0 ? this.#loadedAtMs : undefined
  }

  runLoaded(now: Now): void {
    if (this.#loading.size > 0 && now.monotonicMs >= this.#loadedAtMs) {
      this.#loadedAtMs = now.monotonicMs + diskRetryMs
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

  /** Whether an earlier command of its client waits. */
  #isBehindHeldCommand(pending: PendingCommand): boolean {
    if (this.#held.size === 0 || pending.client === 0) return false
    return this.#held.get(pending.partition)?.hasClientOf(pending) === true
  }

  #hold(pending: PendingCommand): void {
    const others = this.#held.get(pending.partition) ?? new HeldCommands()
    // The others may wait for the transaction of such a step.
    const waitsForNoLock = pending.isStep && !pending.lock?.keys.length
    if (
      !pending.hasWaited &&
      !waitsForNoLock &&
      (!others.hasCapacityFor(pending) || this.#heldBytes > pendingBytesMax)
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

  /** `visit` may hold them again. Then later ones of the same client stay without a visit, while they have time. */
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

  /** After a refusal, its node sends nothing for the partition until it has all answers. A lock may last too long for that. */
  #blocksRoute(pending: PendingCommand): boolean {
    const { command, from } = pending
    return command === undefined ? this.#refusedOf(from).has(routeNumber(pending)) : this.#host.isRefused(command)
  }

  /** See `CommandRouter.extend`. */
  extend(partitions: ReadonlySet<number>, ms: number): void {
    for (const partition of partitions)
      for (const pending of this.#held.get(partition)?.all ?? []) {
        pending.deadlineMs += ms
        pending.heldUntilMs += ms
        if (pending.command !== undefined) pending.command.deadlineMs += ms
      }
  }

  /** A transaction may have ended. Those that have waited for it run before later commands. */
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
      else if (this.#blocksRoute(pending)) this.#reject(pending, 'elsewhere')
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
