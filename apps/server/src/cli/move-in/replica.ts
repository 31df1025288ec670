import type { Socket } from 'node:net'
import { encodeCommands } from '@caskade/client/internal'
import { CliError, ConnectionError, exitCode } from '../exit-code.js'
import type { RdbFile } from './key-loader.js'
import { isNotReady, type RedisSource } from './redis-source.js'
import { Spool } from './spool.js'
import type { StreamPlace } from './stream-place.js'

/** The source does not allow PSYNC. The message is its answer. */
export class NoReplication extends Error {}

/** Without a length, a snapshot ends with the same random bytes that its header has. */
const markBytes = 40
/** A master sends something every ten seconds. */
const silenceMsMax = 60_000
const none = Buffer.alloc(0)

/** A connection on which a master sends a snapshot and then all its writes. It is always read: a master closes one that falls behind. */
export class Replica {
  /** Where the writes begin, and later how far they are done. The master is told that. */
  place!: StreamPlace
  /** It sends a snapshot first. Otherwise it goes on where it was asked to. */
  isFull = false
  readonly source: RedisSource
  readonly #socket: Socket
  readonly #snapshot = new Spool()
  readonly #writes = new Spool()
  /** Where bytes go that arrive. */
  #receive = (chunk: Buffer): void => {
    this.#unread = Buffer.concat([this.#unread, chunk])
  }
  #unread: Buffer = none
  #failure: Error | undefined
  #wake: (() => void) | undefined
  #acknowledging: NodeJS.Timeout | undefined

  constructor(source: RedisSource) {
    this.source = source
    const lost = (reason: string) =>
      this.#fail(new ConnectionError(`the connection to ${source.name} has ended: ${reason}`))
    this.#socket = source.socket().setTimeout(silenceMsMax, () => lost('it is silent'))
    this.#socket.on('error', ({ message }) => lost(message)).on('close', () => lost('it was closed'))
    this.#socket.on('data', (chunk: Buffer) => {
      try {
        this.#receive(chunk)
      } catch (error) {
        this.#fail(
          new CliError(
            exitCode.failed,
            `cannot keep what the source sends: ${(error as Error).message}. TMPDIR names another directory`,
          ),
        )
      }
      this.#wake?.()
    })
  }

  #fail(error: Error): void {
    this.#failure ??= error
    this.#socket.destroy()
    this.#wake?.()
  }

  /** Until something arrives, or this time is over. */
  async wait(ms = silenceMsMax): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure
    let timer: NodeJS.Timeout | undefined
    await new Promise<void>((resolve) => {
      this.#wake = resolve
      timer = setTimeout(resolve, ms)
    })
    clearTimeout(timer)
  }

  /** While it prepares a snapshot, a master sends empty lines. */
  async #line(): Promise<string> {
    for (;;) {
      const end = this.#unread.indexOf('\n')
      if (end < 0) await this.wait()
      const line = this.#unread.toString('latin1', 0, end + 1).trim()
      this.#unread = this.#unread.subarray(end + 1)
      if (line !== '') return line
    }
  }

  #ask(...words: string[]): Promise<string> {
    this.#socket.write(encodeCommands([words]))
    return this.#line()
  }

  /** `after`: what is done already. */
  async begin(after: StreamPlace | undefined): Promise<void> {
    const { auth, name } = this.source
    if (auth !== undefined) await this.#ask(...auth)
    await this.#ask('REPLCONF', 'capa', 'eof', 'capa', 'psync2')
    const answer = await this.#ask('PSYNC', after?.id ?? '?', `${after === undefined ? -1 : after.offset + 1}`)
    const [word, id, offset] = answer.split(' ')
    this.isFull = word === '+FULLRESYNC'
    if (this.isFull) this.place = { id: id!, offset: Number(offset), database: 0 }
    else if (word === '+CONTINUE' && after !== undefined) {
      this.place = { ...after, id: id ?? after.id }
      this.#keepWrites()
    } else if (isNotReady(answer.slice(1))) throw new ConnectionError(`${name} answers: ${answer.slice(1)}`)
    else throw new NoReplication(answer.slice(1))
  }

  /** Call it at once after `begin`. */
  async snapshot(onBytes: (done: number, total: number) => void): Promise<RdbFile> {
    const header = await this.#line()
    const mark = header.startsWith('$EOF:') ? Buffer.from(header.slice('$EOF:'.length), 'latin1') : undefined
    const length = mark === undefined ? Number(header.slice(1)) : Number.POSITIVE_INFINITY
    if (!header.startsWith('$') || !(length > 0))
      throw new ConnectionError(`${this.source.name} sends no snapshot: ${header}`)
    const snapshot = this.#snapshot
    let tail = none
    let isComplete = false
    this.#receive = (chunk) => {
      const own = chunk.subarray(0, Math.min(chunk.length, length - snapshot.size))
      snapshot.add(own)
      tail = Buffer.concat([tail, own.subarray(-markBytes)]).subarray(-markBytes)
      isComplete = snapshot.size === length || mark?.equals(tail) === true
      this.#unread = chunk.subarray(own.length)
      if (isComplete) this.#keepWrites()
    }
    this.#receive(this.#unread)
    while (!isComplete) {
      await this.wait()
      onBytes(snapshot.size, mark === undefined ? length : 0)
    }
    return {
      name: `the snapshot of ${this.source.name}`,
      read: (into, position) => snapshot.read(into, position),
      size: snapshot.size - (mark?.length ?? 0),
    }
  }

  #keepWrites(): void {
    this.#receive = (chunk) => this.#writes.add(chunk)
    this.#receive(this.#unread)
    this.#unread = none
    const acknowledge = () => this.#socket.write(encodeCommands([['REPLCONF', 'ACK', `${this.place.offset}`]]))
    acknowledge()
    this.#acknowledging = setInterval(acknowledge, 1000)
  }

  /** The next command with its length in the stream. `undefined`: it has not arrived whole. */
  nextCommand(): { words: Buffer[]; bytes: number } | undefined {
    for (;;) {
      const command = commandIn(this.#unread)
      if (command !== undefined) {
        this.#unread = this.#unread.subarray(command.bytes)
        return command
      }
      const more = this.#writes.take(this.#unread.length)
      if (more.length === 0) return undefined
      this.#unread = Buffer.concat([this.#unread, more])
    }
  }

  /** Ends what waits for it. */
  stop(): void {
    clearInterval(this.#acknowledging)
    this.#fail(new ConnectionError('the import has stopped'))
  }

  close(): void {
    this.stop()
    this.#receive = () => {}
    this.#snapshot.close()
    this.#writes.close()
  }
}

function commandIn(bytes: Buffer): { words: Buffer[]; bytes: number } | undefined {
  let at = 0
  const header = (mark: string) => {
    const end = bytes.indexOf(10, at)
    if (end < 0) return undefined
    const count = Number(bytes.toString('latin1', at + 1, end))
    if (bytes[at] !== mark.charCodeAt(0) || !(count >= 0))
      throw new CliError(exitCode.failed, 'the source sends something that is no command')
    at = end + 1
    return count
  }
  const words: Buffer[] = []
  const count = header('*')
  while (count !== undefined && words.length < count) {
    const length = header('$')
    if (length === undefined || at + length + 2 > bytes.length) return undefined
    words.push(bytes.subarray(at, at + length))
    at += length + 2
  }
  return count === undefined ? undefined : { words, bytes: at }
}
