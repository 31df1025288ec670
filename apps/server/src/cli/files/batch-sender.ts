import { CliError, exitCode } from '../exit-code.js'
import type { NodeClient } from '../node-client.js'
import { ImportWindow, type InputPosition } from './import-window.js'
import { type BadLine, shortLines, type Write } from './line-writes.js'

export interface SenderOptions {
  client: NodeClient
  recordsMax: number
  /** Of a batch, unless it has only one line. */
  bytesMax: number
  /** The longest body that the node takes. */
  bodyBytesMax: number
  flightsMax: number
  start: InputPosition
  /** Absent: a line that the node refuses ends the import. */
  onRefused: ((bad: BadLine) => void) | undefined
  /** The node has stored these writes, and before them all up to `before`. */
  onStored(writes: readonly Write[], before: InputPosition): void
}

/** The node has refused lines, for a cause that is in the file. */
export class RefusedError extends CliError {
  constructor(message: string) {
    super(exitCode.failed, message)
  }
}

const lineFeed = Buffer.from('\n')

/** Sends the writes of an import in batches. */
export class BatchSender {
  readonly #options: SenderOptions
  readonly #window: ImportWindow
  #writes: Write[] = []
  #bytes = 0
  #end: InputPosition

  constructor(options: SenderOptions) {
    this.#options = options
    this.#window = new ImportWindow(options.flightsMax, options.start)
    this.#end = options.start
  }

  get acknowledged(): InputPosition {
    return this.#window.acknowledged
  }

  /** A promise, if the caller is to wait before the next write. */
  add(write: Write): Promise<void> | undefined {
    const { recordsMax, bytesMax, onRefused } = this.#options
    // Only the node can tell whether it takes such a line. It must not take others down with it.
    const mayBeRefused = !isPlain(write)
    if (write.bytes.length >= bytesMax || (mayBeRefused && onRefused !== undefined)) return this.#addAlone(write)
    const sent = this.#bytes + write.bytes.length >= bytesMax ? this.#flush() : undefined
    this.#push(write, 1)
    return this.#writes.length < recordsMax ? sent : (sent?.then(() => this.#flush()) ?? this.#flush())
  }

  async #addAlone(write: Write): Promise<void> {
    await this.#flush()
    const lines = write.bytes.length < this.#options.bodyBytesMax ? [write.bytes] : shortLines(write)
    for (const bytes of lines) {
      this.#push({ ...write, bytes }, bytes === lines.at(-1) ? 1 : 0)
      await this.#flush()
    }
  }

  #push(write: Write, records: number): void {
    this.#writes.push(write)
    this.#bytes += write.bytes.length + 1
    this.#end = { records: this.#end.records + records, line: write.line }
  }

  /** Sends the rest, and waits for all answers. */
  async finish(): Promise<void> {
    await this.#flush()
    await this.#window.finish()
  }

  /** Waits for the batches that are under way. Rejects if one of them fails. */
  stop(): Promise<void> {
    return this.#window.finish()
  }

  async #flush(): Promise<void> {
    const writes = this.#writes
    if (writes.length === 0) return
    this.#writes = []
    this.#bytes = 0
    const keys = new Set(writes.map(({ operation }) => operation.key.toString('latin1')))
    await this.#window.add(keys, this.#end, () => this.#send(writes))
  }

  async #send(writes: readonly Write[]): Promise<void> {
    const { client, onRefused, onStored } = this.#options
    const before = this.acknowledged
    const body = Buffer.concat(writes.flatMap(({ bytes }) => [bytes, lineFeed]))
    const answer = await client.writeLines(body, [400, 409, 412, 413])
    if (answer.status === 200) return onStored(writes, before)
    const message = client.refusal(answer)
    // The node counts the lines and operations of one batch.
    const [, line, operation] = /^line (\d+) of the body: |the key of operation (\d+)/.exec(message) ?? []
    const refused = writes.length === 1 ? writes[0] : writes[line === undefined ? Number(operation) : Number(line) - 1]
    const cause = message.replace(/^line \d+ of the body: /, '').replace(/the key of operation \d+/, 'the key')
    // Entries of indexes may have made it too large.
    if (answer.status === 413 && refused === undefined && writes.every(isPlain)) {
      await this.#send(writes.slice(0, writes.length >> 1))
      return this.#send(writes.slice(writes.length >> 1))
    }
    if (onRefused === undefined)
      throw new RefusedError(
        refused ? `line ${refused.line}: ${cause}` : `lines ${writes[0]!.line} to ${writes.at(-1)!.line}: ${cause}`,
      )
    if (writes.length === 1) onRefused({ line: writes[0]!.line, column: '1', cause })
    // These lines have no conditions, so those that a partition has stored already can be stored again.
    else for (const write of writes) await this.#send([write])
  }
}

/** Whether it can be stored twice. */
const isPlain = ({ operation: { conditions, context, siblings } }: Write): boolean =>
  conditions.length === 0 && context === undefined && siblings === undefined
