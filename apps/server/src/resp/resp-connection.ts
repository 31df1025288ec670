import type { Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { descriptorOf, isTls, type Now, receiveBytes, receiveInto } from '@caskade/cluster/internal'
import { type Command, findCommand, type QueuedCommand, type Reply } from '../redis/command.js'
import { mayLoad } from '../redis/commands/client/dump-commands.js'
import { dispatch, loadAhead } from '../redis/execution/dispatch.js'
import { noReplyCodes, PartitionReplies } from '../redis/execution/partition-replies.js'
import { isGroupable, runGroup } from '../redis/execution/pipeline-group.js'
import { submitCommand } from '../redis/execution/submit-command.js'
import { submitGroup } from '../redis/execution/submit-group.js'
import { submitScriptGroup } from '../redis/execution/submit-script-group.js'
import { needsSubscription, subscribeAhead } from '../redis/execution/tracked-reads.js'
import type { ReplyWriter } from '../redis/reply-writer.js'
import { type ConnectionStats, type RespNode, Session, type SessionLink } from '../redis/sessions/session.js'
import { type LargeInput, largeInputBytes } from '../routing/request/large-inputs.js'
import { Arrivals } from './arrivals.js'
import { CommandBatch } from './command-batch.js'
import { ConnectionOutput, flushBytes } from './connection-output.js'
import { ReceiveBuffer } from './receive-buffer.js'
import { Redirects } from './redirects.js'
import { ReplyMeter } from './reply-meter.js'
import { RespParser } from './resp-parser.js'
import { StringRun } from './string-run.js'

/** Maximum number of commands that one connection runs before it yields to other connections. */
const commandsInARowMax = 1024
/**
 * While a connection cannot run its next command, it buffers up to this many received bytes, and then pauses its
 * socket.
 */
const receivedAheadMax = 64 * 1024
/** Approximate memory limit per connection for the commands in flight to partition leaders, and for their replies. */
const submittedBytesMax = 8 * 1024 * 1024
/** Delay before retrying a command that could not run yet. */
const postponedMs = 5
/** How long the client may keep sending after an oversized argument was rejected, before the socket is destroyed. */
const lingerMs = 10_000
/** All connections read into this buffer. */
const shared = Buffer.allocUnsafeSlow(receiveBytes)
const batch = new CommandBatch()

/** Whether the command waits at the client's own request, as BLPOP does. */
const isLongPoll = ({ blocking, pollsChanges }: Command): boolean => blocking !== undefined || pollsChanges === true

const formatAddress = (host: string | undefined, port: number | undefined) =>
  host?.includes(':') ? `[${host}]:${port}` : `${host}:${port}`

/**
 * One Redis client connection: parses the received bytes, runs the commands and sends the replies. `RespServer` creates
 * one per socket. On a standalone node, commands run one after another; in a cluster, pipelined commands with keys are
 * submitted concurrently.
 *
 * The next command may have to wait: for a long command, for durability, for the store's backpressure, for the client
 * to read its replies, or to yield to other connections. The connection then keeps the rest of the chunk, and reads
 * little or nothing more. None of its other commands runs meanwhile, so replies stay in order.
 */
export class RespConnection implements SessionLink {
  readonly address: string
  readonly localAddress: string
  readonly isTls: boolean
  readonly session: Session
  readonly #node: RespNode
  readonly #socket: Socket
  readonly #out: ReplyWriter
  readonly #output: ConnectionOutput
  readonly #meter: ReplyMeter
  readonly #strings: StringRun
  readonly #parser: RespParser
  readonly #received = new ReceiveBuffer()
  readonly #arrivals = new Arrivals()
  readonly #redirects: Redirects | undefined
  /** The monotonic time at which the connection was opened, or was last seen to be authenticated. */
  #authenticatedAt: number
  #receivedCounted = 0
  /**
   * Size of the longest CASKADE.LOAD argument that exceeded the value size limit, as a restore may. The connection's
   * query buffer limit is raised by this much, so that the command fits.
   */
  #loadedBytes = 0
  #waiting = false
  /** Whether the connection has ended, so that no more commands will run. */
  #ended = false
  isClosing = false
  /** The monotonic time at which the incomplete command began to arrive, or 0 if there is none. */
  #frameSince = 0
  /** Puts the replies from partition leaders back into command order. Used only in a cluster. */
  #replies: PartitionReplies | undefined
  /** Maximum number of commands in flight. It starts small, until the size of their replies is known. */
  #submittedMax = 4
  /** The monotonic time at which the commands in flight were submitted. */
  #submittedAt = 0
  #submittedWrites = 0
  /**
   * Whether to let other connections run before this one continues. Set if more commands are waiting and all earlier
   * ones were answered synchronously, without waiting for the cluster.
   */
  #yields = false
  /**
   * Whether a partition leader has failed to respond to a command. Cleared once all received commands have been
   * answered.
   */
  #hasLeaderTimedOut = false
  /** Whether the latest read filled the buffer, which means that more of a pipeline is probably coming. */
  #wasReadFull = false
  /** Set from the arrival of a large command until it, or its transaction, has been answered. */
  #largeInput: LargeInput | undefined

  constructor(id: number, node: RespNode, socket: Socket, out: ReplyWriter, isClusterClient: boolean) {
    this.#node = node
    this.#socket = socket
    this.#out = out
    this.#authenticatedAt = node.monotonic()
    this.#parser = new RespParser({
      argumentsMax: node.limits.argumentsMax,
      bulkBytesMax: node.valueBytesMax,
      allowsLong: (args, length) => {
        const isAllowed = mayLoad(this.session, args, length)
        if (isAllowed) this.#loadedBytes = Math.max(this.#loadedBytes, length)
        return isAllowed
      },
    })
    this.address = formatAddress(socket.remoteAddress, socket.remotePort)
    this.localAddress = formatAddress(socket.localAddress, socket.localPort)
    this.isTls = isTls(socket)
    this.session = new Session(id, node, this, node.localMember?.isClustered !== true)
    this.#redirects = isClusterClient ? new Redirects(this.session, this.#received) : undefined
    this.session.redirects = this.#redirects
    this.#meter = new ReplyMeter(this.session, this.#received, out)
    this.#strings = new StringRun(this.session, batch, out, this.#meter)
    this.#output = new ConnectionOutput(this.session, socket, out, this.#meter, () => this.#endClientPause())
    receiveInto(socket, shared, (bytes, length) => this.#onBytes(bytes, length))
    // On 'end', the client has stopped sending, but may still read replies, so finish its commands before closing.
    socket.on('end', () => this.shutDown())
    // Ignore errors, because a 'close' event follows.
    socket.on('error', () => {})
    socket.on('close', () => this.#closed())
  }

  stats(): ConnectionStats {
    const { capacity, end } = this.#received
    return {
      descriptor: descriptorOf(this.#socket),
      queryBytes: end + this.#output.backlogBytes,
      queryBytesFree: capacity === 0 ? 0 : capacity - end,
      unsentBytes: this.#output.unsentBytes + (this.session.subscriber?.inboxBytes ?? 0),
      isReading: !this.#waiting,
    }
  }

  kill(): void {
    this.#ended = true
    this.#release()
    this.#socket.destroy()
  }

  bytes(): number {
    this.#output.recountUnsent()
    return (
      this.#output.unsentBytes +
      this.session.pendingBytes +
      (this.#replies?.bytes ?? 0) +
      this.#receivedCounted +
      this.#output.backlogBytes +
      (this.session.transaction?.bytes ?? 0) +
      this.session.watchedBytes +
      (this.session.subscriber?.namesBytes ?? 0) +
      (this.session.subscriber?.inboxBytes ?? 0)
    )
  }

  /** Memory of the replies that wait for earlier ones, or for the rest of their command. */
  get heldBytes(): number {
    return this.#replies?.bytes ?? 0
  }

  sendMessages(): void {
    this.#output.sendMessages()
  }

  afterSent(task: () => void): void {
    this.#output.afterSent(task)
  }

  ranInExec(queued: QueuedCommand, replyStart: number, runMs: number | undefined): void {
    this.#meter.ranInExec(queued, replyStart, runMs)
  }

  /** Closes the connection after running the received commands and sending their replies. */
  shutDown(): void {
    this.isClosing = true
    this.session.waiter?.wake()
    if (!this.#waiting) this.#end()
  }

  /**
   * Closes the connection if it has been unauthenticated, idle, or in the middle of a command for too long. Called once
   * per second.
   */
  sweep(now: number): void {
    const { limits, counters } = this.#node
    this.#meter.shrink()
    if (this.session.authenticated) this.#authenticatedAt = now
    if (this.#waiting || this.#ended) return
    const silence = now - this.session.lastSeenAt
    if (now - this.#authenticatedAt > limits.frameTimeoutMs) {
      counters.idleClosed++
      this.kill()
    } else if (this.#frameSince !== 0) {
      const age = now - this.#frameSince
      const slow = age > limits.frameTimeoutMs && this.#received.end < (age / 1000) * limits.frameBytesPerSecondMin
      if (silence > limits.frameTimeoutMs || slow) {
        counters.unfinishedFramesCut++
        this.kill()
      }
    } else if (
      limits.idleTimeoutMs > 0 &&
      silence > limits.idleTimeoutMs &&
      !this.session.isSubscribed &&
      !this.session.isMonitor
    ) {
      counters.idleClosed++
      this.kill()
    }
  }

  #onBytes(bytes: Buffer, length: number): void {
    const { counters } = this.#node
    counters.reads++
    counters.bytesReceived += length
    if (!this.#ended && this.#output.unread?.tryBuffer(bytes, length) !== true) this.#receive(bytes, length)
  }

  #receive(bytes: Buffer, length: number): void {
    const now = this.#node.monotonic()
    this.#node.lastMonotonicMs = now
    this.session.lastSeenAt = now
    this.#redirects?.recordChunk(length, !this.#waiting && this.#received.end === 0)
    const { localMember } = this.#node
    const arrivedAt = localMember?.isClustered === true ? now - localMember.timeouts.queuedMs(now) : now
    if (this.#waiting && this.#received.end > 0) {
      this.#arrivals.add(length, arrivedAt)
      this.#meter.reads.append(length, now)
    } else {
      this.#arrivals.begin(arrivedAt)
      this.#meter.reads.restart(now)
    }
    this.#received.add(bytes, length, this.#parser)
    if (this.#received.capacity !== 0 && !this.#withinLimits(length)) return
    // A read that fills the buffer means that the socket probably has more bytes ready. Node would read those before
    // serving other connections, unless this connection yields.
    this.#wasReadFull = length >= receiveBytes
    if (!this.#waiting) this.#process(this.#wasReadFull)
    else {
      this.session.onInput?.()
      if (this.#received.end > receivedAheadMax) this.#socket.pause()
    }
    // All connections read into one buffer, so copy this connection's remaining bytes out of it before the next read.
    if (this.#received.end > 0 && this.#received.capacity === 0) this.#compact()
    if (this.#received.end > largeInputBytes || this.#largeInput !== undefined) this.#admitInput()
  }

  /** Makes a large command wait for its turn before more of it is read, or ends the turn of an answered one. */
  #admitInput(): void {
    if (this.#waiting || this.#ended) return
    const { end } = this.#received
    if (end > largeInputBytes) {
      this.#largeInput ??= this.#node.router.largeInputs.begin(() => this.#waiting)
      const { bytes = 0 } = this.session.transaction ?? {}
      const turn = this.#largeInput.admit(bytes + end, bytes + this.#parser.frameBytesKnown, Infinity)
      if (turn !== undefined) this.#wait(turn)
    } else if (this.session.transaction === undefined) this.#endLargeInput()
  }

  #endLargeInput(): void {
    this.#largeInput?.[Symbol.dispose]()
    this.#largeInput = undefined
  }

  /** Returns whether the received bytes are within the memory limits. If they are not, closes the connection. */
  #withinLimits(latest: number): boolean {
    const { limits } = this.#node
    this.#countReceived()
    if (this.#node.clientBytes > limits.clientsBytesMax) this.#node.evict()
    if (this.#ended) return false
    if (this.#received.end - latest <= limits.queryBytesMax + this.#loadedBytes) return true
    this.#out.protocol = this.session.protocol
    this.#endWithProtocolError(
      `Protocol error: a command is larger than ${limits.queryBytesMax} bytes (client-query-buffer-limit)`,
    )
    return false
  }

  /** Replies with a protocol error and closes the connection, because the remaining bytes cannot be parsed. */
  #endWithProtocolError(reason: string): void {
    this.#meter.protocolError()
    this.#out.error(`ERR ${reason}`)
    this.#end()
  }

  #process(moreIsReady: boolean): void {
    const { localMember, lastMonotonicMs } = this.#node
    const { bytes, capacity } = this.#received
    // As after a write stall, the wait does not count towards the deadlines of the commands.
    if (this.#node.largeReplies.areCrowded)
      return void this.#wait(delay(postponedMs).then(() => this.#arrivals.answered(this.#node.monotonic())))
    try {
      if (localMember?.isClustered === true) this.#runOnPartitions(moreIsReady)
      else {
        this.#arrivals.begin(lastMonotonicMs)
        this.#run(moreIsReady)
      }
    } catch (error) {
      // A bug must end only this connection, not the server.
      const stack = Error.isError(error) ? error.stack : String(error)
      this.#node.log('connection-crashed', { client: this.address, stack })
      this.#out.release()
      this.#meter.failUnwritten()
      this.kill()
    }
    this.#meter.copyArguments(bytes)
    if (capacity !== 0) batch.release()
  }

  #run(moreIsReady: boolean): void {
    const { session } = this
    const { bytes, end } = this.#received
    const parser = this.#parser
    const out = this.#out
    out.protocol = session.protocol
    this.#node.now = this.#node.clock()
    let ran = 0
    for (;;) {
      parser.unauthenticated = !session.authenticated
      const parsed = batch.fill(parser, bytes, end)
      batch.prepare(session)
      for (let i = 0; i < batch.count; i++) {
        const grouped = batch.count > 1 ? this.#runTogether(i) : 0
        const pending = grouped > 0 ? undefined : this.#dispatch(i, false)
        if (grouped > 0) i += grouped - 1
        if (pending !== undefined) {
          parser.rewind(batch.ends[i]!)
          this.#waitWithoutPausing(this.#finishAsync(pending))
          return
        }
        if (session.closeAfterReply || this.#ended) {
          this.#end()
          return
        }
        if (session.isPostponed) {
          const { loading } = session
          session.isPostponed = false
          session.loading = undefined
          if (loading !== undefined) for (const args of batch.args.slice(i + 1, batch.count)) loadAhead(session, args)
          parser.rewind(batch.startOf(i))
          this.#wait(
            Promise.resolve(this.#output.emit()).then(async () => void (await (loading ?? delay(postponedMs)))),
          )
          return
        }
        ran += grouped || 1
        if (out.length >= flushBytes) {
          const wait = this.#output.emit()
          if (wait !== undefined) {
            parser.rewind(batch.ends[i]!)
            this.#wait(wait)
          }
          if (wait !== undefined || this.#ended) return
        }
        if (ran >= commandsInARowMax && batch.ends[i]! < end) {
          parser.rewind(batch.ends[i]!)
          this.#wait(this.#output.emit() ?? nextTurn())
          return
        }
      }
      if (parsed === 'more') break
      if (parsed === 'broken') {
        this.#endWithProtocolError(parser.error)
        return
      }
    }
    this.#compact()
    this.#writeInvalidations()
    const wait = this.#output.emit()
    // Keep reading the socket during an fsync or a write stall, so that new commands are timestamped when they arrive
    // rather than after the wait.
    if (wait !== undefined) this.#waitWithoutPausing(wait)
    else if (moreIsReady && ran > 0) this.#wait(nextTurn())
  }

  /**
   * The cluster version of `#run`. Commands with keys are submitted to the leaders of their partitions, and run
   * concurrently. Any other command first waits for their replies.
   */
  #runOnPartitions(moreIsReady: boolean): void {
    const { session } = this
    const { bytes } = this.#received
    const arrivals = this.#arrivals
    const end = this.#received.end - arrivals.laterBytes
    const parser = this.#parser
    const out = this.#out
    const localMember = this.#node.localMember!
    const { now } = localMember
    const waitedMs = Math.floor(this.#node.lastMonotonicMs - arrivals.oldestAtMs)
    const { hasTimedOutAgain } = arrivals
    session.deadline = localMember.timeouts.deadlineAfter({ nowMs: now.monotonicMs, waitedMs, hasTimedOutAgain })
    out.protocol = session.protocol
    this.#node.now = this.#node.clock()
    this.#replies ??= new PartitionReplies(session.id, this.#node, out, this.#onComplete)
    const replies = this.#replies
    replies.heldFrom = out.length
    this.#submittedAt = this.#node.lastMonotonicMs
    this.#submittedWrites = 0
    let ran = 0
    let isStopped = false
    /** What the next command waits for: its subscriptions, or the window of a key move. */
    let awaited: Promise<unknown> | undefined
    const mayHold = localMember.buckets?.held !== undefined && !session.deadline.isOverdue
    while (!isStopped) {
      parser.unauthenticated = !session.authenticated
      let start = parser.frameStart
      const parsed = batch.fill(parser, bytes, end)
      batch.prepare(session, localMember)
      batch.readFeatures(session)
      const isHeld = mayHold && batch.endBeforeHeld(session)
      for (let i = 0; i < batch.count; start = batch.ends[i++]!) {
        if (this.#redirects !== undefined) this.#redirects.commandBytes = batch.ends[i]! - start
        const isFull = replies.count >= this.#submittedMax || replies.bytes > submittedBytesMax || replies.hasBarrier
        const mustSubscribe = session.tracking !== undefined && needsSubscription(session, batch.args[i]!)
        if (session.tracking !== undefined && replies.count === 0) {
          this.#writeInvalidations()
          replies.heldFrom = out.length
          if (mustSubscribe) awaited = subscribeAhead(session, batch, i)
        }
        const maySubmit = !isFull && !mustSubscribe && ran++ < commandsInARowMax
        const grouped = maySubmit ? this.#submitTogether(i, now) : 0
        if (grouped > 0 || (maySubmit && this.#submit(i, now))) {
          // This connection may just have been closed for using too much memory. If so, discard its replies, because
          // all connections share the reply buffer `out`, and the next one would send them.
          if (this.#ended) return void out.clear()
          ran += Math.max(0, grouped - 1)
          i += Math.max(0, grouped - 1)
        } else if (!maySubmit || replies.count > 0) {
          parser.rewind(start)
          isStopped = true
          break
        } else {
          const pending = this.#dispatch(i, true)
          if (pending !== undefined) {
            parser.rewind(batch.ends[i]!)
            this.#waitWithoutPausing(this.#finishAsync(pending))
            return
          }
          if (session.closeAfterReply || this.#ended) {
            this.#end()
            return
          }
          batch.readFeatures(session)
          // Let this reply be sent without waiting for later commands. Only the replies to commands with keys are held
          // back in the reorder buffer.
          replies.heldFrom = out.length
        }
        const wait = out.length >= flushBytes ? this.#holdAndEmit() : undefined
        if (this.#ended) return
        if (wait === undefined) continue
        parser.rewind(batch.ends[i]!)
        if (replies.count === 0) return void this.#wait(wait)
        // Stop without calling `#wait`. The replies to the commands in flight will resume the connection, and `#wait`
        // would resume it a second time.
        isStopped = true
        break
      }
      if (isHeld && !isStopped) {
        parser.rewind(start)
        isStopped = true
        if (replies.count === 0) awaited = localMember.windowEnded(session.deadline)
      }
      if (isStopped || parsed === 'more') break
      if (parsed !== 'broken') continue
      if (replies.count === 0) {
        this.#endWithProtocolError(parser.error)
        return
      }
      parser.rewind(start)
      isStopped = true
    }
    isStopped ||= arrivals.next()
    this.#compact()
    if (replies.count === 0) this.#writeInvalidations()
    const wait = this.#holdAndEmit()
    const hasMore = isStopped || (moreIsReady && ran > 0)
    this.#yields = hasMore && replies.areComplete
    // Wait for the commands in flight. Pausing the socket is unnecessary, because the client usually sends nothing more
    // until it has their replies.
    if (replies.count > 0) this.#waiting = true
    else if (awaited !== undefined) this.#waitWithoutPausing(Promise.all([awaited, wait]))
    else if (wait !== undefined || hasMore) this.#wait(wait ?? nextTurn())
  }

  /*
   * Every command starts in one of the methods below. They report the command to `ReplyMeter`, for the latency and
   * error statistics.
   */

  /** Runs command `index` of the parsed pipeline (`batch`), queues it for a MULTI transaction, or rejects it. */
  #dispatch(index: number, isInCluster: boolean): Promise<Reply> | undefined {
    const { session } = this
    const node = this.#node
    const out = this.#out
    const args = batch.args[index]!
    const named = batch.commands[index]
    const command = named && (findCommand(node, args, named) ?? named)
    // Write pending pub/sub messages first, because the command may end their subscription, or change the RESP version.
    if (session.tracking !== undefined) this.#writeInvalidations()
    else if (session.subscriber !== undefined) out.raw(session.subscriber.take())
    const start = out.length
    const startedMs = node.lastMonotonicMs
    const outcome = dispatch(session, command, args, out, isInCluster)
    if (session.tracking !== undefined && typeof outcome === 'string' && outcome !== 'postponed')
      session.tracking.afterCommand(command)
    const isPlain = outcome === 'ran' && session.replyMode === 'on' && !out.hasErrorAt(start)
    if (isPlain && !node.slowLog.isSlow(node.lastMonotonicMs - startedMs) && this.#meter.tryRepeat(command!))
      return undefined
    return this.#dispatched(index, command, outcome, start, startedMs)
  }

  #dispatched(
    index: number,
    command: Command | undefined,
    outcome: ReturnType<typeof dispatch>,
    start: number,
    startedMs: number,
  ): Promise<Reply> | undefined {
    const { session } = this
    const node = this.#node
    const meter = this.#meter
    const out = this.#out
    if (typeof outcome === 'object') {
      meter.answered()
      meter.add(batch, index, command!, startedMs, node.lastMonotonicMs)
      if (isLongPoll(command!)) meter.markBlocking()
      return outcome
    }
    if (outcome === 'postponed') return void meter.postponed(startedMs)
    if (outcome === 'ran') meter.add(batch, index, command!, startedMs, node.lastMonotonicMs)
    else if (outcome === 'queued') meter.queued()
    else meter.addRejected(batch, index, command)
    meter.checkReply(start, outcome === 'rejected')
    meter.answered()
    if (session.dropsReply() && !(outcome === 'ran' && command!.isSubscriptionCommand === true)) out.length = start
    return undefined
  }

  /** Tries to run the commands from index `first` on together, and returns how many ran. */
  #runTogether(first: number): number {
    const command = batch.commands[first]
    if (command?.joinsRun !== true && !isGroupable(command)) return 0
    batch.readFeatures(this.session)
    return command.joinsRun === true ? this.#strings.run(first) : this.#runGroup(first)
  }

  /** Tries to run the commands from index `first` as a `PipelineGroup`, and returns how many ran. */
  #runGroup(first: number): number {
    const start = this.#out.length
    const startedMs = this.#node.lastMonotonicMs
    const group = runGroup(this.session, batch, first, this.#out)
    if (group === undefined) return 0
    const { count, commands, ends, endMs } = group
    for (let i = 0; i < count; i++) {
      this.#meter.add(batch, first + i, commands[i]!, i === 0 ? startedMs : endMs[i - 1]!, endMs[i]!)
      this.#meter.checkReply(i === 0 ? start : ends[i - 1]!)
    }
    this.#meter.answered()
    return count
  }

  /**
   * In a cluster, tries to send command `index` of the parsed pipeline (`batch`) to its partition, without waiting for
   * the reply. Returns whether it did.
   */
  #submit(index: number, now: Now): boolean {
    const node = this.#node
    const replies = this.#replies!
    const args = batch.args[index]!
    const command = findCommand(node, args, batch.commands[index])
    const slot = replies.nextSlot
    const start = this.#out.length
    const startedMs = node.lastMonotonicMs
    const isSubmitted =
      this.#strings.submitToBucket(index, replies) ||
      submitCommand(this.session, command, args, replies, this.#out, now, batch.features)
    if (!isSubmitted) return false
    this.session.tracking?.afterCommand(command)
    const hasSlot = replies.nextSlot > slot
    this.#meter.add(batch, index, command!, startedMs, node.lastMonotonicMs, hasSlot ? slot : -1)
    if (!hasSlot) this.#meter.checkReply(start)
    if (command!.isWrite) this.#submittedWrites++
    return true
  }

  /** The cluster version of `#runTogether`. */
  #submitTogether(first: number, now: Now): number {
    const command = batch.commands[first]
    const replies = this.#replies!
    if (command === undefined) return 0
    if (command.isWrite) return isGroupable(command) ? this.#submitGroup(first, now) : 0
    if (command.joinsRun !== true) return 0
    // Immediate replies count towards the limit only while they are held behind a command in flight.
    const countMax = replies.count === 0 ? batch.count : this.#submittedMax - replies.count
    return this.#strings.readAtLeader(first, countMax, replies, now)
  }

  /**
   * Tries to submit the adjacent collection commands or scripts from index `first` as one replicated log entry, and
   * returns how many were submitted.
   */
  #submitGroup(first: number, now: Now): number {
    const replies = this.#replies!
    const slot = replies.nextSlot
    const startedMs = this.#node.lastMonotonicMs
    const submit = batch.commands[first]!.script === undefined ? submitGroup : submitScriptGroup
    const group = submit(this.session, batch, first, this.#submittedMax - replies.count, replies, this.#out, now)
    if (group === undefined) return 0
    const { count, commands, endMs, writes } = group
    for (let i = 0; i < count; i++)
      this.#meter.add(batch, first + i, commands[i]!, i === 0 ? startedMs : endMs[i - 1]!, endMs[i]!, slot + i)
    this.#submittedWrites += writes
    return count
  }

  #holdAndEmit(): Promise<void> | undefined {
    if (this.#replies!.count === 0) this.#meter.answered()
    this.#replies!.hold()
    if (this.#ended) this.#out.clear()
    return this.#output.emit()
  }

  readonly #onComplete = (): void => queueMicrotask(() => this.#sendReplies())

  /**
   * Does nothing until all commands in flight to partitions have their replies. Then sends those replies to the client,
   * adjusts the limit on commands in flight (`#submittedMax`), and resumes the connection.
   */
  #sendReplies(): void {
    const replies = this.#replies!
    const out = this.#out
    if (this.#ended || replies.count === 0 || !replies.areComplete) return
    out.protocol = this.session.protocol
    const nowMs = this.#node.monotonic()
    const elapsedMs = this.#recordReplies(replies.hasFailed, nowMs)
    const fitting = Math.max(1, Math.floor((submittedBytesMax * replies.count) / replies.bytes))
    // Raise the limit on commands in flight gradually, because a few short replies say little about the next thousand.
    this.#submittedMax = Math.min(fitting, Math.max(32, 4 * replies.count), commandsInARowMax)
    // Commands that are in flight together wait for each other. Allow only as many as would finish within an eighth of
    // the request timeout at the measured rate, so that they do not time out in a busy cluster.
    const inTime = Math.floor((replies.count * this.#node.localMember!.timeouts.requestTimeoutMs) / 8 / elapsedMs)
    this.#submittedMax = Math.min(this.#submittedMax, Math.max(1, inTime))
    let wait: Promise<void> | undefined
    replies.writeAll(() => {
      if (out.length >= flushBytes) wait = this.#output.emit()
    }, this.#meter)
    this.#meter.answeredAt(nowMs)
    this.#writeInvalidations()
    const pause = this.#submittedWrites > 0 ? this.#node.store.backpressure() : undefined
    wait = this.#output.emit() ?? wait
    if (wait !== undefined) this.#wait(wait)
    // Wait out the store's write stall, and then restart the timeouts of the buffered commands. The stall thus counts
    // towards their latency, but not towards their deadlines.
    else if (pause !== undefined)
      this.#waitWithoutPausing(pause.then(() => this.#arrivals.answered(this.#node.monotonic())))
    else if (this.#yields) this.#wait(nextTurn())
    else this.#resume()
  }

  /**
   * Records the outcome of the commands that were sent to partition leaders. Returns how long their responses took, or
   * 0 if any of the commands got no response.
   */
  #recordReplies(hasFailed: boolean, nowMs: number): number {
    if (hasFailed) {
      this.#recordNoReply()
      return 0
    }
    this.#arrivals.answered(nowMs)
    return nowMs - this.#submittedAt
  }

  /**
   * Records that a command got no response from its leader. The commands pipelined after it then get no fresh timeout,
   * so that they do not each wait for a full one.
   */
  #recordNoReply(): void {
    const { localMember, monotonic } = this.#node
    const arrivals = this.#arrivals
    arrivals.hasFailed = true
    this.#hasLeaderTimedOut = true
    // After a second timeout (`hasTimedOutAgain`), commands are rejected immediately, so skip `failedUnread` below. It
    // makes newly read commands inherit the expired deadline. If every rejection renewed that, a busy client would
    // never be served again.
    if (localMember === undefined || arrivals.hasTimedOutAgain) return
    const nowMs = monotonic()
    const overdueSinceMs = Math.max(this.#submittedAt, arrivals.oldestAtMs + localMember.timeouts.requestTimeoutMs)
    arrivals.hasTimedOutAgain = nowMs - overdueSinceMs > localMember.timeouts.timeoutMsMin / 2
    if (this.#socket.isPaused()) arrivals.failedUnread(nowMs)
  }

  /** Sends the earlier replies, then awaits the long-running command and sends its reply. */
  async #finishAsync(pending: Promise<Reply>): Promise<void> {
    const earlier = this.#output.emit()
    // Avoid an unhandled rejection if `earlier` fails before it is awaited.
    earlier?.catch(() => {})
    const reply = await pending
    await earlier
    if (this.#ended) return
    this.#out.protocol = this.session.protocol
    this.#node.lastMonotonicMs = this.#node.monotonic()
    this.session.tracking?.flush()
    if (this.session.subscriber !== undefined) this.#out.raw(this.session.subscriber.take())
    const { errors, length: start } = this.#out
    reply(this.#out)
    this.#meter.checkReply(start)
    this.#meter.answeredAt(this.#node.lastMonotonicMs)
    if (this.session.dropsReply()) this.#out.length = start
    this.#recordReplies(
      this.#out.errors > errors && noReplyCodes.includes(this.#out.errorCode),
      this.#node.lastMonotonicMs,
    )
    const command = this.session.lastCommand!
    if (isLongPoll(command) || command.name.startsWith('wait')) this.#endClientPause()
    this.session.tracking?.afterCommand(command)
    this.#writeInvalidations()
    await this.#output.emit()
  }

  /** Appends a tracking client's invalidations to its replies. Call it only if no command awaits its reply. */
  #writeInvalidations(): void {
    const { tracking, subscriber } = this.session
    if (tracking === undefined) return
    tracking.answered()
    this.#out.raw(subscriber!.take())
  }

  /**
   * Treats the buffered commands as if they had just arrived. Call after a wait that the client requested, such as
   * BLPOP or WAIT, so that the wait counts towards neither their deadlines nor their latency.
   */
  #endClientPause(): void {
    const nowMs = this.#node.monotonic()
    this.#arrivals.begin(nowMs)
    this.#meter.reads.restart(nowMs)
  }

  #wait(until: Promise<void>): void {
    this.#socket.pause()
    this.#waitWithoutPausing(until)
  }

  /**
   * Suspends commands until `until` resolves. The socket keeps reading, to record when further commands arrive and to
   * detect a disconnect.
   */
  #waitWithoutPausing(until: Promise<unknown>): void {
    this.#waiting = true
    until.then(
      () => this.#resume(),
      (error: unknown) => {
        // Close the connection without replying. The client's writes may or may not be durable, so neither a success
        // nor an error reply would be correct.
        const reason = Error.isError(error) ? error.message : String(error)
        this.#node.log('writes-not-synced', { client: this.address, reason })
        this.#meter.failUnwritten()
        this.kill()
      },
    )
  }

  #resume(): void {
    this.#waiting = false
    if (this.#ended) return
    if (this.session.closeAfterReply) {
      this.#end()
      return
    }
    if (this.#received.end <= receivedAheadMax && !this.isClosing) this.#resumeSocket()
    if (this.#received.end > 0) {
      this.#node.lastMonotonicMs = this.#node.monotonic()
      this.#process(false)
    }
    if (this.#largeInput !== undefined) this.#admitInput()
    if (this.#waiting || this.#ended) return
    const buffered = this.#output.unread?.next()
    if (buffered !== undefined) {
      this.#receive(buffered, buffered.length)
      if (!this.#waiting && !this.#ended) this.#wait(nextTurn())
    } else if (this.isClosing || (this.#hasLeaderTimedOut && this.#shouldDisconnect())) this.#end()
    else this.#resumeSocket()
  }

  /**
   * Whether to close the connection because this node is cut off from the majority. Sentinel clients look for a new
   * master only after a disconnect, so the node disconnects once all received commands are answered. Redis Cluster
   * clients and the Caskade client stay connected, because they choose a node for each command.
   */
  #shouldDisconnect(): boolean {
    const { isClusterClient, lastCommand, transaction } = this.session
    if (this.#received.end > 0 || this.#wasReadFull || transaction !== undefined) return false
    this.#hasLeaderTimedOut = false
    return !isClusterClient && lastCommand?.group !== 'caskade' && this.#node.localMember?.isInMinority === true
  }

  #resumeSocket(): void {
    if (!this.#socket.isPaused() || this.#output.backlogBytes > 0) return
    // The time for which the socket was paused does not count as client inactivity.
    this.session.lastSeenAt = this.#node.monotonic()
    this.#socket.resume()
  }

  #compact(): void {
    const { bytes, end, capacity } = this.#received
    // Compacting the receive buffer overwrites the parsed commands, so first copy those that the slow log may need.
    if (capacity !== 0 && this.#parser.frameStart < end) this.#meter.copyArguments(bytes)
    const moved = this.#received.compact(this.#parser)
    if (this.#received.end === 0) this.#frameSince = 0
    else if (moved || this.#frameSince === 0) this.#frameSince = this.#node.lastMonotonicMs
    if (this.#received.capacity !== this.#receivedCounted) this.#countReceived()
  }

  #countReceived(): void {
    this.#node.clientBytes += this.#received.capacity - this.#receivedCounted
    this.#receivedCounted = this.#received.capacity
  }

  #dropReceived(): void {
    this.#received.drop()
    this.#countReceived()
  }

  /** Sends the remaining replies and closes. */
  #end(): void {
    if (this.#ended) {
      this.#out.clear()
      return
    }
    const wait = this.#output.emit()
    const close = () => {
      this.#ended = true
      this.#output.end()
      this.#dropReceived()
      if (this.#socket.destroyed) return
      this.#socket.setTimeout(this.#node.limits.slowReaderMs)
      if (this.#parser.isTooLong) this.#linger()
      else this.#socket.destroySoon()
    }
    if (wait === undefined) {
      close()
      return
    }
    this.session.closeAfterReply = true
    this.#dropReceived()
    this.#wait(wait)
  }

  /**
   * Half-closes the socket, and discards input for up to `lingerMs`. A blocking client reads the error only after
   * sending its entire value, and would get a TCP reset if the socket were closed.
   */
  #linger(): void {
    const socket = this.#socket
    const timer = setTimeout(() => socket.destroy(), lingerMs).unref()
    socket.once('close', () => clearTimeout(timer))
    socket.end()
    socket.resume()
  }

  #release(): void {
    const { session } = this
    session.closed = true
    session.waiter?.wake()
    this.#output.release()
    this.#replies?.close()
    this.#endLargeInput()
    this.#node.clientBytes -= session.pendingBytes
    session.pendingBytes = 0
    this.#dropReceived()
    session.endTransaction()
    session.endTracking()
    session.subscriber?.clear()
  }

  #closed(): void {
    this.#ended = true
    this.#release()
    this.#node.sessions.delete(this.session.id)
    this.#node.largeReplies.forget(this.session.id)
    this.#meter.closed()
  }
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve)
  })
}
