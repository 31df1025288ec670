import { Socket } from 'node:net'
import { CaskadeError } from '@caskade/engine'
import { errorOf, unavailable } from './errors.js'
import { type ClientOptions, currentCredentials } from './options.js'
import { type Argument, type Encoded, ErrorReply, encodeCommand, type Reply, ReplyReader } from './resp.js'
import { connectTo, type Target } from './target-socket.js'

/**
 * A command queued on a connection, with its callbacks. Unless it is skipped, it gets one call of `onReply` or
 * `onFailure`.
 */
export interface Exchange {
  /** How long the node may send nothing while this command is next in line for a reply. */
  readonly replyTimeoutMs: number
  /** Called when the command is about to be sent. Returns the command, or `undefined` to skip it. */
  takeCommand(): Encoded | undefined
  onReply(reply: Reply): void
  /** Called when the connection ends without a reply, before or after `takeCommand`. */
  onFailure(error: CaskadeError): void
}

/** A client's options, and a command that each of its connections sends after its login. */
export type GreetingOptions = ClientOptions & { readonly greeting?: readonly Argument[] }

export interface ConnectionOptions {
  /** Reply timeout for the handshake and for `Connection.request`. */
  readonly replyTimeoutMs: number
  /** The client's options. The connection uses TLS only if they include `tls`. */
  readonly client: GreetingOptions
  /** Receives the reply to CASKADE.HELLO. If it throws, the connection fails without sending any queued command. */
  onHello(hello: Reply): void
  onFailure(): void
  /**
   * Set while the address may still belong to another cluster. A rejected login is then reported as unavailability, not
   * as wrong credentials.
   */
  readonly isUnconfirmed?: boolean
}

/** How long a node may be unresponsive before the connection fails and another node is tried. */
export const replyTimeoutMs = 2000
const checkEveryMs = 250
/**
 * Number of queued commands that triggers a socket write before the end of the event loop turn, so that the node can
 * start on them early.
 */
const flushCommandsMax = 64

/**
 * Opens a socket with the current credentials. If the `credentials` callback fails or returns unusable ones, this
 * returns a failed socket instead of throwing, because a reconnect has no caller that could catch the error.
 */
function openSocket(host: string, port: number, client: ClientOptions): { socket: Socket; password: string } {
  try {
    const { password = '', tls } = currentCredentials(client)
    return { socket: connectTo({ host, port, tls: tls as Target['tls'] }), password }
  } catch (error) {
    if (client.credentials === undefined) throw error
    return { socket: new Socket().destroy(new Error(`credentials() failed: ${error}`, { cause: error })), password: '' }
  }
}

/**
 * One pipelined socket to a node, created by a `Pool`. It does not keep the process alive.
 *
 * Commands from one event loop turn are sent together, and replies are matched to them in order. No queued command is
 * sent before the handshake (AUTH and CASKADE.HELLO) has succeeded. A connection never reconnects: an error or a
 * timeout fails all its commands.
 */
export class Connection {
  /** The error that ended the connection, or `undefined` while it is usable. */
  error: CaskadeError | undefined
  readonly #address: string
  readonly #options: ConnectionOptions
  readonly #socket: Socket
  readonly #timer: NodeJS.Timeout
  /**
   * The command queue. Entries before `#sent` were sent, and entries before `#replied` are finished. A finished or
   * skipped entry is `undefined`.
   */
  #exchanges: (Exchange | undefined)[] = []
  #replied = 0
  #sent = 0
  /** Number of queue entries that may be sent: only the handshake at first, then unlimited. */
  #allowed: number
  #isFlushDue = false
  /**
   * Time since the node last sent data. It is counted in timer ticks, so that a stall of this process is not blamed on
   * the node.
   */
  #waitedMs = 0

  constructor(address: string, options: ConnectionOptions) {
    this.#address = address
    this.#options = options
    const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(address)!
    const reader = new ReplyReader((reply) => this.#handleReply(reply))
    const { socket, password } = openSocket(host!, Number(port), options.client)
    this.#socket = socket
      .setKeepAlive(true, 60_000)
      .unref()
      .on('data', (chunk: Buffer) => {
        this.#waitedMs = 0
        try {
          reader.add(chunk)
        } catch (error) {
          this.#fail(error as Error)
        }
      })
      .on('drain', this.#flush)
      .on('error', (error) => this.#fail(error))
      .on('close', () => this.#fail(new Error('the node closed the connection')))
    this.#timer = setInterval(() => this.#checkTimeout(), checkEveryMs).unref()
    this.#allowed = (options.client.user || password ? 2 : 1) + Number(options.client.greeting !== undefined)
    this.#handshake(password).catch((error: Error) => this.#fail(error))
  }

  async #handshake(password: string): Promise<void> {
    const { user, greeting } = this.#options.client
    const [, hello] = await Promise.all([
      (user || password) && this.request('AUTH', user || 'default', password),
      this.request('CASKADE.HELLO', ''),
      greeting && this.request(...greeting),
    ])
    this.#options.onHello(hello)
    this.#allowed = Number.POSITIVE_INFINITY
    this.#flush()
  }

  /** Number of commands that await a reply. */
  get pendingCount(): number {
    return this.#exchanges.length - this.#replied
  }

  /** Sends a command once, without retries. An error reply rejects the promise. */
  request(...args: Argument[]): Promise<Reply> {
    return new Promise((resolve, onFailure) => {
      const onReply = (reply: Reply) => (reply instanceof ErrorReply ? onFailure(errorOf(reply)) : resolve(reply))
      this.send({
        replyTimeoutMs: this.#options.replyTimeoutMs,
        takeCommand: () => encodeCommand(args),
        onReply,
        onFailure,
      })
    })
  }

  send(exchange: Exchange): void {
    if (this.error !== undefined) exchange.onFailure(this.error)
    else if (this.#exchanges.push(exchange) - this.#sent === flushCommandsMax) this.#flush()
    else if (!this.#isFlushDue) {
      this.#isFlushDue = true
      process.nextTick(this.#flush)
    }
  }

  readonly #flush = (): void => {
    this.#isFlushDue = false
    const end = Math.min(this.#exchanges.length, this.#allowed)
    while (this.#sent < end && !this.#socket.writableNeedDrain)
      this.#write(Math.min(end, this.#sent + flushCommandsMax))
  }

  #write(end: number): void {
    const socket = this.#socket
    let text = ''
    socket.cork()
    for (; this.#sent < end; this.#sent++) {
      const command = this.#exchanges[this.#sent]!.takeCommand()
      if (command === undefined) this.#exchanges[this.#sent] = undefined
      else if (typeof command === 'string') text += command
      else {
        if (text !== '') socket.write(text)
        text = ''
        socket.write(command)
      }
    }
    if (text !== '') socket.write(text)
    socket.uncork()
    this.#skipDone()
  }

  #handleReply(reply: Reply): void {
    if (this.#replied >= this.#sent) throw new Error('the node sent a reply although no command was pending')
    const exchange = this.#exchanges[this.#replied]!
    this.#exchanges[this.#replied] = undefined
    this.#skipDone()
    exchange.onReply(reply)
  }

  #skipDone(): void {
    while (this.#replied < this.#sent && this.#exchanges[this.#replied] === undefined) this.#replied++
  }

  #checkTimeout(): void {
    const next = this.#exchanges[this.#replied]
    this.#waitedMs = next === undefined ? 0 : this.#waitedMs + checkEveryMs
    if (next !== undefined && this.#waitedMs > next.replyTimeoutMs)
      this.#fail(new Error(`no reply within ${next.replyTimeoutMs} ms`))
    this.#exchanges.splice(0, this.#replied)
    this.#sent -= this.#replied
    this.#allowed -= this.#replied
    this.#replied = 0
  }

  #fail(error: Error): void {
    if (this.error !== undefined) return
    this.#options.onFailure()
    // When all addresses of a host fail, Node's error has only a code and no message.
    const { code, reason } = error as NodeJS.ErrnoException & { reason?: unknown }
    const text = code?.startsWith('ERR_SSL_') ? `TLS failed: ${reason}` : error.message || code
    const isUntrusted = code?.startsWith('UNABLE_TO_GET_ISSUER_CERT')
    const message =
      `${this.#address}: ` +
      `${isUntrusted ? 'unable to verify its certificate: add its certificate authority to tls.ca' : text}`
    const keepsCode = error instanceof CaskadeError && !this.#options.isUnconfirmed
    this.close(keepsCode ? new CaskadeError(error.code, message) : unavailable(message, error))
  }

  close(error: CaskadeError): void {
    this.error ??= error
    clearInterval(this.#timer)
    this.#socket.destroy()
    this.#sent = this.#replied = 0
    for (const exchange of this.#exchanges.splice(0)) exchange?.onFailure(error)
  }
}

/** Keeps the process alive until `promise` settles, because connections alone do not. */
export function keepProcessAlive<T>(promise: Promise<T>): Promise<T> {
  const timer = setInterval(() => {}, 60_000)
  return promise.finally(() => clearInterval(timer))
}
