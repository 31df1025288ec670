import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { storeErrorCode } from '../../store/store-error.js'
import type { ByteReader } from '../../wire/byte-reader.js'
import { type CommandView, diskLock } from '../journal/command-view.js'
import type { OpenRecord } from '../journal/locks.js'
import type { StrongNode } from '../journal/strong-node.js'
import type { StrongAnswer } from '../journal/strong-parts.js'
import type { AnswerOutbox } from './answer-outbox.js'
import {
  type Command,
  nothing,
  overheadBytes,
  type PrefetchCommands,
  RanHere,
  type RunCommand,
  routeNumber,
} from './command.js'
import { type CommandStatus, type PassedCommand, passedBytesMax, readCommand } from './command-format.js'
import { runStep } from './transaction-steps.js'

/** A command for a partition that this node leads. */
interface Guest {
  readonly from: MemberNumber
  readonly id: number
  readonly partition: number
  readonly isStep: boolean
  readonly client: number
  readonly deadlineMs: number
  /** If it is one of this node. */
  readonly command: Command | undefined
  /** Until it has run for the last time. */
  bytes: Uint8Array
  /** Since then. It must wait until the entry is committed. */
  reply: Uint8Array
  effect: (() => void) | undefined
  /** The lock that it has met last. */
  lock: OpenRecord | undefined
  /** So long it waits for locks: half of the time, so that its client hears before the deadline that nothing has happened. */
  readonly heldUntilMs: number
}

/** What the commands that run here need of their router. */
export interface GuestHost {
  readonly now: Now
  readonly prefetch: PrefetchCommands | undefined
  readonly unlockBytes: number | undefined
  /** These three are for commands of this node. */
  finish(command: Command, status: CommandStatus, reply: Uint8Array, version: number): void
  answeredHere(run: RanHere, status: StrongAnswer): void
  refuseAfter(command: Command): void
}

/** A command that waits for the disk is tried again after so long. */
const diskRetryMs = 1
/**
 * A leader refuses commands of others while replies of so many bytes wait for entries to be committed. Commands that wait for
 * transactions may take as much.
 */
const guestBytesMax = 64 << 20
/** So many commands wait for the transactions of a partition. Others are refused: they would have to wait for too long. */
const heldMax = 1000
/** So many commands of a message are prefetched together. */
const prefetchedMax = 32

/**
 * Runs the commands of all nodes in the partitions that this node leads, and keeps their replies until the entries are
 * committed. A command that meets a lock waits here, and only later ones of its client wait for it.
 */
export class Guests {
  readonly #strong: StrongNode
  readonly #run: RunCommand
  readonly #answers: AnswerOutbox
  readonly #host: GuestHost
  /** Commands that have run here: their places are the ids under which `StrongNode` answers them. */
  readonly #guests: (Guest | RanHere | undefined)[] = []
  readonly #freePlaces: number[] = []
  /** By node: the routes for which one of its commands was refused here. Later ones must not overtake it. */
  readonly #refused = new Map<MemberNumber, Set<number>>()
  #guestBytes = 0
  /** By partition: commands that wait for transactions, oldest first. */
  readonly #held = new Map<number, Guest[]>()
  #heldBytes = 0
  /** Partitions in which some of them wait for the disk, and when they are tried again. */
  readonly #loading = new Set<number>()
  #loadedAtMs = 0

  constructor(strong: StrongNode, run: RunCommand, answers: AnswerOutbox, host: GuestHost) {
    this.#strong = strong
    this.#run = run
    this.#answers = answers
    this.#host = host
  }

  /** Commands have run here, and have no answer yet. */
  get owesAnswers(): boolean {
    return this.#guestBytes > 0
  }

  /** `store`: from `begin`. */
  runOwn(store: CommandView, self: MemberNumber, command: Command): void {
    this.#runHere(store, this.#guestOf(self, command, command.deadlineMs, command.bytes, command))
    if (command.isStep) this.#runHeld(command.partition)
  }

  onCommands(from: MemberNumber, reader: ByteReader): void {
    const refused = this.#refusedOf(from)
    const commands: PassedCommand[] = []
    while (reader.remaining > 0) {
      commands.push(readCommand(reader))
      if (commands.length < prefetchedMax && reader.remaining > 0) continue
      this.#host.prefetch?.(commands)
      for (const passed of commands) this.#runGuest(from, passed, refused)
      while (commands.length > 0) commands.pop()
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

  #runGuest(from: MemberNumber, passed: PassedCommand, refused: Set<number>): void {
    const { partition, isStep, isFirst, command, remainingMs } = passed
    const route = routeNumber(passed)
    if (isFirst && refused.size > 0) refused.delete(route)
    const guest = this.#guestOf(from, passed, this.#host.now.monotonicMs + remainingMs, command)
    const store = refused.has(route) ? undefined : this.begin(partition, isStep)
    if (store === undefined) {
      this.#tell(guest, 'elsewhere')
      return
    }
    this.#runHere(store, guest, true)
    // The message is only valid now.
    if (guest.bytes.length > 0) guest.bytes = Uint8Array.prototype.slice.call(guest.bytes)
    if (isStep) this.#runHeld(partition)
  }

  #guestOf(
    from: MemberNumber,
    { id, partition, isStep, client }: Command | PassedCommand,
    deadlineMs: number,
    bytes: Uint8Array,
    command?: Command,
  ): Guest {
    const heldUntilMs = (this.#host.now.monotonicMs + deadlineMs) / 2
    const lock = undefined
    const effect = undefined
    return {
      from,
      id,
      partition,
      isStep,
      client,
      deadlineMs,
      heldUntilMs,
      command,
      bytes,
      reply: nothing,
      effect,
      lock,
    }
  }

  /**
   * `undefined`: the command cannot run here now. Those that wait for transactions must go to the leader again, too: a refused
   * unlock is only sent again when they have been answered, and they may wait for it.
   */
  begin(partition: number, isStep = false): CommandView | undefined {
    // Without a majority, a step would have no outcome, and what it has locked would stay locked.
    const lacksMajority = isStep && !this.#strong.holds(partition)
    const isFull = this.#guestBytes + this.#answers.unsentBytes > guestBytesMax
    const store = isFull || lacksMajority ? undefined : this.#strong.begin(partition, this.#host.now)
    if (store === undefined && this.#held.size > 0)
      for (const guest of this.#takeHeld(partition)) this.#tell(guest, 'elsewhere')
    return store
  }

  /** `hasJustArrived`: the command is from another node, and the clock was read after its message had arrived. */
  #runHere(store: CommandView, guest: Guest, hasJustArrived = false): void {
    const { partition, isStep } = guest
    if (this.#mustFollow(guest)) {
      this.#hold(guest)
      return
    }
    const reply = this.#replyTo(store, guest)
    if (reply === undefined || this.#strong.isHealing) {
      this.#strong.abort()
      this.#tell(guest, this.#strong.isHealing ? 'elsewhere' : 'refused')
      return
    }
    guest.lock = store.blocked
    if (guest.lock !== undefined) {
      this.#strong.abort()
      this.#hold(guest)
      return
    }
    if (store.isHandedBack) this.#refuseLater(guest)
    const hasLongReply = guest.command === undefined && reply.length > passedBytesMax
    // An entry with longer writes would fit into no message to the other owners. Steps look at that themselves.
    if (hasLongReply || (!isStep && store.isTooLong)) {
      this.#strong.abort()
      this.#tell(guest, 'too long')
      return
    }
    if (!store.isUnfinished) guest.bytes = nothing
    if (hasJustArrived && !isStep && store.effect === undefined && this.#strong.endNow()) {
      const version = this.#strong.appliedTime(partition)
      this.#answers.add(guest.from, { id: guest.id, partition, status: 'ok', version, reply })
      return
    }
    guest.reply = reply
    guest.effect = store.effect
    if (!this.end(guest, reply.length)) this.#tell(guest, 'refused')
  }

  /** `undefined`: the store could not be read. */
  #replyTo(store: CommandView, { isStep, bytes, partition }: Guest): Uint8Array | undefined {
    try {
      return isStep
        ? runStep(store, bytes, partition, this.#run, this.#host.unlockBytes)
        : this.#run(store, bytes, partition)
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
      return undefined
    }
  }

  /** `bytes`: of its reply, if that is kept here. False: the disk is full, and the command has written nothing. */
  end(guest: Guest | RanHere, bytes: number): boolean {
    const place = this.#freePlaces.pop() ?? this.#guests.length
    try {
      this.#strong.end(place, guest.deadlineMs)
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
      this.#freePlaces.push(place)
      return false
    }
    this.#guestBytes += overheadBytes + bytes
    this.#guests[place] = guest
    return true
  }

  /** The command has not run. */
  #tell(guest: Guest, status: 'elsewhere' | 'locked' | 'refused' | 'too long'): void {
    const { from, id, partition, command } = guest
    if (command !== undefined) this.#host.finish(command, status, nothing, 0)
    else {
      if (status === 'elsewhere') this.#refusedOf(from).add(routeNumber(guest))
      this.#answers.add(from, { id, partition, status, version: 0, reply: nothing })
    }
  }

  /** Its node sends the later commands of the route again when it has all answers. */
  #refuseLater(guest: Guest): void {
    if (guest.command !== undefined) this.#host.refuseAfter(guest.command)
    else this.#refusedOf(guest.from).add(routeNumber(guest))
  }

  /** An answer of the `StrongNode`. */
  answered(place: number, status: StrongAnswer): void {
    const guest = this.#guests[place]!
    this.#guests[place] = undefined
    this.#freePlaces.push(place)
    this.#guestBytes -= overheadBytes
    if (guest instanceof RanHere) this.#host.answeredHere(guest, status)
    else this.#answeredGuest(guest, status)
  }

  #answeredGuest(guest: Guest, status: StrongAnswer): void {
    const { from, id, partition, reply, command, effect } = guest
    this.#guestBytes -= reply.length
    const isOk = status === 'ok'
    // See `CommandView.isUnfinished`.
    if (isOk && guest.bytes.length > 0) return void this.#hold(guest)
    if (isOk) effect?.()
    // What the command has read or written has been applied.
    const version = isOk ? this.#strong.appliedTime(partition) : 0
    if (command !== undefined) this.#host.finish(command, status, isOk ? reply : nothing, version)
    else this.#answers.add(from, { id, partition, status, version, reply: isOk ? reply : nothing })
  }

  // Commands that wait for a transaction or for the disk

  get holdsAny(): boolean {
    return this.#held.size > 0
  }

  holdsIn(partition: number): boolean {
    return this.#held.size > 0 && this.#held.has(partition)
  }

  get ownHeld(): Command[] {
    return [...this.#held.values()].flat().flatMap(({ command }) => command ?? [])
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
      for (const guest of this.#takeHeld(partition)) if (guest.from !== from) this.#hold(guest)
  }

  /** Whether an earlier command of its client waits. */
  #mustFollow({ from, client, partition }: Guest): boolean {
    if (this.#held.size === 0 || client === 0) return false
    return this.#held.get(partition)?.some((held) => held.from === from && held.client === client) === true
  }

  #hold(guest: Guest): void {
    const others = this.#held.get(guest.partition) ?? []
    if (others.length === heldMax || this.#heldBytes > guestBytesMax) {
      this.#tell(guest, 'locked')
      return
    }
    others.push(guest)
    if (guest.lock === diskLock) this.#loading.add(guest.partition)
    this.#held.set(guest.partition, others)
    this.#heldBytes += guest.bytes.length
  }

  #takeHeld(partition: number): readonly Guest[] {
    const guests = this.#held.get(partition) ?? []
    this.#held.delete(partition)
    for (const { bytes } of guests) this.#heldBytes -= bytes.length
    return guests
  }

  /** A transaction may have ended. Those that have waited for it run before later commands. */
  #runHeld(partition: number): void {
    let store: CommandView | undefined
    const handedBack: Guest[] = []
    for (const guest of this.#takeHeld(partition)) {
      store ??= this.begin(partition)
      if (store === undefined || handedBack.some(({ from, client }) => from === guest.from && client === guest.client))
        this.#tell(guest, 'elsewhere')
      else if (guest.heldUntilMs <= this.#host.now.monotonicMs) this.#tell(guest, 'locked')
      else if (guest.lock !== undefined && store.isOpen(guest.lock)) this.#hold(guest)
      else {
        this.#runHere(store, guest)
        if (store.isHandedBack && store.blocked === undefined) handedBack.push(guest)
        store = undefined
      }
    }
  }
}
