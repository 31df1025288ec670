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

/**
 * A pipelining connection to a Redis port, extended by `RedisLink` for a Caskade node and by `RedisSource` for an
 * import's source. It connects on first use, and never reconnects. Once it is connected, several calls may be in
 * flight. A timeout closes the connection.
 */
export abstract class RedisConnection {
  /** Describes the server in error messages. */
  abstract readonly name: string
  readonly #timeoutMs: number
  #client: RespClient | undefined
  /** Replies to the latest call. Each call chains on this promise, so that replies are read in order. */
  #replies: Promise<RedisReply[]> = Promise.resolve([])

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  get hasConnected(): boolean {
    return this.#client !== undefined
  }

  protected abstract open(): Promise<RespClient>

  /** Sends the commands that must precede all others, such as AUTH. */
  protected abstract handshake(): Promise<void>

  async call(...args: Argument[]): Promise<RedisReply> {
    return (await this.pipeline([args]))[0]!
  }

  /**
   * Sends the commands, and returns their replies. Throws the first `RedisError` among the replies, including those
   * inside an EXEC reply.
   */
  async pipeline(commands: Commands): Promise<RedisReply[]> {
    const replies = await this.tryPipeline(commands)
    const error = replies.flat().find((reply) => reply instanceof RedisError)
    if (error !== undefined) throw error
    return replies
  }

  /**
   * Sends the commands, and returns their replies. Error replies are returned as `RedisError` values instead of being
   * thrown.
   */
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
      .catch((error: Error) =>
        Promise.reject(new CliError(exitCode.failed, `${this.name} sent invalid data: ${error.message}`)),
      )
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

  [Symbol.dispose](): void {
    this.close()
  }
}
