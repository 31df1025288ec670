import { Socket } from 'node:net'
import { CaskadeError } from '@caskade/engine'
import { errorOf, unavailable } from './errors.js'
import { type ClientOptions, currentCredentials } from './options.js'
import { type Argument, type Encoded, ErrorReply, encodeCommand, type Reply, ReplyReader } from './resp.js'
import { connectTo, type Target } from './target-socket.js'

/** A command and who waits for its reply. Unless it is left out, it gets one call of `onReply` or `onFailure`. */
export interface Exchange {
  /** While it is the next to be answered, the node may be silent for so long. */
  readonly replyTimeoutMs: number
  /** The command is sent now. `undefined`: leave it out. */
  takeCommand(): Encoded | undefined
  onReply(reply: Reply): void
  /** The connection has ended, before or after `takeCommand`. */
  onFailure(error: CaskadeError): void
}

export interface ConnectionOptions {
  /** For the greeting, and for `request`. */
  readonly replyTimeoutMs: number
  /** Without its `tls`: no TLS. */
  readonly client: ClientOptions
  /** Gets the reply to CASKADE.HELLO. If it throws, nothing is sent. */
  onHello(hello: Reply): void
  onFailure(): void
  /** The address may lead to another cluster, so a refused login says nothing about the credentials. */
  readonly isUnconfirmed?: boolean
}

/** After so long without an answer, another node is tried. */
export const replyTimeoutMs = 2000
const checkEveryMs = 250
/** So many commands are sent without waiting for the end of the turn: the node works on them while others are made. */
const flushCommandsMax = 64

/** Renewed credentials that are of no use fail the socket, because nobody could catch an error of a later attempt. */
function openSocket(host: string, port: number, client: ClientOptions): { socket: Socket; password: string } {
  try {
    const { password = '', tls } = currentCredentials(client)
    return { socket: connectTo({ host, port, tls: tls as Target['tls'] }), password }
  } catch (error) {
    if (client.credentials === undefined) throw error
    return { socket: new Socket().destroy(new Error(`credentials: ${error}`, { cause: error })), password: '' }
  }
}

/** One socket. Commands of one turn of the event loop are sent together. It does not keep the process alive. */
export class Connection {
  /** Why it has ended. */
  error: CaskadeError | undefined
  readonly #address: string
  readonly #options: ConnectionOptions
  readonly #socket: Socket
  readonly #timer: NodeJS.Timeout
  /** Those before `#replied` have their replies, those before `#sent` were sent. `undefined`: done, or left out. */
  #exchanges: (Exchange | undefined)[] = []
  #replied = 0
  #sent = 0
  /** So many may be sent: only the greeting at first. */
  #allowed: number
  #isFlushDue = false
  /** Counted by `#checkTimeout`, so that a pause of this process is not taken for one of the node. */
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
      .on('data', (chunk) => {
        this.#waitedMs = 0
        try {
          reader.add(chunk)
        } catch (error) {
          this.#fail(error as Error)
        }
      })
      .on('drain', this.#flush)
      .on('error', (error) => this.#fail(error))
      .on('close', () => this.#fail(new Error('the node has closed the connection')))
    this.#timer = setInterval(() => this.#checkTimeout(), checkEveryMs).unref()
    this.#allowed = options.client.user || password ? 2 : 1
    this.#handshake(password).catch((error: Error) => this.#fail(error))
  }

  async #handshake(password: string): Promise<void> {
    const { user } = this.#options.client
    const [, hello] = await Promise.all([
      (user || password) && this.request('AUTH', user || 'default', password),
      this.request('CASKADE.HELLO', ''),
    ])
    this.#options.onHello(hello)
    this.#allowed = Number.POSITIVE_INFINITY
    this.#flush()
  }

  /** Commands without a reply. */
  get pendingCount(): number {
    return this.#exchanges.length - this.#replied
  }

  /** One attempt. An error reply rejects. */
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
    if (this.#replied >= this.#sent) throw new Error('a reply has come without a command')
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
      this.#fail(new Error(`no answer for ${next.replyTimeoutMs} ms`))
    this.#exchanges.splice(0, this.#replied)
    this.#sent -= this.#replied
    this.#allowed -= this.#replied
    this.#replied = 0
  }

  #fail(error: Error): void {
    if (this.error !== undefined) return
    this.#options.onFailure()
    // With several addresses of a host, there is only a code.
    const { code, reason } = error as NodeJS.ErrnoException & { reason?: unknown }
    const text = code?.startsWith('ERR_SSL_') ? `TLS has failed: ${reason}` : error.message || code
    const isUntrusted = code?.startsWith('UNABLE_TO_GET_ISSUER_CERT')
    const message = `${this.#address}: ${isUntrusted ? 'unable to verify its certificate: tls.ca lacks the authority' : text}`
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

/** Connections do not keep the process alive. This does, until the promise is settled. */
export function keepProcessAlive<T>(promise: Promise<T>): Promise<T> {
  const timer = setInterval(() => {}, 60_000)
  return promise.finally(() => clearInterval(timer))
}
