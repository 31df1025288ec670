import { valueTag } from '@caskade/engine'
import { invariant } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { ByteRange, sliceOf } from '../../wire/byte-range.js'
import { ByteReader } from '../../wire/byte-reader.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import type { CommandView, PartitionStore } from '../journal/command-view.js'
import type { Held } from '../journal/held.js'
import { type CommitOutcome, defaultStrongConfig } from '../journal/strong-deps.js'
import type { StrongNode } from '../journal/strong-node.js'
import {
  type Asker,
  bodyBytes,
  Command,
  type CommandGroup,
  type CommandOutcome,
  type CommandSink,
  type EncodedCommand,
  type HereOutcome,
  type LargeCommand,
  noBytes,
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
  readResponse,
  writeCommand,
} from './command-format.js'
import { commandOfEntry, type DirectPut, directValueBytesMax } from './direct-put.js'
import { type PendingCommandHost, PendingCommands } from './pending-commands.js'
import { ResponseOutbox } from './response-outbox.js'
import { SentCommands } from './sent-commands.js'
import { SharedReads } from './shared-reads.js'
import type { StallWatch } from './stall-watch.js'

/**
 * The queue of this node's unanswered commands for one partition. Each partition has two: one for client commands, and
 * one for the requests (steps) of cross-partition transactions.
 */
class Route {
  readonly partition: number
  readonly isStep: boolean
  /** The leader to which this queue's in-flight commands were sent, which may be this node. */
  leader: MemberNumber = 0
  /** Number of commands from this queue that are in flight. */
  sent = 0
  /** Commands that have not been sent yet, oldest first. */
  waiting: Command[] = []
  /**
   * Whether the leader has rejected a command from this queue. The leader then also rejects all commands sent after
   * that one, and this node resends them in order.
   */
  isRefused = false
  /** Earliest time at which the waiting commands may be sent. */
  retryAtMs = 0
  /** Whether one of the waiting commands may be marked for offloading to a worker thread (`Command.isLarge`). */
  hasLarge = false
  /** Whether this queue is in the router's list of queues with waiting commands. */
  isQueued = false

  constructor(partition: number, isStep: boolean) {
    this.partition = partition
    this.isStep = isStep
  }

  endFlight(): void {
    invariant(this.sent > 0, 'partition %s: a command must be in flight before it ends', this.partition)
    this.sent--
  }

  /** Whether a command sent to `leader` now would overtake no earlier command. */
  isFreeFor(leader: MemberNumber): boolean {
    return this.waiting.length === 0 && (this.sent === 0 || (this.leader === leader && !this.isRefused))
  }
}

/**
 * A client's commands that wait for its earlier command `after` in the same partition, while `after` runs as a
 * transaction or in a worker thread.
 */
interface HeldBackCommands {
  readonly after: Command
  waiting: Command[]
}

/**
 * Delay before resending after a rejection, because a new leader may be about to finish recovery. Also the interval of
 * deadline checks.
 */
const retryMs = 10
const noReply = new ByteRange()
const noCommand: EncodedCommand = { bytes: noBytes, start: 0, end: 0 }
const noAsker: Asker = { answered: () => {} }

const isLong = ({ start, end }: Command) => end - start > forwardedBytesMax
const clientInPartition = ({ client, partition }: Command): string => `${client} ${partition}`

/**
 * Routes this node's commands to the leaders of their partitions, and delivers the responses. It owns the per-partition
 * queues and the table of in-flight commands. Commands for partitions that this node leads run in `PendingCommands`.
 * `StrongPartitions` submits client commands, and `StepSender` submits transaction steps.
 *
 * A partition's commands run in submission order: while some are in flight at one leader, none is sent to its
 * successor. Transaction steps are queued separately, outside this order. A write whose outcome is unknown is never
 * resent (rule 28 of docs/internals/cluster/strong.md). Identical reads may wait in `SharedReads` instead of a queue.
 */
export class CommandRouter implements PendingCommandHost {
  /** The clock readings for the message, command or tick that is being handled. */
  now: Now
  /** See `StrongConfig.waitingBytesMax`. */
  waitingBytesMax: number = defaultStrongConfig.waitingBytesMax
  prefetch: PrefetchCommands | undefined
  runInPlace: RunInPlace | undefined
  stalls: StallWatch | undefined
  /**
   * Starts a command that is offloaded from its leader to a worker thread. The command must be answered in a later
   * event loop turn.
   */
  submitLarge: ((command: LargeCommand) => void) | undefined
  /**
   * Executes this leader's part (a step) of a cross-partition transaction. Must be set before the first step arrives.
   */
  runStep: RunStep | undefined
  readonly sharedReads: SharedReads = new SharedReads((read) => this.#requeue(this.#routeOf(read), read))
  readonly #self: MemberNumber
  /**
   * Offset added to the ids of forwarded commands, so that a response to an earlier process of this node matches no
   * command.
   */
  readonly #firstId: number
  readonly #strong: StrongNode
  readonly #sink: CommandSink
  readonly #responses = new ResponseOutbox()
  readonly #pendingCommands: PendingCommands
  /** The command queues, two per partition, indexed by `routeNumber`. */
  readonly #routes: Route[] = []
  /** The per-partition queues that have unsent commands. */
  readonly #waiting: Route[] = []
  /**
   * Per partition, true if a command could run on this node without overtaking an earlier command. This cached answer
   * is cleared when a command is queued or rejected.
   */
  readonly #canRunLocally: boolean[] = []
  readonly #sent = new SentCommands()
  readonly #forwarded = new ForwardedCommand()
  readonly #response = new CommandResponse()
  #lastId = 0
  /** When deadlines were last checked. */
  #deadlinesCheckedAtMs = Number.NEGATIVE_INFINITY
  /** Reusable `Command` objects. See `Command.isPooled`. */
  readonly #pool: Command[] = []
  /** Commands held back by `holdBack`, keyed by `clientInPartition`. */
  readonly #heldBack = new Map<string, HeldBackCommands>()
  /** The command whose `Asker` callback is currently running. */
  #answering: Command | undefined
  readonly #commands = new Map<MemberNumber, ByteWriter>()
  /** For each leader whose send queue was full, the time of the next attempt to send. */
  readonly #fullUntilMs = new Map<MemberNumber, number>()
  /** Whether commands are waiting only because the message for their leader is full in this event loop turn. */
  #isMessageFull = false
  #leaderOf: (partition: number) => MemberNumber = () => 0
  /** Estimated memory of all unanswered commands. */
  #bytes = 0

  /** `boot` is the node's boot number, which rises with each start. */
  constructor(self: MemberNumber, boot: number, strong: StrongNode, run: RunCommand, now: Now, sink: CommandSink) {
    this.#firstId = boot * 2 ** 32
    this.#self = self
    this.#strong = strong
    this.#pendingCommands = new PendingCommands(strong, run, this.#responses, this)
    this.#sink = sink
    this.now = now
  }

  /** Adopts the leaders of a new topology. `leaderOf` returns a partition's leader, or 0 if there is none. */
  adopt(leaderOf: (partition: number) => MemberNumber): void {
    this.#leaderOf = leaderOf
    // The fast paths of a leader keep the order only with queued commands.
    this.sharedReads.releaseWhere((partition) => leaderOf(partition) === this.#self)
    for (const route of this.#waiting) route.retryAtMs = 0
  }

  get hasPendingResponses(): boolean {
    return this.#pendingCommands.hasPendingResponses
  }

  /** See `StrongPartitions.held`. */
  get held(): Held {
    return {
      commandBytes: this.#bytes,
      queuedCommands: this.#waiting.reduce((sum, { waiting }) => sum + waiting.length, 0),
      commandsInFlight: this.#routes.reduce((sum, { sent }) => sum + sent, 0),
      forwardedCommands: this.#sent.size,
      heldBackClients: this.#heldBack.size,
      unsentResponseBytes: this.#responses.unsentBytes,
      ...this.#pendingCommands.held,
    }
  }

  /** The partitions in which writes from this node are waiting for a leader or a lock. */
  get awaited(): number[] {
    const all = [
      ...this.#sent.all(),
      ...this.#waiting.flatMap(({ waiting }) => waiting),
      ...this.#pendingCommands.localHeld,
    ]
    return all.filter(({ writes }) => writes).map(({ partition }) => partition)
  }

  hasLeader(partition: number): boolean {
    return this.#leaderOf(partition) !== 0
  }

  /**
   * Runs the command at the leader of its partition. It runs immediately if this node is the leader and no earlier
   * command is waiting. Commands for one partition run in submission order.
   */
  submit(command: Command, now: Now): void {
    const { partition, isStep } = command
    this.now = now
    const route = this.#routeAt(partition, isStep)
    this.#admit(command)
    if (this.#heldBack.size > 0 && this.#holdsBack(command)) return
    const isLeader = this.#leaderOf(partition) === this.#self
    if (isLeader && route.isFreeFor(this.#self) && this.#runLocal(route, command)) return
    if (this.#bytes > this.waitingBytesMax) {
      // Over the memory limit, reject the command instead of queueing it. Queued commands stay until their deadline
      // even if their client disconnects, so successive clients could otherwise pile up ever more memory.
      this.#reply(command, 'unavailable')
      return
    }
    if (!isLeader && this.sharedReads.tryJoin(command)) return
    route.waiting.push(command)
    this.#enqueue(route)
  }

  /** Numbers a new command, and counts it until `#reply`. */
  #admit(command: Command, id = ++this.#lastId): void {
    command.id = id
    command.sentAfterId = Number.POSITIVE_INFINITY
    this.#bytes += command.memory
    this.sharedReads.add(command)
  }

  /** Submits a command using a pooled `Command` object. See `StrongPartitions.pass`. */
  submitPooled(
    asker: Asker,
    replySlot: number,
    partition: number,
    encoded: EncodedCommand,
    writes: boolean,
    timeoutMs: number,
    now: Now,
  ): void {
    this.now = now
    this.submit(this.#commandOf(asker, replySlot, partition, encoded, writes, timeoutMs), now)
  }

  #commandOf(
    asker: Asker,
    replySlot: number,
    partition: number,
    encoded: EncodedCommand,
    writes: boolean,
    timeoutMs: number,
  ): Command {
    const command = this.#pool.pop() ?? new Command(noAsker, 0, 0, noBytes, false, Number.POSITIVE_INFINITY)
    command.isPooled = true
    command.isLarge = false
    command.asker = asker
    command.place = replySlot
    command.partition = partition
    command.bytes = encoded.bytes
    command.start = encoded.start
    command.end = encoded.end
    command.writes = writes
    command.deadlineMs = this.now.monotonicMs + timeoutMs
    return command
  }

  #routeAt(partition: number, isStep: boolean): Route {
    const number = 2 * partition + (isStep ? 1 : 0)
    this.#routes[number] ??= new Route(partition, isStep)
    return this.#routes[number]
  }

  #enqueue(route: Route): void {
    if (!route.isQueued) this.#waiting.push(route)
    route.isQueued = true
    this.#setCanRunLocally(route.partition, false)
  }

  /** Whether a local command may run in the partition now without overtaking another command. */
  #isNextInOrder(partition: number): boolean {
    if (this.#canRunLocally[partition] !== true)
      this.#setCanRunLocally(partition, this.#routeAt(partition, false).isFreeFor(this.#self))
    return (
      this.#canRunLocally[partition] === true &&
      !this.#pendingCommands.holdsIn(partition) &&
      !this.#holdsBackIn(partition)
    )
  }

  #setCanRunLocally(partition: number, isFree: boolean): void {
    while (this.#canRunLocally.length < partition) this.#canRunLocally.push(false)
    this.#canRunLocally[partition] = isFree
  }

  /**
   * Returns a store for reading one key immediately, or `undefined` if the command must be submitted. See
   * `StrongPartitions.readNow`.
   */
  readNow(partition: number, source: Uint8Array, start: number, end: number, now: Now): PartitionStore | undefined {
    return this.#isNextInOrder(partition) ? this.#strong.readNow(partition, source, start, end, now) : undefined
  }

  /**
   * Begins a command on the fast path for partitions that this node leads: the caller executes the command directly
   * while parsing it. See `StrongPartitions.beginHere`.
   */
  beginHere(partition: number, now: Now): CommandView | undefined {
    if (this.#leaderOf(partition) !== this.#self || !this.#isNextInOrder(partition)) return undefined
    this.now = now
    return this.#pendingCommands.begin(partition)
  }

  /** Ends a command that was begun with `beginHere`. See `StrongPartitions.endHere`. */
  endHere(asker: Asker, replySlot: number, command: EncodedCommand, writes: boolean, timeoutMs: number): HereOutcome {
    const { view } = this.#strong
    const mustWait = this.#mustWait()
    const { isTooLong } = view
    if (mustWait || isTooLong) {
      this.#strong.abort()
      if (mustWait) return 'submit'
    }
    const run = this.#commandOf(asker, replySlot, view.partition, command, writes, timeoutMs)
    if (isTooLong) {
      this.#admit(run)
      this.#requeue(this.#routeOf(run), run)
      this.#markLarge(run)
      return 'ran'
    }
    run.effect = view.effect
    const refusal = this.#pendingCommands.end(run, 0)
    return refusal ?? this.#awaitCommit(run)
  }

  /** Ends a group that was begun with `beginHere`. See `StrongPartitions.endGroupHere`. */
  endGroupHere(asker: Asker, replySlot: number, group: CommandGroup, timeoutMs: number): HereOutcome {
    const { view } = this.#strong
    if (this.#mustWait() || view.isTooLong) {
      this.#strong.abort()
      return 'submit'
    }
    const run = this.#commandOf(asker, replySlot, view.partition, noCommand, true, timeoutMs)
    run.effect = view.effect
    run.group = group
    const outcome = this.#pendingCommands.end(run, 0) ?? this.#awaitCommit(run)
    // Reserve the ids that keep its commands ahead of later ones, should the group be split.
    this.#lastId += group.count - 1
    return outcome
  }

  /** Writes a put straight into an entry of a partition that this node leads. See `StrongPartitions.putHere`. */
  putHere(
    asker: Asker,
    replySlot: number,
    partition: number,
    put: DirectPut,
    timeoutMs: number,
    now: Now,
  ): HereOutcome {
    const { bytes, keyStart, keyEnd, valueStart, valueEnd, ttlMs } = put
    const { view } = this.#strong
    if (valueEnd - valueStart > directValueBytesMax || view.hasIndexes || view.hasHistory) return 'submit'
    if (this.beginHere(partition, now) === undefined) return 'submit'
    view.putFrom(bytes, keyStart, keyEnd, bytes, valueStart, valueEnd, ttlMs && view.nowMs + ttlMs, valueTag.raw)
    if (this.#mustWait()) {
      this.#strong.abort()
      return 'submit'
    }
    const run = this.#commandOf(asker, replySlot, partition, noCommand, true, timeoutMs)
    const refusal = this.#pendingCommands.end(run, 0)
    if (refusal !== undefined) return refusal
    const { sealed } = view
    run.bytes = sealed.bytes
    run.start = sealed.start
    run.end = sealed.end
    run.encodePut = put.encode
    return this.#awaitCommit(run)
  }

  /** Whether the command that has just run must be discarded, and run again later. */
  #mustWait(): boolean {
    return this.#strong.view.blockedBy !== undefined || this.#strong.isHealing
  }

  /** Counts a command that its caller has executed directly as in flight. */
  #awaitCommit(run: Command): 'ran' {
    this.#admit(run)
    const route = this.#routeAt(run.partition, false)
    route.leader = this.#self
    route.isRefused = false
    route.sent++
    return 'ran'
  }

  /**
   * Finishes a command that its caller has executed directly (`beginHere`). No reply is delivered, because the caller
   * already has it.
   */
  answeredHere(run: Command, status: CommitOutcome): void {
    const { effect, encodePut, group } = run
    run.effect = undefined
    run.encodePut = undefined
    run.group = undefined
    if (status === 'ok') effect?.()
    if (status === 'elsewhere' && encodePut !== undefined)
      this.#replaceBytes(run, commandOfEntry(run.bytes, run.start, run.end, encodePut))
    if (status === 'elsewhere' && group !== undefined) this.#split(run, group.split())
    this.finish(run, status, noReply, 0)
  }

  #replaceBytes(command: Command, bytes: Uint8Array): void {
    this.#bytes -= command.memory
    command.bytes = bytes
    command.start = 0
    command.end = bytes.length
    this.#bytes += command.memory
  }

  /** Makes `run` the first command of its group, and queues the others. */
  #split(run: Command, commands: readonly Uint8Array[]): void {
    this.#replaceBytes(run, commands[0]!)
    for (let i = 1; i < commands.length; i++) {
      const command = new Command(run.asker, run.place + i, run.partition, commands[i]!, true, run.deadlineMs)
      this.#admit(command, run.id + i)
      this.#requeue(this.#routeOf(run), command)
    }
  }

  // Running commands in the partitions that this node leads

  /** Runs one of this node's commands locally. Returns false if the partition cannot run commands now. */
  #runLocal(route: Route, command: Command): boolean {
    const { partition, isStep } = command
    const store = this.#pendingCommands.begin(partition, isStep)
    if (store === undefined) {
      this.#refuse(route)
      return false
    }
    route.leader = this.#self
    route.isRefused = false
    route.sent++
    this.#pendingCommands.runLocal(store, this.#self, command)
    return true
  }

  onCommands(from: MemberNumber, reader: ByteReader, now: Now): void {
    this.now = now
    this.#pendingCommands.onCommands(from, reader)
  }

  /** Handles the commit outcome that `StrongNode` reports for a command that ran here. */
  answered(replySlot: number, status: CommitOutcome): void {
    this.#pendingCommands.answered(replySlot, status)
  }

  // Keeping a client's commands in order when a leader returns one of them unexecuted, to be run as a transaction

  refuseAfter(command: Command): void {
    this.#refuse(this.#routeOf(command))
  }

  isRefused(command: Command): boolean {
    return this.#routeOf(command).isRefused
  }

  /**
   * Holds back the client's later commands for the same partition, until the returned function is called. Their
   * deadlines are then extended by the time that they waited. Call this from `Asker.answered` for a command that the
   * leader has handed back to run as a transaction.
   */
  holdBack(after: Command = this.#answering!): () => void {
    const held: HeldBackCommands = { after, waiting: [] }
    after.isPooled = false
    const sinceMs = this.now.monotonicMs
    if (after.client !== 0) this.#heldBack.set(clientInPartition(after), held)
    return () => {
      this.#heldBack.delete(clientInPartition(after))
      for (const command of held.waiting) {
        command.deadlineMs += this.now.monotonicMs - sinceMs
        this.#requeue(this.#routeOf(command), command)
      }
    }
  }

  /** Queues the command and returns true if `holdBack` applies to its client and partition. */
  #holdsBack(command: Command): boolean {
    const held = this.#heldBack.get(clientInPartition(command))
    if (held === undefined || command.id < held.after.id) return false
    held.waiting.push(command)
    return true
  }

  #holdsBackIn(partition: number): boolean {
    if (this.#heldBack.size === 0) return false
    for (const { after } of this.#heldBack.values()) if (after.partition === partition) return true
    return false
  }

  // Offloading commands that are too large for the leader to a worker thread

  /** Marks a waiting command for offloading to a worker thread, and pauses sending from its partition's queue. */
  #markLarge(command: Command): void {
    const route = this.#routeOf(command)
    command.isLarge = route.hasLarge = true
    // A worker thread may take longer than the deadline of a read that waits for this command's reply.
    this.sharedReads.releaseWhere((partition) => partition === command.partition)
    this.#refuse(route)
  }

  /**
   * Starts the queued commands that are marked to run in a worker thread. Called once no command from this queue is in
   * flight (rule 17 of docs/internals/cluster/transactions.md). A marked command must not overtake an earlier waiting
   * command of the same client. In that case it is unmarked, and is resent to the leader in its normal order.
   */
  #beginLarge(route: Route): void {
    const clients = new Set<number>()
    route.hasLarge = false
    route.waiting = route.waiting.filter((command) => {
      const begins = command.isLarge && !clients.has(command.client) && !this.#heldBack.has(clientInPartition(command))
      if (command.client !== 0) clients.add(command.client)
      command.isLarge = false
      if (begins) this.#runLarge(command)
      return !begins
    })
  }

  #runLarge(command: Command): void {
    const { partition: home, writes } = command
    const release = this.holdBack(command)
    const answered: LargeCommand['answered'] = (outcome, bytes, version) => {
      const reply = new ByteRange()
      reply.set(bytes)
      release()
      this.#reply(command, outcome, reply, version)
    }
    this.submitLarge!({ command: sliceOf(command), home, isSpanning: false, writes, keys: [], answered })
  }

  /**
   * Extends the deadlines of all commands for these partitions by `ms` (rule 16 of
   * docs/internals/cluster/transactions.md).
   */
  extend(partitions: ReadonlySet<number>, ms: number): void {
    this.#pendingCommands.extend(partitions, ms)
    const queued = this.#waiting.flatMap(({ waiting }) => waiting)
    for (const command of [...this.#sent.all(), ...queued, ...this.sharedReads.waiting])
      if (partitions.has(command.partition)) command.deadlineMs += ms
  }

  // Handling responses and disconnections of leaders

  onResponses(from: MemberNumber, reader: ByteReader, now: Now): void {
    this.now = now
    while (reader.remaining > 0) {
      const { id, status, reply, version } = readResponse(reader, this.#response)
      const command = this.#sent.get(id - this.#firstId)
      if (command === undefined || this.#routeOf(command).leader !== from) continue
      this.#sent.delete(command)
      this.finish(command, status, reply, version)
    }
    this.#response.reply.set(noBytes)
  }

  /** Handles the leader's response to a command: answers the client, or requeues the command if it can be retried. */
  finish(command: Command, status: CommandStatus, reply: ByteRange, version: number): void {
    const route = this.#routeOf(command)
    route.endFlight()
    if (status === 'locked') {
      this.#reply(command, 'unavailable')
      return
    }
    if (status !== 'elsewhere' && status !== 'large') {
      this.#reply(command, status, reply, version)
      return
    }
    this.#requeue(route, command)
    if (status === 'large') this.#markLarge(command)
    else this.#refuse(route)
  }

  #routeOf(command: Command): Route {
    return this.#routes[routeNumber(command)]!
  }

  #refuse(route: Route): void {
    route.isRefused = true
    this.#setCanRunLocally(route.partition, false)
    route.retryAtMs = this.now.monotonicMs + retryMs
  }

  #requeue(route: Route, command: Command): void {
    invariant(command.encodePut === undefined, 'a direct put must be encoded before it is sent again')
    const after = route.waiting.findLastIndex(({ id }) => id < command.id)
    route.waiting.splice(after + 1, 0, command)
    this.#enqueue(route)
  }

  #reply(command: Command, outcome: CommandOutcome, reply: ByteRange = noReply, version = 0): void {
    invariant(
      command.memory <= this.#bytes,
      "an answered command's %s bytes must not exceed the %s bytes of all unanswered commands",
      command.memory,
      this.#bytes,
    )
    this.#bytes -= command.memory
    if (command.writes)
      this.stalls?.recordWrite(command.partition, outcome !== 'unavailable' && outcome !== 'uncertain')
    const sharers = this.sharedReads.end(command, outcome === 'ok' ? reply : undefined)
    this.#answering = command
    const { asker, place: replySlot, isPooled } = command
    if (isPooled && outcome === 'ok' && reply !== noReply && asker.answeredIn !== undefined)
      asker.answeredIn(replySlot, reply, version)
    else asker.answered(replySlot, outcome, reply.view(), version)
    this.#answering = undefined
    for (let i = 0; i < sharers.length; i++) this.#reply(sharers[i]!, outcome, reply, version)
    if (!command.isPooled || this.#pool.length >= poolSizeMax) return
    command.asker = noAsker
    command.bytes = noBytes
    this.#pool.push(command)
  }

  /** Removes a command from the in-flight table, so that a late response from the leader is ignored. */
  #removeSent(command: Command): Route {
    const route = this.#routeOf(command)
    this.#sent.delete(command)
    route.endFlight()
    return route
  }

  /**
   * Fails or requeues the commands in flight to a node that has disconnected or seems dead. `mayHaveArrived` is true if
   * those commands may have run, or may still run.
   */
  disconnected(from: MemberNumber, mayHaveArrived: boolean): void {
    this.#responses.forget(from)
    this.#pendingCommands.dropHeld(from)
    // Per partition, the clients that have a write whose outcome is unknown. Such a client's earlier reads must not be
    // retried, because a retried read could see the later write.
    const uncertain: Set<Asker | number>[] = []
    for (const command of this.#sent.all().reverse()) {
      const { partition, writes, asker } = command
      if (this.#routeOf(command).leader !== from) continue
      const route = this.#removeSent(command)
      const client = asker.client || asker
      if (writes && mayHaveArrived) {
        uncertain[partition] ??= new Set()
        uncertain[partition].add(client)
        this.#reply(command, 'uncertain')
      } else if (uncertain[partition]?.has(client)) this.#reply(command, 'unavailable')
      else this.#requeue(route, command)
    }
  }

  // Work done in each event loop turn: timeouts and sending

  /**
   * Expires overdue commands, and sends or runs the waiting ones. Call it after `StrongNode.tick`. The lease for a read
   * that runs here is then checked in the next `StrongNode.tick`, against a time taken after the read.
   */
  tick(now: Now): void {
    this.now = now
    this.#isMessageFull = false
    if (now.monotonicMs - this.#deadlinesCheckedAtMs >= retryMs) {
      this.#deadlinesCheckedAtMs = now.monotonicMs
      this.#expire()
      this.#pendingCommands.runAllHeld()
    }
    this.#pendingCommands.runLoaded(now)
    const routes = this.#waiting
    let kept = 0
    // The list may grow during the loop, because sending can add further queues to it.
    for (let i = 0; i < routes.length; i++) {
      const route = routes[i]!
      if (route.hasLarge && route.sent === 0) this.#beginLarge(route)
      if (this.#heldBack.size > 0) route.waiting = route.waiting.filter((command) => !this.#holdsBack(command))
      if (route.waiting.length > 0 && now.monotonicMs >= route.retryAtMs) this.#send(route)
      route.isQueued = route.waiting.length > 0
      if (route.isQueued) routes[kept++] = route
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
    const count = this.#countFitting(leader, route)
    if (count === 0) return
    route.leader = leader
    route.isRefused = false
    const writer = writerOf(this.#commands, leader)
    const forwarded = this.#forwarded
    forwarded.partition = partition
    forwarded.isStep = isStep
    for (let i = 0; i < count; i++) {
      const command = route.waiting[i]!
      forwarded.id = this.#firstId + command.id
      forwarded.isFirst = isFirst
      forwarded.client = command.client
      forwarded.remainingMs = Math.max(0, Math.floor(command.deadlineMs - this.now.monotonicMs))
      forwarded.bytes = command.bytes
      forwarded.start = command.start
      forwarded.end = command.end
      writeCommand(writer, forwarded)
      command.sentAfterId = Math.min(command.sentAfterId, this.#lastId)
      this.#sent.add(command)
      route.sent++
      isFirst = false
    }
    forwarded.bytes = noBytes
    // Unlike `splice`, `pop` keeps the array's capacity for the next commands.
    if (count < route.waiting.length) route.waiting.splice(0, count)
    else while (route.waiting.length > 0) route.waiting.pop()
  }

  #runWaiting(route: Route): void {
    const { waiting } = route
    // Running a command may put earlier commands, which were waiting for a transaction's lock, back into
    // `route.waiting`. So start with an empty list, and afterwards merge it by id with the commands that have not run.
    route.waiting = []
    let ran = 0
    while (ran < waiting.length && (ran === 0 || !route.isRefused) && this.#runLocal(route, waiting[ran]!)) ran++
    route.waiting = [...route.waiting, ...waiting.slice(ran)].sort((a, b) => a.id - b.id)
  }

  /**
   * Returns how many of the queue's waiting commands fit into the next message to the leader. A command too large for
   * any message is marked for a worker thread, or fails with `too long`.
   */
  #countFitting(leader: MemberNumber, route: Route): number {
    if (this.now.monotonicMs < (this.#fullUntilMs.get(leader) ?? 0)) return 0
    if (route.isStep && route.waiting.some(isLong)) {
      const long = route.waiting.filter(isLong)
      route.waiting = route.waiting.filter((command) => !isLong(command))
      for (const command of long) this.#reply(command, 'too long')
    }
    let bytes = writerOf(this.#commands, leader).length
    let count = 0
    for (; count < route.waiting.length && bytes < bodyBytes && !isLong(route.waiting[count]!); count++)
      bytes += route.waiting[count]!.end - route.waiting[count]!.start
    if (count < route.waiting.length) {
      this.#isMessageFull = true
      if (count === 0 && isLong(route.waiting[0]!)) this.#markLarge(route.waiting[0]!)
    }
    return count
  }

  /**
   * Fails the waiting and forwarded commands whose deadlines have passed. `StrongNode` enforces the deadlines of
   * commands that have run here.
   */
  #expire(): void {
    const isExpired = ({ deadlineMs }: Command) => deadlineMs <= this.now.monotonicMs
    for (const read of this.sharedReads.takeExpired(this.now.monotonicMs)) this.#reply(read, 'unavailable')
    for (const route of [...this.#waiting]) {
      if (!route.waiting.some(isExpired)) continue
      const expired = route.waiting.filter(isExpired)
      route.waiting = route.waiting.filter((command) => !isExpired(command))
      for (const command of expired) this.#reply(command, 'unavailable')
    }
    for (const command of this.#sent.expired(this.now.monotonicMs)) {
      this.#removeSent(command)
      this.#reply(command, command.writes ? 'uncertain' : 'unavailable')
    }
  }

  /** Sends the buffered commands and responses. Call it at the end of each event loop turn. */
  flush(): void {
    for (const [to, writer] of this.#commands) {
      if (writer.length === 0) continue
      const body = writer.buffer.subarray(0, writer.length)
      writer.clear()
      if (!this.#sink.sendCommands(to, body)) this.#onSendFailed(to, body)
    }
    this.#responses.flush(this.#sink)
  }

  /**
   * Requeues the commands of a message that did not fit into the send queue. They are later sent to whichever node
   * leads by then.
   */
  #onSendFailed(leader: MemberNumber, body: Uint8Array): void {
    this.#fullUntilMs.set(leader, this.now.monotonicMs + retryMs)
    const reader = new ByteReader()
    reader.reset(body)
    while (reader.remaining > 0) {
      const command = this.#sent.get(readCommand(reader, new ForwardedCommand()).id - this.#firstId)!
      this.#requeue(this.#removeSent(command), command)
    }
  }

  /** The monotonic time at which `tick` must be called even without any input. */
  get wakeAtMs(): number {
    if (this.#isMessageFull) return 0
    const { loadedAtMs, holdsAny } = this.#pendingCommands
    if (loadedAtMs !== undefined) return loadedAtMs
    return this.#waiting.length > 0 ||
      this.#sent.size > 0 ||
      holdsAny ||
      this.#heldBack.size > 0 ||
      this.#responses.unsentBytes > 0
      ? this.now.monotonicMs + retryMs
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
