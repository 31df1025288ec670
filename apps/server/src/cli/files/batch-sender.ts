import { batchSiblingsMax } from '../../http/input/write-decoder.js'
import { CliError, exitCode } from '../exit-code.js'
import type { Failover } from './failover.js'
import { ImportWindow, type InputPosition } from './import-window.js'
import { LeaderWriter } from './leader-writer.js'
import { bodyOf, type PackedLine, pack, type RequestLimits, requestsByLeader } from './line-requests.js'
import { type BadLine, type ImportWrite, splitIntoLines } from './line-writes.js'

export interface SenderOptions extends RequestLimits {
  failover: Failover
  nodeClockMs: number
  /** Maximum request body size that the node accepts. */
  bodyBytesMax: number
  /** Returns the maximum number of concurrent requests when they are spread over `nodes` nodes. */
  inFlightMax(nodes: number): number
  start: InputPosition
  /** Called for each line that the node rejects. If `undefined`, a rejected line ends the import. */
  onRefused: ((bad: BadLine) => void) | undefined
  /**
   * Called after each successful request, with the request's last NDJSON line. `before` is the position in the input
   * file up to which all records were already stored when the request was sent.
   */
  onStored(line: Buffer, before: InputPosition): void
}

/** Input lines were rejected because of their content, so rerunning the import with the same file would not help. */
export class RefusedError extends CliError {
  constructor(message: string) {
    super(exitCode.failed, message)
  }
}

/**
 * The kinds of import request, which determine how `BatchSender` may send one:
 * - `plain`: its writes have no conditions, causal contexts or siblings, so it may be split.
 * - `repeatable`: like `plain`, and its writes are also regrouped by partition leader and retried.
 * - `siblings`: a write has siblings, of which a request holds a limited number. It is retried, but not regrouped.
 * - `conditional`: a write has a condition or causal context, so the request is sent once, unchanged.
 * - `continued`: carries more siblings of the preceding request's key, because they did not all fit in one request.
 */
type RequestKind = 'conditional' | 'continued' | 'plain' | 'repeatable' | 'siblings'

/**
 * Number of import batches that are buffered together (a "round"), so that their writes can be regrouped by partition
 * leader. With the default batch size, a round has about 60 records for each of 1,024 partitions.
 */
const roundBatches = 64
const roundRecordsMax = 128_000
const roundBytesMax = 16 << 20
/** With slow input, the buffered batches (a round) are sent after this time, even if the round is not full. */
const roundMs = 2000

/**
 * Batches the writes of a JSON or CSV import, and sends them through an `ImportWindow`, which limits the requests in
 * flight. `importRecords` is the only caller.
 *
 * For a cluster, many batches are buffered as one round, whose writes are regrouped by leader and partition. One round
 * is sent while the next is read. A batch with conditional writes is never regrouped, because the node evaluates
 * conditions per batch. Writes to the same key keep their input order.
 */
export class BatchSender {
  readonly #options: SenderOptions
  readonly #window: ImportWindow
  #writes: ImportWrite[] = []
  #bytes = 0
  #siblings = 0
  /**
   * Keys of the writes in the current batch, as latin1. The set is updated lazily, when a conditional write looks up
   * its key. `#keyed` counts the writes whose keys have been added so far.
   */
  readonly #keys = new Set<string>()
  #keyed = 0
  #end: InputPosition
  readonly #writer: LeaderWriter
  #round: { lines: PackedLine[]; bytes: number; end: InputPosition; timer: NodeJS.Timeout } | undefined
  /** Resolves when all queued requests have been handed to the `ImportWindow`. */
  #queue: Promise<void> = Promise.resolve()
  #queued = 0
  #queuedEnd: InputPosition
  /** The input lines that take several requests. Once one request is skipped, so are the rest, which have no condition. */
  readonly #splitLines = new Map<number, 'sent' | 'skipped'>()

  constructor(options: SenderOptions) {
    this.#options = options
    this.#window = new ImportWindow(options.inFlightMax(1), options.start)
    this.#writer = new LeaderWriter(options.failover, options.nodeClockMs)
    this.#queuedEnd = options.start
    this.#end = options.start
  }

  get acknowledged(): InputPosition {
    return this.#window.acknowledged
  }

  /** Adds a write. Returns a promise if the caller must wait before adding the next one. */
  add(write: ImportWrite): Promise<void> | undefined {
    const { recordsMax, bytesMax, onRefused } = this.#options
    // A write with a condition, causal context or siblings cannot be validated here, because only the node knows
    // whether to accept it. With `--skip-bad-lines`, it is sent alone, so that its rejection does not fail other lines.
    const mayBeRefused = !isPlain(write)
    if (write.bytes.length >= bytesMax || (mayBeRefused && onRefused !== undefined)) return this.#addAsOwnBatch(write)
    // The node evaluates conditions against the state before the batch. An earlier write to the same key must therefore
    // go in an earlier batch.
    const needsEarlier = write.operation.conditions.length > 0 && this.#hasKey(write.operation.key)
    const isFull = this.#bytes + write.bytes.length >= bytesMax || this.#siblings + siblingsOf(write) > batchSiblingsMax
    const sent = needsEarlier || isFull ? this.#flush() : undefined
    this.#push(write, 1)
    return this.#writes.length < recordsMax ? sent : (sent?.then(() => this.#flush()) ?? this.#flush())
  }

  #hasKey(key: Buffer): boolean {
    for (; this.#keyed < this.#writes.length; this.#keyed++)
      this.#keys.add(this.#writes[this.#keyed]!.operation.key.toString('latin1'))
    return this.#keys.has(key.toString('latin1'))
  }

  async #addAsOwnBatch(write: ImportWrite): Promise<void> {
    await this.#flush()
    const { bodyBytesMax } = this.#options
    const lines = write.bytes.length < bodyBytesMax ? [write.bytes] : splitIntoLines(write, bodyBytesMax)
    if (lines.length > 1) this.#splitLines.set(write.line, 'sent')
    for (const bytes of lines) {
      this.#push({ ...write, bytes }, bytes === lines.at(-1) ? 1 : 0)
      await this.#flush(bytes !== lines[0])
    }
  }

  #push(write: ImportWrite, records: number): void {
    this.#writes.push(write)
    this.#siblings += siblingsOf(write)
    this.#bytes += write.bytes.length + 1
    this.#end = { records: this.#end.records + records, line: write.line }
  }

  /** Sends all remaining writes, and waits for all responses. */
  async finish(): Promise<void> {
    await this.#flush()
    await this.stop()
  }

  /** Sends the batches that are already complete, and waits for their responses. Rejects if one fails. */
  async stop(): Promise<void> {
    this.#sendRound()
    await this.#queue.finally(() => this.#window.finish())
  }

  async #flush(isContinued = false): Promise<void> {
    const [writes, bytes, end] = [this.#writes, this.#bytes, this.#end]
    if (writes.length === 0) return
    this.#writes = []
    this.#bytes = this.#siblings = this.#keyed = 0
    this.#keys.clear()
    const { failover, recordsMax } = this.#options
    const lines = pack(writes)
    const kind = isContinued ? 'continued' : kindOf(writes)
    if (!failover.isCluster || kind !== 'plain') {
      this.#sendRound()
      this.#enqueue(end, kind, async () => [lines])
      return this.#queue
    }
    void failover.leaders.refreshIfDue()
    const onTimer = () => (this.#queued === 0 ? this.#sendRound() : this.#round?.timer.refresh())
    this.#round ??= { lines: [], bytes: 0, end, timer: setTimeout(onTimer, roundMs) }
    const round = this.#round
    round.lines.push(...lines)
    round.bytes += bytes
    round.end = end
    const isFull =
      round.lines.length >= Math.min(roundBatches * recordsMax, roundRecordsMax) || round.bytes >= roundBytesMax
    // Awaiting an empty queue does not block, but surfaces the failure of an earlier request.
    if (isFull || this.#queued === 0) await this.#queue
    if (isFull) this.#sendRound()
  }

  #sendRound(): void {
    if (this.#round === undefined) return
    const { lines, end, timer } = this.#round
    clearTimeout(timer)
    this.#round = undefined
    const { leaders } = this.#options.failover
    this.#enqueue(end, 'repeatable', async () => {
      // Wait for the partition leaders to be discovered only if there is more than one batch to send, so that
      // unresponsive addresses do not delay a small import.
      if (lines.length > this.#options.recordsMax) await leaders.refreshIfDue()
      return requestsByLeader(lines, (slot) => leaders.of(slot), this.#options)
    })
  }

  /** Queues a group of requests. The input up to `end` counts as stored only when all of them have succeeded. */
  #enqueue(end: InputPosition, kind: RequestKind, requestsOf: () => Promise<PackedLine[][]>): void {
    const { failover, inFlightMax } = this.#options
    const start = this.#queuedEnd
    this.#queuedEnd = end
    this.#queued++
    const send = async () => {
      const requests = await requestsOf()
      this.#window.inFlightMax = inFlightMax(kind === 'repeatable' ? failover.leaders.reachableCount : 1)
      for (const lines of requests) {
        const keys = lines.map(({ key }) => key)
        await this.#window.add(keys, lines === requests.at(-1) ? end : start, () => this.#send(lines, kind))
      }
    }
    this.#queue = this.#queue.then(send).finally(() => this.#queued--)
    // Avoid an unhandled rejection. The next batch or `stop` reports the failure.
    this.#queue.catch(() => {})
  }

  async #send(writes: readonly PackedLine[], kind: RequestKind): Promise<void> {
    const { failover, onRefused, onStored } = this.#options
    if (kind === 'continued' && this.#splitLines.get(writes[0]!.line) === 'skipped') return
    const before = this.acknowledged
    const body = bodyOf(writes)
    const { slot, bytes, start, end } = writes.at(-1)!
    const response = await (kind === 'repeatable' || kind === 'siblings'
      ? this.#writer.writeWithRetry(body, slot)
      : this.#writer.writeOnce(body, kind !== 'continued'))
    if (response.status === 200) return onStored(bytes.subarray(start, end), before)
    const message = failover.leaders.fallback.refusal(response)
    // Line and operation numbers in the node's error are relative to the request, so map them back to the input line.
    const [, line, operation] = /^line (\d+) of the body: |the key of operation (\d+)/.exec(message) ?? []
    const refused = writes.length === 1 ? writes[0] : writes[line === undefined ? Number(operation) : Number(line) - 1]
    const cause = message.replace(/^line \d+ of the body: /, '').replace(/the key of operation \d+/, 'the key')
    // If the error names no line, split the request and send each half, for two reasons. The request may have been too
    // large once its secondary index entries were added. And after regrouping by leader, its lines are not consecutive
    // in the input, so the error cannot be reported for a range of lines.
    if (refused === undefined && (kind === 'repeatable' || (kind === 'plain' && response.status === 413))) {
      await this.#send(writes.slice(0, writes.length >> 1), kind)
      return this.#send(writes.slice(writes.length >> 1), kind)
    }
    if (onRefused === undefined)
      throw new RefusedError(
        refused ? `line ${refused.line}: ${cause}` : `lines ${writes[0]!.line} to ${writes.at(-1)!.line}: ${cause}`,
      )
    if (writes.length === 1) {
      if (this.#splitLines.has(writes[0]!.line)) this.#splitLines.set(writes[0]!.line, 'skipped')
      return onRefused({ line: writes[0]!.line, column: '1', cause })
    }
    // Resend the lines one by one to find the bad ones. They have no conditions, so storing a line twice is harmless.
    for (const write of writes) await this.#send([write], kind)
  }
}

const siblingsOf = ({ operation }: ImportWrite): number => operation.siblings?.length ?? 0

/** Whether a write's effect depends on the stored record, so that it is not idempotent. */
const isConditional = ({ operation: { conditions, context } }: ImportWrite): boolean =>
  conditions.length > 0 || context !== undefined

const isPlain = (write: ImportWrite): boolean => !isConditional(write) && write.operation.siblings === undefined

function kindOf(writes: readonly ImportWrite[]): RequestKind {
  if (writes.every(isPlain)) return 'plain'
  return writes.some(isConditional) ? 'conditional' : 'siblings'
}
