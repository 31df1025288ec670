import { batchSiblingsMax } from '../../http/write-decoder.js'
import { CliError, exitCode } from '../exit-code.js'
import type { Failover } from './failover.js'
import { ImportWindow, type InputPosition } from './import-window.js'
import { LeaderWriter } from './leader-writer.js'
import { bodyOf, type PackedLine, pack, type RequestLimits, requestsByLeader } from './line-requests.js'
import { type BadLine, type ImportWrite, splitIntoLines } from './line-writes.js'

export interface SenderOptions extends RequestLimits {
  failover: Failover
  nodeClockMs: number
  /** As latin1. In these buckets, a retried put can leave a second value. */
  siblingPrefixes: readonly string[]
  /** The longest body that the node takes. */
  bodyBytesMax: number
  /** Concurrent requests, if they are spread over so many nodes. */
  inFlightMax(nodes: number): number
  start: InputPosition
  warn(message: string): void
  /** Absent: a line that the node refuses ends the import. */
  onRefused: ((bad: BadLine) => void) | undefined
  /** The node has stored this line, and before it all up to `before`. */
  onStored(line: Buffer, before: InputPosition): void
}

/** The node has refused lines, for a cause that is in the file. */
export class RefusedError extends CliError {
  constructor(message: string) {
    super(exitCode.failed, message)
  }
}

/** `plain` requests may be split. `repeatable` ones are also regrouped and retried. A `continued` one adds siblings to the line before. */
type RequestKind = 'conditional' | 'continued' | 'plain' | 'repeatable'

/** A round has so many batches: by default about 60 records for each of 1,024 partitions. */
const roundBatches = 64
const roundRecordsMax = 128_000
const roundBytesMax = 16 << 20
/** With slow input, a round is sent after this time although it is not full. */
const roundMs = 2000

/**
 * Sends the writes of an import in batches. For a cluster, it gathers batches into a round, and regroups that by leader and
 * partition. One round is sent while the next is read. Conditions depend on their batch, so such a batch stays as it is.
 */
export class BatchSender {
  readonly #options: SenderOptions
  readonly #window: ImportWindow
  #writes: ImportWrite[] = []
  #bytes = 0
  #siblings = 0
  /** The keys of the first `#keyed` writes, as latin1. They are collected only for conditions. */
  readonly #keys = new Set<string>()
  #keyed = 0
  #end: InputPosition
  readonly #writer: LeaderWriter
  #round: { lines: PackedLine[]; bytes: number; end: InputPosition; timer: NodeJS.Timeout } | undefined
  /** Resolves when all queued requests are in the window. */
  #queue: Promise<void> = Promise.resolve()
  #queued = 0
  #queuedEnd: InputPosition

  constructor(options: SenderOptions) {
    this.#options = options
    this.#window = new ImportWindow(options.inFlightMax(1), options.start)
    this.#writer = new LeaderWriter(
      options.failover,
      options.nodeClockMs,
      options.siblingPrefixes.length > 0 ? options.warn : undefined,
    )
    this.#queuedEnd = options.start
    this.#end = options.start
  }

  get acknowledged(): InputPosition {
    return this.#window.acknowledged
  }

  /** A promise, if the caller is to wait before the next write. */
  add(write: ImportWrite): Promise<void> | undefined {
    const { recordsMax, bytesMax, onRefused } = this.#options
    // Only the node can tell whether it takes such a line. It must not take others down with it.
    const mayBeRefused = !isPlain(write)
    if (write.bytes.length >= bytesMax || (mayBeRefused && onRefused !== undefined)) return this.#addAsOwnBatch(write)
    // A node checks conditions against the state before the batch, so they would not see an earlier line of it.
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

  /** Sends the rest, and waits for all answers. */
  async finish(): Promise<void> {
    await this.#flush()
    await this.stop()
  }

  /** Sends the complete batches, and waits for their answers. Rejects if one of them fails. */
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
    const { failover, siblingPrefixes, recordsMax } = this.#options
    const lines = pack(writes)
    const arePlain = writes.every(isPlain)
    const addsSiblings = siblingPrefixes.some((prefix) => lines.some(({ key }) => key.startsWith(prefix)))
    if (!failover.isCluster || !arePlain || addsSiblings) {
      this.#sendRound()
      this.#enqueue(end, isContinued ? 'continued' : arePlain ? 'plain' : 'conditional', async () => [lines])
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
    // An empty queue rejects if a request has failed.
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
      // A small import does not wait for silent addresses.
      if (lines.length > this.#options.recordsMax) await leaders.refreshIfDue()
      return requestsByLeader(lines, (slot) => leaders.of(slot), this.#options)
    })
  }

  /** The input up to `end` counts as stored only after all of these requests. */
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
    // The next batch or `stop` reports the failure.
    this.#queue.catch(() => {})
  }

  async #send(writes: readonly PackedLine[], kind: RequestKind): Promise<void> {
    const { failover, onRefused, onStored } = this.#options
    const before = this.acknowledged
    const body = bodyOf(writes)
    const { slot, bytes, start, end } = writes.at(-1)!
    const response = await (kind === 'repeatable'
      ? this.#writer.writeWithRetry(body, slot)
      : this.#writer.writeOnce(body, kind !== 'continued'))
    if (response.status === 200) return onStored(bytes.subarray(start, end), before)
    const message = failover.leaders.fallback.refusal(response)
    // The node counts the lines and operations of one batch.
    const [, line, operation] = /^line (\d+) of the body: |the key of operation (\d+)/.exec(message) ?? []
    const refused = writes.length === 1 ? writes[0] : writes[line === undefined ? Number(operation) : Number(line) - 1]
    const cause = message.replace(/^line \d+ of the body: /, '').replace(/the key of operation \d+/, 'the key')
    // Entries of indexes may have made it too large. Regrouped lines are no range that a message could name.
    if (refused === undefined && (kind === 'repeatable' || (kind === 'plain' && response.status === 413))) {
      await this.#send(writes.slice(0, writes.length >> 1), kind)
      return this.#send(writes.slice(writes.length >> 1), kind)
    }
    if (onRefused === undefined)
      throw new RefusedError(
        refused ? `line ${refused.line}: ${cause}` : `lines ${writes[0]!.line} to ${writes.at(-1)!.line}: ${cause}`,
      )
    if (writes.length === 1) onRefused({ line: writes[0]!.line, column: '1', cause })
    // These lines have no conditions, so those that a partition has stored already can be stored again.
    else for (const write of writes) await this.#send([write], kind)
  }
}

/** Whether it can be stored twice. */
const siblingsOf = ({ operation }: ImportWrite): number => operation.siblings?.length ?? 0

const isPlain = ({ operation: { conditions, context, siblings } }: ImportWrite): boolean =>
  conditions.length === 0 && context === undefined && siblings === undefined
