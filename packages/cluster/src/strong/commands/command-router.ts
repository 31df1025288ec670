import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { storeErrorCode } from '../../store/store-error.js'
import { ByteReader } from '../../wire/byte-reader.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { type CommandView, diskLock, type PartitionStore } from '../journal/command-view.js'
import type { OpenRecord } from '../journal/locks.js'
import type { StrongNode } from '../journal/strong-node.js'
import type { StrongAnswer } from '../journal/strong-parts.js'
import {
  type CommandAnswer,
  type CommandStatus,
  type PassedCommand,
  passedBytesMax,
  readAnswer,
  readCommand,
  writeAnswer,
  writeCommand,
} from './command-format.js'
import type { StallWatch } from './stall-watch.js'
import { runStep } from './transaction-steps.js'

/** Runs a command at its leader, in one go. It must not throw after it has written something. */
export type RunCommand = (store: PartitionStore, command: Uint8Array, partition: number) => Uint8Array

/** These commands of another node will run next. It has no effect but on speed. */
export type PrefetchCommands = (commands: readonly Pick<PassedCommand, 'command' | 'isStep'>[]) => void

/**
 * - `ok`: `reply` is the answer of the leader.
 * - `unavailable`: the command has not run, because the partition had no leader until the deadline, or there was no room
 *   for it, here or at the leader, or because a transaction has locked a key for too long.
 * - `uncertain`: it may have run, or may still run.
 * - `too long`: it has no effect, because it would write more than 12 MiB. Or another node leads, and the command or its reply
 *   has more than 12 MiB. Or a transaction reads so much in another partition.
 * - `refused`: it has written nothing, because the disk of the leader is full.
 */
export type CommandOutcome = 'ok' | 'unavailable' | 'uncertain' | 'too long' | 'refused'

/**
 * Of a command that has run where it was parsed.
 * - `ran`: the asker is answered as after `submit`, in a later turn. An empty reply then means that the one of this run holds.
 * - `submit`: the run has had no effect, and the command must be submitted.
 * - The others are as above. The asker gets no answer.
 */
export type HereOutcome = 'ran' | 'submit' | 'too long' | 'refused'

/** Gets the answers to commands. */
export interface Asker {
  /**
   * Commands of the same client for one partition run in the order in which they are submitted. Absent or 0: if one of them
   * waits for a transaction, later ones may overtake it.
   */
  readonly client?: number
  /**
   * Called once for each command, perhaps before `submit` returns. It must not submit commands. `place`: as given to
   * `submit`. `version`: see `StrongPartitions.readHere`.
   */
  answered(place: number, outcome: CommandOutcome, reply: Uint8Array, version: number): void
}

export interface CommandSink {
  /**
   * Commands for the other node, or answers to its commands. The bytes are valid until it returns. False: there is no room
   * now, and nothing was sent.
   */
  sendCommands(to: MemberNumber, body: Uint8Array): boolean
  sendAnswers(to: MemberNumber, body: Uint8Array): boolean
}

/** A command of a client of this node. */
export class Command {
  /** The router numbers them: later commands have higher ones. */
  id = 0
  readonly asker: Asker
  readonly place: number
  readonly partition: number
  readonly bytes: Uint8Array
  /** If its outcome is unknown, it must not run again. */
  readonly writes: boolean
  deadlineMs: number
  /** It is a step of a transaction. It does not wait for other commands, which may wait for the end of the transaction. */
  readonly isStep: boolean

  constructor(
    asker: Asker,
    place: number,
    partition: number,
    bytes: Uint8Array,
    writes: boolean,
    deadlineMs: number,
    isStep = false,
  ) {
    this.asker = asker
    this.place = place
    this.partition = partition
    this.bytes = bytes
    this.writes = writes
    this.deadlineMs = deadlineMs
    this.isStep = isStep
  }

  get client(): number {
    return this.asker.client ?? 0
  }

  /** The memory that it takes, about. */
  get memory(): number {
    return overheadBytes + this.bytes.length
  }
}

/** An encoded command, in memory that does not change. */
export interface EncodedCommand {
  readonly bytes: Uint8Array
  readonly start: number
  readonly end: number
}

/** A command that has run where it was parsed. Its asker has kept the reply. It becomes a `Command` if it must run again. */
class RanHere implements EncodedCommand {
  id = 0
  asker!: Asker
  place = 0
  partition = 0
  bytes: Uint8Array = nothing
  start = 0
  end = 0
  writes = false
  deadlineMs = Number.POSITIVE_INFINITY
  effect: (() => void) | undefined
}

/** The commands of a partition that have no answer yet, or its steps of transactions. */
class Route {
  readonly partition: number
  readonly isStep: boolean
  /** Where those are that were sent, or run. */
  leader: MemberNumber = 0
  sent = 0
  /** Not sent yet, oldest first. */
  waiting: Command[] = []
  /** The leader has refused one, and refuses all that were sent after it. They are sent again in order. */
  isRefused = false
  /** Not before this time. */
  retryAtMs = 0
  /** It is among those with commands that wait. */
  isListed = false

  constructor(partition: number, isStep: boolean) {
    this.partition = partition
    this.isStep = isStep
  }

  /** Whether a command that goes to this leader now overtakes no earlier one. */
  isFreeFor(leader: MemberNumber): boolean {
    return this.waiting.length === 0 && (this.sent === 0 || (this.leader === leader && !this.isRefused))
  }
}

const routeNumber = ({ partition, isStep }: { readonly partition: number; readonly isStep: boolean }) =>
  2 * partition + Number(isStep)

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

/** The commands of a client that wait for an earlier one of their partition, which runs as a transaction. */
interface HeldBack {
  readonly after: Command
  waiting: Command[]
}

const nothing = new Uint8Array()
/** After a refusal the next attempt waits so long: a new leader may be about to take office. */
const retryMs = 10
/** A command that waits for the disk is tried again after so long. */
const diskRetryMs = 1
/**
 * A leader refuses commands of others while replies of so many bytes wait for entries to be committed. Commands that wait for
 * transactions may take as much.
 */
const guestBytesMax = 64 << 20
/** So many commands wait for the transactions of a partition. Others are refused: they would have to wait for too long. */
const heldMax = 1000
/** Commands that would have to wait are refused while those without an answer take so much memory. */
export const waitingBytesMax = 512 << 20
/** A message has about so many bytes. More commands wait for the next turn. */
const bodyBytes = 1 << 20
/** Memory that a command or a waiting reply takes besides its bytes, about. */
const overheadBytes = 200
const spareRunsMax = 4096
/** The partitions of the next commands of a message. */
const prefetched = new Int32Array(32)

const isLong = ({ bytes }: Command) => bytes.length > passedBytesMax

/**
 * Brings commands to the leaders of their partitions, and the answers back. Commands for one partition run in the order of
 * their ids: while some are at one leader, no others go to its successor. Steps of transactions are not in this order. A
 * command that meets a lock waits at the leader, and only later ones of its client wait for it.
 */
export class CommandRouter {
  prefetch: PrefetchCommands | undefined
  stalls: StallWatch | undefined
  /** See `runStep`. */
  unlockBytes: number | undefined
  readonly #self: MemberNumber
  /** Added to the ids of commands on their way, so that nobody answers a command of an earlier process. */
  readonly #firstId: number
  readonly #strong: StrongNode
  readonly #run: RunCommand
  readonly #sink: CommandSink
  /** By `routeNumber`. */
  readonly #routes: Route[] = []
  /** Those with commands that wait. */
  readonly #waiting: Route[] = []
  /** Commands at other leaders, by id. */
  readonly #sent = new Map<number, Command>()
  #lastId = 0
  /** When the deadlines were looked at last. */
  #expiredAtMs = Number.NEGATIVE_INFINITY
  /** Commands that have run here: their places are the ids under which `StrongNode` answers them. */
  readonly #guests: (Guest | RanHere | undefined)[] = []
  /** Each write would make one. */
  readonly #spareRuns: RanHere[] = []
  readonly #freePlaces: number[] = []
  /** By node: the routes for which one of its commands was refused here. Later ones must not overtake it. */
  readonly #refused = new Map<MemberNumber, Set<number>>()
  #guestBytes = 0
  /** By partition: commands that wait for transactions, oldest first. */
  readonly #held = new Map<number, Guest[]>()
  #heldBytes = 0
  /** By client. */
  readonly #heldBack = new Map<number, HeldBack>()
  /** Whose asker is being answered. */
  #answering: Command | undefined
  /** Partitions in which some of them wait for the disk, and when they are tried again. */
  readonly #loading = new Set<number>()
  #loadedAtMs = 0
  readonly #commands = new Map<MemberNumber, ByteWriter>()
  /** When the leader may have room again. */
  readonly #fullUntilMs = new Map<MemberNumber, number>()
  /** Several messages, if they are long or had to wait. */
  readonly #answers = new Map<MemberNumber, ByteWriter[]>()
  /** Empty ones for the next answers: new memory costs more than a short message. */
  readonly #spareBodies: ByteWriter[] = []
  #unsentBytes = 0
  /** Commands wait only because the message of this turn is full. */
  #hasMore = false
  #leaderOf: (partition: number) => MemberNumber = () => 0
  #now: Now
  /** Memory of commands without an answer, about. */
  #bytes = 0

  /** `boot`: higher at each start of the node. */
  constructor(self: MemberNumber, boot: number, strong: StrongNode, run: RunCommand, now: Now, sink: CommandSink) {
    this.#firstId = boot * 2 ** 32
    this.#self = self
    this.#strong = strong
    this.#run = run
    this.#sink = sink
    this.#now = now
  }

  /** `leaderOf` tells what a newer topology says. 0: nobody leads. */
  adopt(leaderOf: (partition: number) => MemberNumber): void {
    this.#leaderOf = leaderOf
    for (const route of this.#waiting) route.retryAtMs = 0
  }

  /** Commands have run here, and have no answer yet. */
  get owesAnswers(): boolean {
    return this.#guestBytes > 0
  }

  /** The partitions of this node's writes that wait for a leader or a lock. */
  get awaited(): number[] {
    const held = [...this.#held.values()].flat().flatMap(({ command }) => command ?? [])
    const all = [...this.#sent.values(), ...this.#waiting.flatMap(({ waiting }) => waiting), ...held]
    return all.filter(({ writes }) => writes).map(({ partition }) => partition)
  }

  hasLeader(partition: number): boolean {
    return this.#leaderOf(partition) !== 0
  }

  /**
   * Runs the command at the leader of its partition: at once if that is this node, and no earlier command waits. Commands of
   * one partition run in the order in which they are submitted.
   */
  submit(command: Command, now: Now): void {
    const { partition, isStep } = command
    this.#now = now
    const route = this.#routeAt(partition, isStep)
    command.id = ++this.#lastId
    this.#bytes += command.memory
    if (this.#heldBack.size > 0 && this.#holdsBack(command)) return
    if (route.isFreeFor(this.#self) && this.#leaderOf(partition) === this.#self && this.#runOwn(route, command)) return
    if (this.#bytes > waitingBytesMax) {
      // Its client may be gone long before the deadline, and the next one may send as much.
      this.#reply(command, 'unavailable')
      return
    }
    route.waiting.push(command)
    this.#list(route)
  }

  #routeAt(partition: number, isStep: boolean): Route {
    const number = 2 * partition + Number(isStep)
    this.#routes[number] ??= new Route(partition, isStep)
    return this.#routes[number]
  }

  #list(route: Route): void {
    if (!route.isListed) this.#waiting.push(route)
    route.isListed = true
  }

  /** Whether a command of this node may run here now, and overtakes no other one. */
  #isNext(partition: number): boolean {
    return this.#routeAt(partition, false).isFreeFor(this.#self) && !(this.#held.size > 0 && this.#held.has(partition))
  }

  /** See `StrongPartitions.readNow`. */
  readNow(partition: number, source: Uint8Array, start: number, end: number, now: Now): PartitionStore | undefined {
    return this.#isNext(partition) ? this.#strong.readNow(partition, source, start, end, now) : undefined
  }

  /** See `StrongPartitions.beginHere`. */
  beginHere(partition: number, now: Now): CommandView | undefined {
    if (this.#leaderOf(partition) !== this.#self || !this.#isNext(partition)) return undefined
    this.#now = now
    return this.#begin(partition)
  }

  /** See `StrongPartitions.endHere`. */
  endHere(asker: Asker, place: number, command: EncodedCommand, writes: boolean, timeoutMs: number): HereOutcome {
    const { view, isHealing } = this.#strong
    const mustWait = view.blocked !== undefined || isHealing
    if (mustWait || view.isTooLong) {
      this.#strong.abort()
      return mustWait ? 'submit' : 'too long'
    }
    const run = this.#spareRuns.pop() ?? new RanHere()
    run.id = ++this.#lastId
    run.asker = asker
    run.place = place
    run.partition = view.partition
    run.bytes = command.bytes
    run.start = command.start
    run.end = command.end
    run.writes = writes
    run.deadlineMs = this.#now.monotonicMs + timeoutMs
    run.effect = view.effect
    if (!this.#end(run, 0)) return 'refused'
    this.#bytes += run.end - run.start
    const route = this.#routeAt(run.partition, false)
    route.leader = this.#self
    route.isRefused = false
    route.sent++
    return 'ran'
  }

  #answeredHere(run: RanHere, status: StrongAnswer): void {
    const { id, asker, place, partition, bytes, start, end, effect } = run
    this.#guestBytes -= overheadBytes
    this.#bytes -= end - start
    if (status === 'elsewhere') {
      const command = new Command(asker, place, partition, bytes.subarray(start, end), run.writes, run.deadlineMs)
      command.id = id
      this.#bytes += command.memory
      this.#finish(command, status, nothing, 0)
      return
    }
    this.#routeAt(partition, false).sent--
    if (run.writes) this.stalls?.noteWrite(partition, status === 'ok')
    run.bytes = nothing
    run.effect = undefined
    if (this.#spareRuns.length < spareRunsMax) this.#spareRuns.push(run)
    if (status === 'ok') effect?.()
    asker.answered(place, status, nothing, 0)
  }

  // Commands that run here

  /** Runs a command of this node. False: this is not possible now. */
  #runOwn(route: Route, command: Command): boolean {
    const { partition, isStep, bytes } = command
    const store = this.#begin(partition, isStep)
    if (store === undefined) {
      this.#refuse(route)
      return false
    }
    route.leader = this.#self
    route.isRefused = false
    route.sent++
    this.#runHere(store, this.#guestOf(this.#self, command, command.deadlineMs, bytes, command))
    if (isStep) this.#runHeld(partition)
    return true
  }

  #guestOf(
    from: MemberNumber,
    { id, partition, isStep, client }: Command | PassedCommand,
    deadlineMs: number,
    bytes: Uint8Array,
    command?: Command,
  ): Guest {
    const heldUntilMs = (this.#now.monotonicMs + deadlineMs) / 2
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
      this.#answer(guest.from, { id: guest.id, partition, status: 'ok', version, reply })
      return
    }
    guest.reply = reply
    guest.effect = store.effect
    if (!this.#end(guest, reply.length)) this.#tell(guest, 'refused')
  }

  /** `undefined`: the store could not be read. */
  #replyTo(store: CommandView, { isStep, bytes, partition }: Guest): Uint8Array | undefined {
    try {
      return isStep ? runStep(store, bytes, partition, this.#run, this.unlockBytes) : this.#run(store, bytes, partition)
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
      return undefined
    }
  }

  /** The command has not run. */
  #tell(guest: Guest, status: 'elsewhere' | 'locked' | 'refused' | 'too long'): void {
    const { from, id, partition, command } = guest
    if (command !== undefined) this.#finish(command, status, nothing, 0)
    else {
      if (status === 'elsewhere') this.#refusedOf(from).add(routeNumber(guest))
      this.#answer(from, { id, partition, status, version: 0, reply: nothing })
    }
  }

  // Commands that are handed back

  /** Its node sends the later commands of the route again when it has all answers. */
  #refuseLater(guest: Guest): void {
    if (guest.command !== undefined) this.#refuse(this.#routeOf(guest.command))
    else this.#refusedOf(guest.from).add(routeNumber(guest))
  }

  /**
   * Call it in `Asker.answered` for a command that was handed back. The later commands of its client for its partition wait until
   * the result is called, and then get that time back. A client has one such command at a time.
   */
  holdBack(): () => void {
    const after = this.#answering!
    const held: HeldBack = { after, waiting: [] }
    const sinceMs = this.#now.monotonicMs
    this.#heldBack.set(after.client, held)
    return () => {
      this.#heldBack.delete(after.client)
      for (const command of held.waiting) {
        command.deadlineMs += this.#now.monotonicMs - sinceMs
        this.#waitAgain(this.#routeOf(command), command)
      }
    }
  }

  /** Keeps the command if it must wait so. */
  #holdsBack(command: Command): boolean {
    const held = this.#heldBack.get(command.client)
    if (held === undefined || held.after.partition !== command.partition || command.id < held.after.id) return false
    held.waiting.push(command)
    return true
  }

  // Commands that wait for a transaction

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
      store ??= this.#begin(partition)
      if (store === undefined || handedBack.some(({ from, client }) => from === guest.from && client === guest.client))
        this.#tell(guest, 'elsewhere')
      else if (guest.heldUntilMs <= this.#now.monotonicMs) this.#tell(guest, 'locked')
      else if (guest.lock !== undefined && store.isOpen(guest.lock)) this.#hold(guest)
      else {
        this.#runHere(store, guest)
        if (store.isHandedBack && store.blocked === undefined) handedBack.push(guest)
        store = undefined
      }
    }
  }

  /**
   * `undefined`: the command cannot run here now. Those that wait for transactions must go to the leader again, too: a refused
   * unlock is only sent again when they have been answered, and they may wait for it.
   */
  #begin(partition: number, isStep = false): CommandView | undefined {
    // Without a majority, a step would have no outcome, and what it has locked would stay locked.
    const lacksMajority = isStep && !this.#strong.holds(partition)
    const isFull = this.#guestBytes + this.#unsentBytes > guestBytesMax
    const store = isFull || lacksMajority ? undefined : this.#strong.begin(partition, this.#now)
    if (store === undefined && this.#held.size > 0)
      for (const guest of this.#takeHeld(partition)) this.#tell(guest, 'elsewhere')
    return store
  }

  /** `bytes`: of its reply, if that is kept here. False: the disk is full, and the command has written nothing. */
  #end(guest: Guest | RanHere, bytes: number): boolean {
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

  onCommands(from: MemberNumber, reader: ByteReader, now: Now): void {
    this.#now = now
    const refused = this.#refusedOf(from)
    const commands: PassedCommand[] = []
    while (reader.remaining > 0) {
      commands.push(readCommand(reader))
      if (commands.length < prefetched.length && reader.remaining > 0) continue
      for (let i = 0; i < commands.length; i++) prefetched[i] = commands[i]!.partition
      this.#strong.prefetch(prefetched, commands.length)
      this.prefetch?.(commands)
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
    const guest = this.#guestOf(from, passed, this.#now.monotonicMs + remainingMs, command)
    const store = refused.has(route) ? undefined : this.#begin(partition, isStep)
    if (store === undefined) {
      this.#tell(guest, 'elsewhere')
      return
    }
    this.#runHere(store, guest, true)
    // The message is only valid now.
    if (guest.bytes.length > 0) guest.bytes = Uint8Array.prototype.slice.call(guest.bytes)
    if (isStep) this.#runHeld(partition)
  }

  /** An answer of the `StrongNode`. */
  answered(place: number, status: StrongAnswer): void {
    const guest = this.#guests[place]!
    this.#guests[place] = undefined
    this.#freePlaces.push(place)
    if (guest instanceof RanHere) this.#answeredHere(guest, status)
    else this.#answeredGuest(guest, status)
  }

  #answeredGuest(guest: Guest, status: StrongAnswer): void {
    const { from, id, partition, reply, command, effect } = guest
    this.#guestBytes -= overheadBytes + reply.length
    const isOk = status === 'ok'
    // See `CommandView.isUnfinished`.
    if (isOk && guest.bytes.length > 0) return void this.#hold(guest)
    if (isOk) effect?.()
    // What the command has read or written has been applied.
    const version = isOk ? this.#strong.appliedTime(partition) : 0
    if (command !== undefined) this.#finish(command, status, isOk ? reply : nothing, version)
    else this.#answer(from, { id, partition, status, version, reply: isOk ? reply : nothing })
  }

  #answer(to: MemberNumber, answer: CommandAnswer): void {
    let bodies = this.#answers.get(to)
    if (bodies === undefined) {
      bodies = []
      this.#answers.set(to, bodies)
    }
    let body = bodies.at(-1)
    if (body === undefined || body.length + answer.reply.length > bodyBytes) {
      body = this.#spareBodies.pop() ?? new ByteWriter()
      bodies.push(body)
    }
    const { length } = body
    writeAnswer(body, answer)
    this.#unsentBytes += body.length - length
  }

  // Answers

  onAnswers(from: MemberNumber, reader: ByteReader, now: Now): void {
    this.#now = now
    while (reader.remaining > 0) {
      const { id, status, reply, version } = readAnswer(reader)
      const command = this.#sent.get(id - this.#firstId)
      if (command === undefined || this.#routeOf(command).leader !== from) continue
      this.#sent.delete(command.id)
      this.#finish(command, status, reply, version)
    }
  }

  /** The leader has answered. */
  #finish(command: Command, status: CommandStatus, reply: Uint8Array, version: number): void {
    const route = this.#routeOf(command)
    route.sent--
    if (status === 'locked') {
      this.#reply(command, 'unavailable')
      return
    }
    if (status !== 'elsewhere') {
      this.#reply(command, status, reply, version)
      return
    }
    this.#waitAgain(route, command)
    this.#refuse(route)
  }

  #routeOf(command: Command): Route {
    return this.#routes[routeNumber(command)]!
  }

  #refuse(route: Route): void {
    route.isRefused = true
    route.retryAtMs = this.#now.monotonicMs + retryMs
  }

  #waitAgain(route: Route, command: Command): void {
    const after = route.waiting.findLastIndex(({ id }) => id < command.id)
    route.waiting.splice(after + 1, 0, command)
    this.#list(route)
  }

  #reply(command: Command, outcome: CommandOutcome, reply: Uint8Array = nothing, version = 0): void {
    this.#bytes -= command.memory
    if (command.writes) this.stalls?.noteWrite(command.partition, outcome !== 'unavailable' && outcome !== 'uncertain')
    this.#answering = command
    command.asker.answered(command.place, outcome, reply, version)
    this.#answering = undefined
  }

  /** Nobody waits any more for what the leader answers. */
  #takeBack(command: Command): Route {
    const route = this.#routeOf(command)
    this.#sent.delete(command.id)
    route.sent--
    return route
  }

  /** The connection to the node has ended, or it seems dead. `hasLeft`: what it was sent may have run, or may still run. */
  disconnected(from: MemberNumber, hasLeft: boolean): void {
    this.#answers.delete(from)
    for (const partition of [...this.#held.keys()])
      for (const guest of this.#takeHeld(partition)) if (guest.from !== from) this.#hold(guest)
    // By partition: whose writes may have run. Reads from before them would come too late.
    const uncertain: Set<Asker | number>[] = []
    for (const command of [...this.#sent.values()].reverse()) {
      const { partition, writes, asker } = command
      if (this.#routeOf(command).leader !== from) continue
      const route = this.#takeBack(command)
      const client = asker.client || asker
      if (writes && hasLeft) {
        uncertain[partition] ??= new Set()
        uncertain[partition].add(client)
        this.#reply(command, 'uncertain')
      } else if (uncertain[partition]?.has(client)) this.#reply(command, 'unavailable')
      else this.#waitAgain(route, command)
    }
  }

  // Turns

  /**
   * Call it after the `tick` of the `StrongNode`: sends waiting commands, or runs them. Reads that run now must be answered
   * by a later clock.
   */
  tick(now: Now): void {
    this.#now = now
    this.#hasMore = false
    if (now.monotonicMs - this.#expiredAtMs >= retryMs) {
      this.#expiredAtMs = now.monotonicMs
      this.#expire()
      for (const partition of [...this.#held.keys()]) this.#runHeld(partition)
    }
    if (this.#loading.size > 0 && now.monotonicMs >= this.#loadedAtMs) {
      this.#loadedAtMs = now.monotonicMs + diskRetryMs
      const partitions = [...this.#loading]
      this.#loading.clear()
      for (const partition of partitions) this.#runHeld(partition)
    }
    const routes = this.#waiting
    let kept = 0
    // Sending may add routes.
    for (let i = 0; i < routes.length; i++) {
      const route = routes[i]!
      if (this.#heldBack.size > 0) route.waiting = route.waiting.filter((command) => !this.#holdsBack(command))
      if (route.waiting.length > 0 && now.monotonicMs >= route.retryAtMs) this.#send(route)
      route.isListed = route.waiting.length > 0
      if (route.isListed) routes[kept++] = route
    }
    while (routes.length > kept) routes.pop()
  }

  #send(route: Route): void {
    const { partition, isStep } = route
    const leader = this.#leaderOf(partition)
    let isFirst = route.sent === 0
    if (leader === 0 || (!isFirst && (route.isRefused || route.leader !== leader))) return
    if (leader === this.#self) {
      this.#runWaiting(route)
      return
    }
    const count = this.#fitting(leader, route)
    if (count === 0) return
    route.leader = leader
    route.isRefused = false
    const writer = writerOf(this.#commands, leader)
    for (let i = 0; i < count; i++) {
      const command = route.waiting[i]!
      const { bytes, client, deadlineMs } = command
      const remainingMs = Math.max(0, Math.floor(deadlineMs - this.#now.monotonicMs))
      const id = this.#firstId + command.id
      const passed = { id, partition, isStep, isFirst, client, remainingMs, command: bytes }
      writeCommand(writer, passed)
      this.#sent.set(command.id, command)
      route.sent++
      isFirst = false
    }
    // Unlike `splice`, `pop` keeps the memory for the next commands.
    if (count < route.waiting.length) route.waiting.splice(0, count)
    else while (route.waiting.length > 0) route.waiting.pop()
  }

  #runWaiting(route: Route): void {
    const { waiting } = route
    // Earlier ones that have waited for a transaction may come back.
    route.waiting = []
    let ran = 0
    while (ran < waiting.length && (ran === 0 || !route.isRefused) && this.#runOwn(route, waiting[ran]!)) ran++
    route.waiting = [...route.waiting, ...waiting.slice(ran)].sort((a, b) => a.id - b.id)
  }

  /** How many of the waiting commands fit into the message of this turn. Those that fit into none end here. */
  #fitting(leader: MemberNumber, route: Route): number {
    if (this.#now.monotonicMs < (this.#fullUntilMs.get(leader) ?? 0)) return 0
    if (route.waiting.some(isLong)) {
      const long = route.waiting.filter(isLong)
      route.waiting = route.waiting.filter((command) => !isLong(command))
      for (const command of long) this.#reply(command, 'too long')
    }
    let bytes = writerOf(this.#commands, leader).length
    let count = 0
    while (count < route.waiting.length && bytes < bodyBytes) bytes += route.waiting[count++]!.bytes.length
    this.#hasMore ||= count < route.waiting.length
    return count
  }

  /** `StrongNode` answers the commands that run here in time. */
  #expire(): void {
    const isLate = ({ deadlineMs }: Command) => deadlineMs <= this.#now.monotonicMs
    for (const route of [...this.#waiting, ...this.#heldBack.values()]) {
      if (!route.waiting.some(isLate)) continue
      const late = route.waiting.filter(isLate)
      route.waiting = route.waiting.filter((command) => !isLate(command))
      for (const command of late) this.#reply(command, 'unavailable')
    }
    for (const command of this.#sent.values()) {
      if (!isLate(command)) continue
      this.#takeBack(command)
      this.#reply(command, command.writes ? 'uncertain' : 'unavailable')
    }
  }

  /** Call it at the end of a turn: sends commands and answers. */
  flush(): void {
    for (const [to, writer] of this.#commands) {
      if (writer.length === 0) continue
      const body = writer.copy()
      writer.clear()
      if (!this.#sink.sendCommands(to, body)) this.#noRoom(to, body)
    }
    this.#unsentBytes = 0
    for (const [to, bodies] of this.#answers) {
      const unsent = bodies.filter((body) => !this.#sink.sendAnswers(to, body.buffer.subarray(0, body.length)))
      for (const { length } of unsent) this.#unsentBytes += length
      if (unsent.length > 0) this.#answers.set(to, unsent)
      else {
        this.#answers.delete(to)
        bodies[0]!.clear()
        this.#spareBodies.push(bodies[0]!)
      }
    }
  }

  /** There was no room for these commands. They wait, and go to whoever leads then. */
  #noRoom(leader: MemberNumber, body: Uint8Array): void {
    this.#fullUntilMs.set(leader, this.#now.monotonicMs + retryMs)
    const reader = new ByteReader()
    reader.reset(body)
    while (reader.remaining > 0) {
      const command = this.#sent.get(readCommand(reader).id - this.#firstId)!
      this.#waitAgain(this.#takeBack(command), command)
    }
  }

  /** The monotonic time at which `tick` must be called even without any input. */
  get wakeAtMs(): number {
    if (this.#hasMore) return 0
    if (this.#loading.size > 0) return this.#loadedAtMs
    return this.#waiting.length > 0 ||
      this.#sent.size > 0 ||
      this.#held.size + this.#heldBack.size > 0 ||
      this.#unsentBytes > 0
      ? this.#now.monotonicMs + retryMs
      : Number.POSITIVE_INFINITY
  }
}

function writerOf(writers: Map<MemberNumber, ByteWriter>, to: MemberNumber): ByteWriter {
  let writer = writers.get(to)
  if (writer === undefined) {
    writer = new ByteWriter()
    writers.set(to, writer)
  }
  return writer
}
