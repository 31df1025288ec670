import type { Socket } from 'node:net'
import { encodeCommands } from '@caskade/client/internal'
import { CliError, ConnectionError, exitCode } from '../exit-code.js'
import type { RdbFile } from './key-loader.js'
import { isNotReady, type RedisSource } from './redis-source.js'
import type { ReplicationPosition } from './replication-position.js'
import { Spool } from './spool.js'

/** The source does not allow PSYNC. The message is the source's error reply. */
export class PsyncRefusedError extends Error {}

/** Length of the random marker that ends a snapshot of unknown size. The snapshot's header announces the marker. */
const eofMarkBytes = 40
/** The connection counts as lost after this time without data. By default, a master pings every ten seconds. */
const idleTimeoutMs = 60_000
const none = Buffer.alloc(0)

/**
 * The replica side of Redis replication (PSYNC) for one master. It receives a snapshot, and then the master's stream of
 * writes, which `Follower` consumes. The socket is always drained into temporary files, because a master disconnects a
 * replica that falls behind.
 */
export class Replica {
  /**
   * Stream position up to which writes are applied. Set by `begin`, advanced by `WriteApplier`, and acknowledged to the
   * master every second.
   */
  position!: ReplicationPosition
  /** Whether the master sends a snapshot first. Otherwise it continues from the requested position. */
  isFullResync = false
  readonly source: RedisSource
  readonly #socket: Socket
  readonly #snapshot = new Spool()
  readonly #writes = new Spool()
  /** Handles incoming bytes. It is replaced at each phase: handshake, snapshot and write stream. */
  #receive = (chunk: Buffer): void => {
    this.#unread = Buffer.concat([this.#unread, chunk])
  }
  #unread: Buffer = none
  #failure: Error | undefined
  #wake: (() => void) | undefined
  #ackTimer: NodeJS.Timeout | undefined

  constructor(source: RedisSource) {
    this.source = source
    const lost = (reason: string) =>
      this.#fail(new ConnectionError(`the connection to ${source.name} has ended: ${reason}`))
    this.#socket = source.socket().setTimeout(idleTimeoutMs, () => lost('it has stopped sending data'))
    this.#socket.on('error', ({ message }) => lost(message)).on('close', () => lost('it was closed'))
    this.#socket.on('data', (chunk: Buffer) => {
      try {
        this.#receive(chunk)
      } catch (error) {
        this.#fail(
          new CliError(
            exitCode.failed,
            `cannot buffer the data from the source: ${(error as Error).message}. ` +
              'Set TMPDIR to use another directory',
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

  /** Waits until data arrives or `ms` has passed. Throws if the connection has already failed. */
  async wait(ms = idleTimeoutMs): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#wake = resolve
    const timer = setTimeout(resolve, ms)
    await promise
    clearTimeout(timer)
  }

  /** Reads the next non-empty line. A master sends empty lines while it prepares a snapshot. */
  async #line(): Promise<string> {
    for (;;) {
      const end = this.#unread.indexOf('\n')
      if (end < 0) await this.wait()
      const line = this.#unread.toString('latin1', 0, end + 1).trim()
      this.#unread = this.#unread.subarray(end + 1)
      if (line !== '') return line
    }
  }

  #call(...argv: string[]): Promise<string> {
    this.#socket.write(encodeCommands([argv]))
    return this.#line()
  }

  /** Authenticates and sends PSYNC. `after` is the position to resume from, or `undefined` to request a full resync. */
  async begin(after: ReplicationPosition | undefined): Promise<void> {
    const { auth, name } = this.source
    if (auth !== undefined) await this.#call(...auth)
    await this.#call('REPLCONF', 'capa', 'eof', 'capa', 'psync2')
    const reply = await this.#call('PSYNC', after?.id ?? '?', `${after === undefined ? -1 : after.offset + 1}`)
    const [status, id, offset] = reply.split(' ')
    this.isFullResync = status === '+FULLRESYNC'
    if (this.isFullResync) this.position = { id: id!, offset: Number(offset), database: 0 }
    else if (status === '+CONTINUE' && after !== undefined) {
      this.position = { ...after, id: id ?? after.id }
      this.#spoolWrites()
    } else if (isNotReady(reply.slice(1))) throw new ConnectionError(`${name} answers: ${reply.slice(1)}`)
    else throw new PsyncRefusedError(reply.slice(1))
  }

  /** Receives the snapshot into a temporary file. Call it immediately after `begin`. */
  async snapshot(onBytes: (done: number, total: number) => void): Promise<RdbFile> {
    const header = await this.#line()
    const mark = header.startsWith('$EOF:') ? Buffer.from(header.slice('$EOF:'.length), 'latin1') : undefined
    const length = mark === undefined ? Number(header.slice(1)) : Number.POSITIVE_INFINITY
    if (!header.startsWith('$') || !(length > 0))
      throw new ConnectionError(`${this.source.name} did not send a snapshot: ${header}`)
    const snapshot = this.#snapshot
    let tail = none
    let isComplete = false
    this.#receive = (chunk) => {
      const snapshotPart = chunk.subarray(0, Math.min(chunk.length, length - snapshot.size))
      snapshot.add(snapshotPart)
      tail = Buffer.concat([tail, snapshotPart.subarray(-eofMarkBytes)]).subarray(-eofMarkBytes)
      isComplete = snapshot.size === length || mark?.equals(tail) === true
      this.#unread = chunk.subarray(snapshotPart.length)
      if (isComplete) this.#spoolWrites()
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

  #spoolWrites(): void {
    this.#receive = (chunk) => this.#writes.add(chunk)
    this.#receive(this.#unread)
    this.#unread = none
    const acknowledge = () => this.#socket.write(encodeCommands([['REPLCONF', 'ACK', `${this.position.offset}`]]))
    acknowledge()
    this.#ackTimer = setInterval(acknowledge, 1000)
  }

  /** Returns the next command and its length in the stream, or `undefined` if it has not fully arrived. */
  nextCommand(): { argv: Buffer[]; bytes: number } | undefined {
    for (;;) {
      const command = parseCommand(this.#unread)
      if (command !== undefined) {
        this.#unread = this.#unread.subarray(command.bytes)
        return command
      }
      const more = this.#writes.take(this.#unread.length)
      if (more.length === 0) return undefined
      this.#unread = Buffer.concat([this.#unread, more])
    }
  }

  /** Closes the connection, and wakes any waiting caller. The snapshot stays readable until `close`. */
  stop(): void {
    clearInterval(this.#ackTimer)
    this.#fail(new ConnectionError('the import has stopped'))
  }

  close(): void {
    this.stop()
    this.#receive = () => {}
    this.#snapshot.close()
    this.#writes.close()
  }
}

function parseCommand(bytes: Buffer): { argv: Buffer[]; bytes: number } | undefined {
  const cursor = { at: 0 }
  const header = (mark: string) => {
    const end = bytes.indexOf(10, cursor.at)
    if (end < 0) return undefined
    const count = Number(bytes.toString('latin1', cursor.at + 1, end))
    if (bytes[cursor.at] !== mark.charCodeAt(0) || !(count >= 0))
      throw new CliError(exitCode.failed, 'the source sent data that is not a Redis command')
    cursor.at = end + 1
    return count
  }
  const argv: Buffer[] = []
  const count = header('*')
  while (count !== undefined && argv.length < count) {
    const length = header('$')
    if (length === undefined || cursor.at + length + 2 > bytes.length) return undefined
    argv.push(bytes.subarray(cursor.at, cursor.at + length))
    cursor.at += length + 2
  }
  return count === undefined ? undefined : { argv, bytes: cursor.at }
}
