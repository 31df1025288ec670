import { ByteWriter } from '@caskade/cluster'
import { keyName } from '../keyspace/keys.js'
import type { Command, QueuedCommand } from '../redis/command.js'
import type { ReplyWriter } from '../redis/reply-writer.js'
import type { RespNode, Session } from '../redis/sessions/session.js'
import { latencyKindOf } from '../redis/statistics/reply-statistics.js'
import { type SlowEntry, shownArguments } from '../redis/statistics/slow-log.js'
import { kind } from '../routing/operation-kinds.js'
import type { CommandBatch } from './command-batch.js'
import { ReadTimes } from './read-times.js'
import type { ReceiveBuffer } from './receive-buffer.js'
import { RespParser } from './resp-parser.js'

/*
 * Each command with an unsent reply is one row in a `Float64Array`, because an object per command would cause cache
 * misses. The constants below are the column offsets.
 */
/** Column for the command's `number`. */
const numberAt = 0
/** Column for the time at which the command was read from the socket. */
const arrivedAt = 1
/**
 * Column for the command's start time. NaN if the command was rejected or blocks at the client's request, so that the
 * slow log ignores its waiting time.
 */
const startedAt = 2
/** Column for the command's slot in `PartitionReplies`, or -1. */
const slotAt = 3
/** Column for the command's offset in the receive buffer, and later in `#copy`. */
const positionAt = 4
/** Column for the number of consecutive reads with the same command name that share the row: see `tryRepeat`. */
const repeatCountAt = 5
const rowLength = 6
const noRows = new Float64Array()

/**
 * If the commands that await replies are longer than this on average, the slow log's copy keeps only their shortened
 * arguments.
 */
const averageBytesMax = 4096
/**
 * If the commands that await replies are longer than this in total, the slow log's copy keeps only their shortened
 * arguments.
 */
const copyBytesMax = 256 << 10

/**
 * Records each command of a connection exactly once, wherever it executes: its error, its slow log entry and its
 * latency. `RespConnection` and `ConnectionOutput` report each stage.
 *
 * A command is *added* when it has run or been submitted, *answered* when its reply exists, *written* when the reply
 * may leave (after an fsync, if required), and *sent* when the reply is passed to the socket. Latency runs from arrival
 * until the reply is sent. The slow log omits the time before the command starts, so that a slow command is not crowded
 * out by the commands queued behind it.
 */
export class ReplyMeter {
  readonly reads = new ReadTimes()
  readonly #session: Session
  readonly #node: RespNode
  readonly #received: ReceiveBuffer
  readonly #out: ReplyWriter
  #rows = noRows
  /**
   * Number of rows, which track the commands with unsent replies. The first `#answered` rows have their reply, and the
   * first `#written` rows may send it.
   */
  #count = 0
  #answered = 0
  #written = 0
  /** Number of leading rows whose commands have been copied out of the receive buffer for the slow log. */
  #copied = 0
  /** A copy of the waiting commands' received bytes, for the slow log. */
  #copy: ByteWriter | undefined
  /** The shortened arguments, for the slow log, of each tracked command that was not copied in full to `#copy`. */
  readonly #shortened: (string[] | undefined)[] = []
  /**
   * The slow log entry of each tracked command, if any. If the command waits again later, the entry's duration is
   * increased.
   */
  readonly #logged: (SlowEntry | undefined)[] = []
  /**
   * Number of commands without a reply that `failedAt` has already searched, so that its next search resumes after
   * them.
   */
  #searched = 0
  /**
   * The `number` of the latest tracked command, if `tryRepeat` may count further calls in the same row. Otherwise -1.
   */
  #repeatable = -1
  /** End offset of the last tracked command in the receive buffer, or 0 if no tracked command refers to that buffer. */
  #end = 0
  /** Time at which the next command first tried to run, if it was postponed. */
  #postponedMs: number | undefined
  /** Errors inside the reply of the running EXEC. They are counted unless the EXEC is rolled back. */
  #execErrors: [command: number, code: string][] | undefined

  constructor(session: Session, received: ReceiveBuffer, out: ReplyWriter) {
    this.#session = session
    this.#node = session.node
    this.#received = received
    this.#out = out
  }

  /**
   * Starts tracking command `index` of the pipelined batch, which has used the event loop from `startedMs` to
   * `endedMs`.
   */
  add(batch: CommandBatch, index: number, command: Command, startedMs: number, endedMs: number, slot = -1): void {
    const postponedMs = this.#postponedMs
    const beganMs = postponedMs ?? startedMs
    this.#append(batch, index, command.number, beganMs, slot)
    if (command.isPlainRead && this.reads.isOneRead) this.#repeatable = command.number
    if (this.#node.slowLog.isSlow(endedMs - beganMs) && isLogged(command, postponedMs !== undefined))
      this.#logged[this.#count - 1] = this.#log(
        command,
        shownArguments(command, batch.args[index]!),
        0,
        endedMs - beganMs,
      )
  }

  /**
   * Fast path for a command that was neither slow nor an error. If the previous command was a read with the same name,
   * counts this one together with it and returns true.
   */
  tryRepeat({ number }: Command): boolean {
    if (number !== this.#repeatable) return false
    this.#rows[rowLength * (this.#count - 1) + repeatCountAt]!++
    this.#node.counters.commands++
    return true
  }

  /**
   * Counts a command that MULTI has queued. Its latency is recorded with the EXEC, because the quick `QUEUED` reply
   * would hide slow transactions.
   */
  queued(): void {
    this.#node.counters.commands++
  }

  addRejected(batch: CommandBatch, index: number, command: Command | undefined): void {
    this.#append(batch, index, command?.number ?? this.#node.replyStatistics.unknown, Number.NaN, -1)
  }

  #append(batch: CommandBatch, index: number, number: number, startedMs: number, slot: number): void {
    const at = rowLength * this.#count++
    if (at === this.#rows.length) this.#grow()
    const rows = this.#rows
    this.#end = batch.ends[index]!
    this.#postponedMs = undefined
    this.#repeatable = -1
    rows[at + numberAt] = number
    rows[at + arrivedAt] = this.reads.arrivalMs(this.#received.end - this.#end)
    rows[at + startedAt] = startedMs
    rows[at + slotAt] = slot
    rows[at + repeatCountAt] = 1
    rows[at + positionAt] = batch.startOf(index)
    this.#node.counters.commands++
  }

  #grow(): void {
    const larger = new Float64Array(Math.max(rowLength, 4 * this.#rows.length))
    larger.set(this.#rows)
    this.#rows = larger
  }

  /** Frees the memory left over from a long pipeline. Call periodically. */
  shrink(): void {
    if (this.#count > 0) return
    if (this.#rows.length > 16 * rowLength) this.#rows = noRows
    this.#copy?.clear(averageBytesMax)
  }

  #numberOf(row: number): number {
    return this.#rows[rowLength * row + numberAt]!
  }

  /** Records that the next command was postponed, so that its duration counts from when it first tried to run. */
  postponed(startedMs: number): void {
    this.#postponedMs ??= startedMs
    this.#repeatable = -1
    this.#execErrors = undefined
  }

  /** Marks the last command as blocking at the client's request, so that the slow log ignores its wait. */
  markBlocking(): void {
    this.#rows[rowLength * (this.#count - 1) + startedAt] = Number.NaN
  }

  /** Records the slow log entry and the error of a command inside an EXEC: see `SessionLink.ranInExec`. */
  ranInExec({ command, args }: QueuedCommand, replyStart: number, runMs: number | undefined): void {
    if (runMs !== undefined && this.#node.slowLog.isSlow(runMs) && isLogged(command, false))
      this.#log(command, shownArguments(command, args), 0, runMs)
    if (!this.#out.hasErrorAt(replyStart)) return
    this.#execErrors ??= []
    this.#execErrors.push([command.number, errorCodeAt(this.#out.bytes, replyStart)])
  }

  /** Counts any errors in the last command's reply, which begins at offset `start` in `out`. */
  checkReply(start: number, isRejected = false): void {
    if (this.#out.hasErrorAt(start) || this.#execErrors !== undefined) this.#countErrorsIn(start, isRejected)
  }

  #countErrorsIn(start: number, isRejected: boolean): void {
    const out = this.#out
    if (out.hasErrorAt(start))
      this.#countError(this.#numberOf(this.#count - 1), errorCodeAt(out.bytes, start), isRejected)
    else for (const [number, code] of this.#execErrors!) this.#countError(number, code, false)
    this.#execErrors = undefined
  }

  /**
   * Counts the error reply of the command in `slot` of the connection's reorder buffer. Called by
   * `PartitionReplies.writeAll`.
   */
  failedAt(slot: number, bytes: Uint8Array, start: number): void {
    let row = this.#answered + this.#searched
    while (row < this.#count && this.#rows[rowLength * row + slotAt] !== slot) row++
    if (row < this.#count) this.#countError(this.#numberOf(row), errorCodeAt(bytes, start), false)
    this.#searched = row - this.#answered
  }

  /** Counts a command that was malformed or too long. */
  protocolError(): void {
    this.#node.counters.protocolErrors++
    this.#countError(this.#node.replyStatistics.unknown, 'ERR', true)
  }

  /**
   * Counts all commands with unwritten replies as `UNCERTAIN`. Call when the node closes the connection instead of
   * replying, for example after a failed fsync.
   */
  failUnwritten(): void {
    for (let row = this.#written; row < this.#count; row++)
      for (let left = this.#rows[rowLength * row + repeatCountAt]!; left > 0; left--)
        this.#countError(this.#numberOf(row), 'UNCERTAIN', false)
  }

  #countError(number: number, code: string, isRejected: boolean): void {
    this.#node.counters.errorReplies++
    this.#node.replyStatistics.addError(number, code, isRejected)
  }

  /**
   * Copies the commands that are still waiting, for the slow log. Call before `bytes`, their receive buffer, is reused.
   */
  copyArguments(bytes: Buffer): void {
    const end = this.#end
    this.#end = 0
    this.#repeatable = -1
    const first = Math.max(this.#written, this.#copied)
    if (first === this.#count || end === 0) return
    this.#copied = this.#count
    const { numbered } = this.#node.commands
    const rows = this.#rows
    const start = rows[rowLength * first + positionAt]!
    let copiesAll = end - start <= Math.min(averageBytesMax * (this.#count - first), copyBytesMax)
    for (let row = first; row < this.#count; row++) copiesAll &&= numbered[this.#numberOf(row)]?.isSecret === undefined
    this.#copy ??= new ByteWriter(256)
    if (first === this.#written) this.#copy.clear(2 * copyBytesMax)
    const distance = this.#copy.length - start
    if (copiesAll) this.#copy.slice(bytes, start, end)
    for (let row = first; row < this.#count; row++) {
      const at = rowLength * row
      if (copiesAll) rows[at + positionAt]! += distance
      else if (!Number.isNaN(rows[at + startedAt]))
        this.#shortened[row] = argumentsAt(numbered[this.#numberOf(row)]!, bytes, rows[at + positionAt]!)
    }
  }

  /** Records that all tracked commands have their replies, without checking their waiting time for the slow log. */
  answered(): void {
    this.#answered = this.#count
  }

  /**
   * Records that all tracked commands have their replies after a wait that ended at `nowMs`, and adds the slow ones to
   * the slow log.
   */
  answeredAt(nowMs: number): void {
    this.#searched = 0
    this.#logWaits(this.#answered, this.#count, nowMs)
    this.answered()
  }

  /** Logs the answered commands that were slow, including their wait for an fsync. */
  synced(): void {
    this.#logWaits(this.#written, this.#answered, this.#node.monotonic())
  }

  #logWaits(first: number, end: number, nowMs: number): void {
    const { slowLog, commands } = this.#node
    let isAdmitted = true
    let text: string | undefined
    for (let row = first; row < end; row++) {
      const ms = nowMs - this.#rows[rowLength * row + startedAt]!
      if (Number.isNaN(ms)) continue
      // Stop at the first fast command: later commands started later, so they are not slow either.
      if (!slowLog.isSlow(ms)) return
      const command = commands.numbered[this.#numberOf(row)]!
      const logged = this.#logged[row]
      if (logged !== undefined) logged.microseconds = Math.floor(ms * 1000)
      else if (row < this.#copied && isLogged(command, true)) {
        isAdmitted &&= slowLog.admitsWait(ms, nowMs)
        if (!isAdmitted) continue
        text ??= keyName(this.#copy!.buffer, 0, this.#copy!.length)
        const position = this.#rows[rowLength * row + positionAt]!
        this.#logged[row] = this.#log(command, this.#shortened[row] ?? text, position, ms)
      }
    }
  }

  #log(command: Command, copy: string | string[], start: number, ms: number): SlowEntry {
    const { node, link, name } = this.#session
    const args = (): string[] =>
      typeof copy === 'string' ? argumentsAt(command, Buffer.from(copy.slice(start), 'latin1'), 0) : copy
    return node.slowLog.add(args, ms, node.clock(), link.address, name)
  }

  /** Records that the existing replies may now be sent, because they need no further fsync. */
  written(): void {
    this.#written = this.#answered
    this.#repeatable = -1
  }

  /**
   * Records the latency of the commands whose replies were ready to send, and stops tracking them. Call when those
   * replies are passed to the socket.
   */
  sent(): void {
    const written = this.#written
    if (written === 0) return
    const nowMs = this.#node.monotonic()
    const rows = this.#rows
    const end = rowLength * written
    for (let at = 0; at < end; ) {
      const number = rows[at + numberAt]!
      const arrivedMs = rows[at + arrivedAt]!
      let count = 0
      for (; at < end && rows[at + numberAt] === number && rows[at + arrivedAt] === arrivedMs; at += rowLength)
        count += rows[at + repeatCountAt]!
      this.#addLatency(number, nowMs - arrivedMs, count)
    }
    if (written < this.#count) rows.copyWithin(0, end, rowLength * this.#count)
    if (this.#shortened.length > 0) this.#shortened.splice(0, written)
    if (this.#logged.length > 0) this.#logged.splice(0, written)
    this.#copied = Math.max(0, this.#copied - written)
    this.#count -= written
    this.#answered -= written
    this.#written = 0
  }

  #addLatency(number: number, ms: number, count: number): void {
    const { replyStatistics, traffic, commands } = this.#node
    replyStatistics.addLatency(number, ms, count)
    const watched = traffic.isWatched && latencyKindOf(commands.numbered[number])
    if (watched === 'read' || watched === 'write')
      traffic.latencies.add(watched === 'read' ? kind.redisRead : kind.redisWrite, ms * 1000, count)
  }

  /**
   * Call when the connection has closed. Commands without a reply are recorded with their time so far, because client
   * timeouts would otherwise hide the slowest commands.
   */
  closed(): void {
    this.answered()
    this.synced()
    this.written()
    this.sent()
  }
}

/**
 * Whether the slow log may record this command. As in Redis, it records the commands inside an EXEC instead of the
 * EXEC, unless the EXEC has waited: a wait belongs to none of its commands.
 */
const isLogged = ({ name, flagNames }: Command, hasWaited: boolean): boolean =>
  name === 'exec' ? hasWaited : !flagNames.includes('skip_slowlog')

function errorCodeAt(bytes: Uint8Array, start: number): string {
  let end = start + 1
  while (bytes[end]! > 0x20 && end - start < 64) end++
  return keyName(bytes, start + 1, end)
}

const parser = new RespParser({ argumentsMax: Number.POSITIVE_INFINITY, bulkBytesMax: Number.POSITIVE_INFINITY })

function argumentsAt(command: Command, bytes: Buffer, start: number): string[] {
  parser.rewind(start)
  parser.next(bytes, bytes.length)
  const shown = shownArguments(command, parser.args)
  parser.args.release(false)
  return shown
}
