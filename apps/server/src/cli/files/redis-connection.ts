import type { RespClient } from '@caskade/loadgen'
import type { Word } from '../../rdb/rdb-format.js'
import { CliError, ConnectionError, exitCode } from '../exit-code.js'

export type Answer = Buffer | number | null | RedisError | Answer[]

export class RedisError extends CliError {
  constructor(message: string) {
    super(exitCode.failed, message)
  }
}

const ok = Buffer.from('OK')

/** Of one whole reply of RESP2, as latin1. */
function answerIn(reply: string): Answer {
  if (reply === '+OK\r\n') return ok
  let at = 0
  const next = (): Answer => {
    const end = reply.indexOf('\r\n', at)
    const [kind, text] = [reply[at], reply.slice(at + 1, end)]
    at = end + 2
    if (kind === '-') return new RedisError(Buffer.from(text, 'latin1').toString())
    if (kind === '+') return Buffer.from(text, 'latin1')
    if (kind === ':') return Number(text)
    if (text === '-1') return null
    if (kind === '*') return Array.from({ length: Number(text) }, next)
    at += Number(text) + 2
    return Buffer.from(reply.slice(end + 2, at - 2), 'latin1')
  }
  return next()
}

type Commands = readonly (readonly Word[])[]

/** A mark, a count of up to ten digits, and two ends of lines. */
const frameBytesMax = 15

export function encodeCommands(commands: Commands): Buffer {
  let room = 0
  for (const words of commands) {
    room += frameBytesMax
    for (const word of words) room += frameBytesMax + (typeof word === 'string' ? 3 : 1) * word.length
  }
  const bytes = Buffer.allocUnsafe(room)
  let at = 0
  const endLine = () => {
    bytes[at++] = 13
    bytes[at++] = 10
  }
  const header = (mark: number, count: number) => {
    const digits = `${count}`
    bytes[at++] = mark
    for (let i = 0; i < digits.length; i++) bytes[at++] = digits.charCodeAt(i)
    endLine()
  }
  for (const words of commands) {
    header(42, words.length)
    for (const word of words) {
      const own = typeof word === 'string' ? Buffer.from(word) : word
      header(36, own.length)
      bytes.set(own, at)
      at += own.length
      endLine()
    }
  }
  return bytes.subarray(0, at)
}

/** To a Redis port. It connects when it is first used. After that, several calls may be under way. */
export abstract class RedisConnection {
  /** For messages. */
  abstract readonly name: string
  readonly #timeoutMs: number
  #client: RespClient | undefined
  /** The replies to the latest call. */
  #replies: Promise<string[]> = Promise.resolve([])

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  protected abstract open(): Promise<RespClient>

  /** Sends what comes before all other commands. */
  protected abstract begin(): Promise<void>

  async call(...words: Word[]): Promise<Answer> {
    return (await this.pipeline([words]))[0]!
  }

  /** @throws RedisError for the first error among the replies, also inside that of an EXEC */
  async pipeline(commands: Commands): Promise<Answer[]> {
    const answers = await this.answers(commands)
    const error = answers.flat().find((answer) => answer instanceof RedisError)
    if (error !== undefined) throw error
    return answers
  }

  /** With the errors among them. */
  async answers(commands: Commands): Promise<Answer[]> {
    if (this.#client === undefined) {
      this.#client = await this.open()
      this.#client.socket.setNoDelay()
      await this.begin()
    }
    const client = this.#client
    let isLate = false
    const timer = setTimeout(() => {
      isLate = true
      client.close()
    }, this.#timeoutMs)
    client.send(encodeCommands(commands))
    this.#replies = this.#replies.then(() => client.replies(commands.length))
    const replies = await this.#replies
      .catch((error: Error) => Promise.reject(new CliError(exitCode.failed, `${this.name} sends ${error.message}`)))
      .finally(() => clearTimeout(timer))
    if (replies.length < commands.length)
      throw new ConnectionError(
        `${this.name} ${isLate ? 'has not answered (--timeout-ms)' : 'has closed the connection'}`,
      )
    return replies.map(answerIn)
  }

  close(): void {
    this.#client?.close()
  }
}
