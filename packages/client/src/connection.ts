import { Socket } from 'node:net'
import { CaskadeError } from '@caskade/engine'
import { errorOf, unavailable } from './errors.js'
import { type ClientOptions, presentCredentials } from './options.js'
import { type Argument, type Encoded, ErrorReply, encodeCommand, type Reply, ReplyReader } from './resp.js'
import { connectTo, type Target } from './target-socket.js'

/** A command and who waits for its reply. Unless it is left out, it gets one call of `answered` or `failed`. */
export interface Exchange {
  /** While it is the next to be answered, the node may be silent for so long. */
  readonly silenceMs: number
  /** The command is sent now. `undefined`: leave it out. */
  take(): Encoded | undefined
  answered(reply: Reply): void
  /** The connection has ended, before or after `take`. */
  failed(error: CaskadeError): void
}

export interface ConnectionOptions {
  /** For the greeting, and for `ask`. */
  readonly silenceMs: number
  /** Without its `tls`: no TLS. */
  readonly client: ClientOptions
  /** Gets the reply to CASKADE.HELLO. If it throws, nothing is sent. */
  greeted(hello: Reply): void
  failed(): void
  /** The address may lead to another cluster, so a refused login says nothing about the credentials. */
  readonly isUnconfirmed?: boolean
}

/** After so long without an answer, another node is tried. */
export const silenceMs = 2000
const lookEveryMs = 250
/** So many commands are sent without waiting for the end of the turn: the node works on them while others are made. */
const commandsAtOnce = 64

/** Renewed credentials that are of no use fail the socket, because nobody could catch an error of a later attempt. */
function openSocket(host: string, port: number, client: ClientOptions): { socket: Socket; password: string } {
  try {
    const { password = '', tls } = presentCredentials(client)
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
  /** Those before `#answered` have their replies, those before `#sent` were sent. `undefined`: done, or left out. */
  #exchanges: (Exchange | undefined)[] = []
  #answered = 0
  #sent = 0
  /** So many may be sent: only the greeting at first. */
  #allowed: number
  #isFlushDue = false
  /** Counted by `#look`, so that a pause of this process is not taken for one of the node. */
  #silentMs = 0

  constructor(address: string, options: ConnectionOptions) {
    this.#address = address
    this.#options = options
    const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(address)!
    const reader = new ReplyReader((reply) => this.#take(reply))
    const { socket, password } = openSocket(host!, Number(port), options.client)
    this.#socket = socket
      .setKeepAlive(true, 60_000)
      .unref()
      .on('data', (chunk) => {
        this.#silentMs = 0
        try {
          reader.add(chunk)
        } catch (error) {
          this.#fail(error as Error)
        }
      })
      .on('drain', this.#flush)
      .on('error', (error) => this.#fail(error))
      .on('close', () => this.#fail(new Error('the node has closed the connection')))
    this.#timer = setInterval(() => this.#look(), lookEveryMs).unref()
    this.#allowed = options.client.user || password ? 2 : 1
    this.#greet(password).catch((error: Error) => this.#fail(error))
  }

  async #greet(password: string): Promise<void> {
    const { user } = this.#options.client
    const [, hello] = await Promise.all([
      (user || password) && this.ask('AUTH', user || 'default', password),
      this.ask('CASKADE.HELLO', ''),
    ])
    this.#options.greeted(hello)
    this.#allowed = Number.POSITIVE_INFINITY
    this.#flush()
  }

  /** Commands without a reply. */
  get load(): number {
    return this.#exchanges.length - this.#answered
  }

  /** One attempt. An error reply rejects. */
  ask(...args: Argument[]): Promise<Reply> {
    return new Promise((resolve, failed) => {
      const answered = (reply: Reply) => (reply instanceof ErrorReply ? failed(errorOf(reply)) : resolve(reply))
      this.send({ silenceMs: this.#options.silenceMs, take: () => encodeCommand(args), answered, failed })
    })
  }

  send(exchange: Exchange): void {
    if (this.error !== undefined) exchange.failed(this.error)
    else if (this.#exchanges.push(exchange) - this.#sent === commandsAtOnce) this.#flush()
    else if (!this.#isFlushDue) {
      this.#isFlushDue = true
      process.nextTick(this.#flush)
    }
  }

  readonly #flush = (): void => {
    this.#isFlushDue = false
    const end = Math.min(this.#exchanges.length, this.#allowed)
    while (this.#sent < end && !this.#socket.writableNeedDrain) this.#write(Math.min(end, this.#sent + commandsAtOnce))
  }

  #write(end: number): void {
    const socket = this.#socket
    let text = ''
    socket.cork()
    for (; this.#sent < end; this.#sent++) {
      const command = this.#exchanges[this.#sent]!.take()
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

  #take(reply: Reply): void {
    if (this.#answered >= this.#sent) throw new Error('a reply has come without a command')
    const exchange = this.#exchanges[this.#answered]!
    this.#exchanges[this.#answered] = undefined
    this.#skipDone()
    exchange.answered(reply)
  }

  #skipDone(): void {
    while (this.#answered < this.#sent && this.#exchanges[this.#answered] === undefined) this.#answered++
  }

  #look(): void {
    const next = this.#exchanges[this.#answered]
    this.#silentMs = next === undefined ? 0 : this.#silentMs + lookEveryMs
    if (next !== undefined && this.#silentMs > next.silenceMs)
      this.#fail(new Error(`no answer for ${next.silenceMs} ms`))
    this.#exchanges.splice(0, this.#answered)
    this.#sent -= this.#answered
    this.#allowed -= this.#answered
    this.#answered = 0
  }

  #fail(error: Error): void {
    if (this.error !== undefined) return
    this.#options.failed()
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
    this.#sent = this.#answered = 0
    for (const exchange of this.#exchanges.splice(0)) exchange?.failed(error)
  }
}

/** Connections do not keep the process alive. This does, until the promise is settled. */
export function keepingAlive<T>(promise: Promise<T>): Promise<T> {
  const timer = setInterval(() => {}, 60_000)
  return promise.finally(() => clearInterval(timer))
}
