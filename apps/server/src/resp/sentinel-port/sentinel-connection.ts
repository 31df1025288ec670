import type { Socket } from 'node:net'
import { isTls } from '@caskade/cluster/internal'
import type { Runtime } from '@caskade/engine/internal'
import { ReplyWriter } from '../../redis/reply-writer.js'
import { defaultLimits } from '../../redis/resp-limits.js'
import { downChannel, type Sentinel, type SentinelListener } from '../../redis/sentinel/sentinel.js'
import { ReceiveBuffer } from '../receive-buffer.js'
import { RespParser } from '../resp-parser.js'
import { SocketWriter } from '../socket-writer.js'
import { SentinelSession, type SessionContext } from './sentinel-session.js'

const commandBytesMax = 16 * 1024
const unsentBytesMax = 64 * 1024
const commandsPerTurn = 16
/** Reply buffer that all Sentinel connections share. It is empty between calls of `#send`. */
const out = new ReplyWriter(Number.POSITIVE_INFINITY)

/**
 * One connection to the Sentinel port. The client may be unauthenticated, so its memory and its work per event loop
 * turn are tightly bounded.
 */
export class SentinelConnection implements SentinelListener {
  readonly isTls: boolean
  readonly localAddress: string
  readonly #socket: Socket
  readonly #writer: SocketWriter
  readonly #sentinel: Sentinel
  readonly #runtime: Runtime
  readonly #session: SentinelSession
  readonly #parser = new RespParser({ argumentsMax: 64, bulkBytesMax: commandBytesMax })
  readonly #received = new ReceiveBuffer()
  /**
   * The time from which `sweep` measures the timeout that closes a stalled connection. Until login, it is the time of
   * connecting. Afterwards it is reset by each command, and whenever `sweep` finds no incomplete command or unsent
   * reply.
   */
  #progressAtMs: number

  constructor(socket: Socket, sentinel: Sentinel, runtime: Runtime, context: Omit<SessionContext, 'onSubscribed'>) {
    this.isTls = isTls(socket)
    this.localAddress = context.localAddress
    this.#socket = socket
    this.#writer = new SocketWriter(socket)
    this.#sentinel = sentinel
    this.#runtime = runtime
    this.#progressAtMs = runtime.nowMs()
    this.#session = new SentinelSession({
      ...context,
      onSubscribed: (events) => sentinel.listen(this, this, events.includes(downChannel)),
    })
  }

  get isListening(): boolean {
    return this.#socket.writable && this.#session.subscriptions > 0
  }

  notify(channel: string, text: string): void {
    // Send the event in a microtask, because a command may be in the middle of writing to the shared reply buffer
    // `out`.
    queueMicrotask(() => this.#send(() => this.#session.writeEvent(channel, text, out)))
  }

  /** Serves commands until the connection ends. Rejects if the socket fails. */
  async serve(): Promise<void> {
    const socket = this.#socket
    for await (const chunk of socket.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      this.#received.add(chunk, chunk.length, this.#parser)
      for (let hasMore = true; hasMore && socket.writable; await this.#runtime.nextTurn()) {
        const next = this.#send(() => this.#runCommands())
        if (next === 'close') return this.#end()
        hasMore = next === 'continue'
      }
    }
    this.#end()
  }

  #end(): void {
    this.#writer.flush()
    this.#socket.destroySoon()
  }

  /** Closes the connection if it takes too long to log in, to complete a command, or to read its replies. */
  sweep(nowMs: number): void {
    const isPending = this.#received.end > 0 || this.#socket.writableLength > 0
    if (this.#session.isAuthenticated && !isPending) this.#progressAtMs = nowMs
    else if (nowMs - this.#progressAtMs > defaultLimits.frameTimeoutMs) this.close()
  }

  close(): void {
    this.#socket.destroy()
  }

  #runCommands(): 'continue' | 'read' | 'close' {
    const [parser, received, session] = [this.#parser, this.#received, this.#session]
    const view = this.#sentinel.refresh(this.isTls)
    // Close the connection if no master is known. Predis gives up after a null reply, and redis-rb after an error, but
    // every client skips a Sentinel that disconnects.
    if (view.master === undefined && session.subscriptions === 0) return 'close'
    for (let i = 0; i < commandsPerTurn; i++) {
      const parsed = parser.next(received.bytes, received.end)
      if (parsed === 'more') received.compact(parser)
      if (parsed === 'more' && received.end <= commandBytesMax) return 'read'
      if (parsed !== 'command') {
        out.error(`ERR ${parser.error || `Protocol error: a command is larger than ${commandBytesMax} bytes`}`)
        return 'close'
      }
      session.run(parser.args, out, view)
      if (session.hasQuit) return 'close'
      if (session.isAuthenticated) this.#progressAtMs = this.#runtime.nowMs()
    }
    return 'continue'
  }

  /** Calls `write`, and sends the bytes that it has put into `out`. */
  #send<Result>(write: () => Result): Result {
    const socket = this.#socket
    out.protocol = this.#session.protocol
    try {
      const result = write()
      if (socket.writableLength > unsentBytesMax) this.close()
      if (socket.writable && out.length > 0) this.#writer.write(Buffer.from(out.bytes.subarray(0, out.length)))
      return result
    } finally {
      out.clear()
    }
  }
}
