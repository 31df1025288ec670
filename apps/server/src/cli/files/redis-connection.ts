import { encodeCommands, type RespClient, type RespValue } from '@caskade/client/internal'
import type { Argument } from '../../rdb/rdb-format.js'
import { CliError, ConnectionError, exitCode } from '../exit-code.js'

export type RedisReply = RespValue<RedisError>

export class RedisError extends CliError {
  constructor(message: string) {
    super(exitCode.failed, message)
  }
}

const errorOf = (message: string) => new RedisError(message)

type Commands = readonly (readonly Argument[])[]

/** To a Redis port. It connects when it is first used. After that, several calls may be under way. */
export abstract class RedisConnection {
  /** For messages. */
  abstract readonly name: string
  readonly #timeoutMs: number
  #client: RespClient | undefined
  /** The replies to the latest call. */
  #replies: Promise<RedisReply[]> = Promise.resolve([])

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  get hasConnected(): boolean {
    return this.#client !== undefined
  }

  protected abstract open(): Promise<RespClient>

  /** Sends what comes before all other commands. */
  protected abstract handshake(): Promise<void>

  async call(...args: Argument[]): Promise<RedisReply> {
    return (await this.pipeline([args]))[0]!
  }

  /** @throws RedisError for the first error among the replies, also inside that of an EXEC */
  async pipeline(commands: Commands): Promise<RedisReply[]> {
    const replies = await this.tryPipeline(commands)
    const error = replies.flat().find((reply) => reply instanceof RedisError)
    if (error !== undefined) throw error
    return replies
  }

  /** With the errors among them. */
  async tryPipeline(commands: Commands): Promise<RedisReply[]> {
    if (this.#client === undefined) {
      this.#client = await this.open()
      await this.handshake()
    }
    const client = this.#client
    let isTimedOut = false
    const timer = setTimeout(() => {
      isTimedOut = true
      client.close()
    }, this.#timeoutMs)
    client.send(encodeCommands(commands))
    this.#replies = this.#replies.then(() => client.values(commands.length, errorOf))
    const replies = await this.#replies
      .catch((error: Error) => Promise.reject(new CliError(exitCode.failed, `${this.name} sends ${error.message}`)))
      .finally(() => clearTimeout(timer))
    if (replies.length < commands.length)
      throw new ConnectionError(
        `${this.name} ${isTimedOut ? 'has not answered (--timeout-ms)' : 'has closed the connection'}`,
      )
    return replies
  }

  close(): void {
    this.#client?.close()
  }
}
