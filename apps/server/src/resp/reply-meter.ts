import { ByteWriter } from '@caskade/cluster/internal'
import { keyName } from '../keyspace/keys.js'
import type { Command, QueuedCommand } from '../redis/command.js'
import type { ReplyWriter } from '../redis/reply-writer.js'
import type { RespNode, Session } from '../redis/sessions/session.js'
import { latencyKindOf } from '../redis/statistics/reply-statistics.js'
import { type SlowEntry, shownArguments } from '../redis/statistics/slow-log.js'
import { kind } from '../routing/request/operation-kinds.js'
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
 * Column for the command's start time. It is NaN if the slow log must ignore how long the command waited: for a
 * rejected command, and for a blocking one such as BLPOP.
 */
const startedAt = 2
/**
 * Column for the position of the command's reply in the connection's reorder buffer (`PartitionReplies`), or -1 if it
 * has none.
 */
const slotAt = 3
/**
 * Column for the offset of the command's bytes: in the receive buffer at first, and in `#copy` once they have been
 * copied for the slow log.
 */
const positionAt = 4
/**
 * Column for the number of calls that the row stands for. Consecutive calls of the same read command, such as GET, can
 * share a row: see `tryRepeat`.
 */
const repeatCountAt = 5
const rowLength = 6
const noRows = new Float64Array()

/**
 * Commands that await their replies are copied, in case the slow log needs them later. If their average size exceeds
 * this, only their truncated arguments are copied.
 */
const averageBytesMax = 4096
/**
 * Commands that await their replies are copied, in case the slow log needs them later. If their total size exceeds
 * this, only their truncated arguments are copied.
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
   * Number of rows in `#rows`, which describe the commands whose replies have not been sent yet. The first `#answered`
   * rows have a reply, and the replies of the first `#written` rows need no further fsync.
   */
  #count = 0
  #answered = 0
  #written = 0
  /**
   * Number of entries at the start of `#rows` whose commands have been copied out of the receive buffer for the slow
   * log.
   */
  #copied = 0
  /**
   * The raw bytes of commands whose replies are pending, copied out of the receive buffer in case the slow log needs
   * them.
   */
  #copy: ByteWriter | undefined
  /**
   * Truncated arguments for the slow log, for each command with a pending reply whose bytes were not copied in full to
   * `#copy`.
   */
  readonly #shortened: (string[] | undefined)[] = []
  /**
   * The slow log entry, if any, of each command whose reply has not been sent yet. If the command waits further, as for
   * an fsync, the entry's duration is increased.
   */
  readonly #logged: (SlowEntry | undefined)[] = []
  /**
   * `failedAt` searches the unanswered commands for the one that failed. This is how many it has already passed, so
   * that its next search resumes after them.
   */
  #searched = 0
  /**
   * The command table number of the latest command, if `tryRepeat` may record further calls of it by only incrementing
   * a counter. Otherwise -1.
   */
  #repeatable = -1
  /**
   * Offset in the receive buffer at which the latest command with an unsent reply ends, or 0 if no such command refers
   * to that buffer.
   */
  #end = 0
  /**
   * Time of the next command's first attempt, if that attempt could not run and will be retried, as after a read from
   * disk.
   */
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
   * Starts measuring command `index` of the pipelined batch, until its reply is sent. `startedMs` and `endedMs` enclose
   * its synchronous execution.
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
   * Fast path for recording a command that was neither slow nor an error. If it repeats the previous read command, such
   * as GET after GET, this only increments that command's repeat count and returns true.
   */
  tryRepeat({ number }: Command): boolean {
    if (number !== this.#repeatable) return false
    this.#rows[rowLength * (this.#count - 1) + repeatCountAt]!++
    this.#node.counters.commands++
    return true
  }

  /**
   * Counts a command that MULTI has queued. Its latency is recorded only with the EXEC. Recording the immediate
   * `QUEUED` reply would make the commands of slow transactions look fast.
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

  /**
   * Records that the next command could not run yet and will be retried. Its duration then counts from this first
   * attempt.
   */
  postponed(startedMs: number): void {
    this.#postponedMs ??= startedMs
    this.#repeatable = -1
    this.#execErrors = undefined
  }

  /**
   * Marks the most recently added command as a blocking one, such as BLPOP, so that the slow log ignores its waiting
   * time.
   */
  markBlocking(): void {
    this.#rows[rowLength * (this.#count - 1) + startedAt] = Number.NaN
  }

  /**
   * Called for each command that an EXEC has run (see `SessionLink.ranInExec`). Adds the command to the slow log if it
   * was slow, and remembers any error reply for the error statistics.
   */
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
   * Counts an `UNCERTAIN` error for each command whose reply is still missing or waits for an fsync. Call when the node
   * closes the connection instead of replying, for example after a failed fsync.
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
   * Copies the commands whose replies are pending, because the slow log may need their arguments later. Call before
   * `bytes`, their receive buffer, is reused.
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

  /** Records that every command added so far has its reply. Unlike `answeredAt`, it adds nothing to the slow log. */
  answered(): void {
    this.#answered = this.#count
  }

  /**
   * Records that every command added so far has its reply, after a wait that ended at `nowMs`. Commands that were slow,
   * including this wait, are added to the slow log.
   */
  answeredAt(nowMs: number): void {
    this.#searched = 0
    this.#logWaits(this.#answered, this.#count, nowMs)
    this.answered()
  }

  /**
   * Call after an fsync that replies have waited for. Adds their commands to the slow log if they were slow, including
   * this wait.
   */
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
    return node.slowLog.add(args, ms, node.clock() - node.time.offsetMs, link.address, name)
  }

  /** Marks all replies produced so far as ready to send, because they need no further fsync. */
  written(): void {
    this.#written = this.#answered
    this.#repeatable = -1
  }

  /**
   * Call when the replies that `written` marked as ready are passed to the socket. Records the latency of their
   * commands, and forgets those commands.
   */
  sent(): void {
    const written = this.#written
    if (written === 0) return
    const nowMs = this.#node.monotonic()
    const rows = this.#rows
    const end = rowLength * written
    for (let at = 0; at < end;) {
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
 * Whether the slow log may record this command. As in Redis, it records the commands inside an EXEC rather than the
 * EXEC itself. The exception is an EXEC that had to wait, as for an fsync, because that time belongs to none of its
 * commands.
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
