import { encodeCommands, type RespClient, type RespValue } from '@caskade/client/internal'
import type { Argument } from '../../rdb/rdb-format.js'
import { CliError, ConnectionError, exitCode } from '../exit-code.js'

export type Answer = RespValue<RedisError>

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
  #replies: Promise<Answer[]> = Promise.resolve([])

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  get hasConnected(): boolean {
    return this.#client !== undefined
  }

  protected abstract open(): Promise<RespClient>

  /** Sends what comes before all other commands. */
  protected abstract begin(): Promise<void>

  async call(...words: Argument[]): Promise<Answer> {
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
      await this.begin()
    }
    const client = this.#client
    let isLate = false
    const timer = setTimeout(() => {
      isLate = true
      client.close()
    }, this.#timeoutMs)
    client.send(encodeCommands(commands))
    this.#replies = this.#replies.then(() => client.values(commands.length, errorOf))
    const replies = await this.#replies
      .catch((error: Error) => Promise.reject(new CliError(exitCode.failed, `${this.name} sends ${error.message}`)))
      .finally(() => clearTimeout(timer))
    if (replies.length < commands.length)
      throw new ConnectionError(
        `${this.name} ${isLate ? 'has not answered (--timeout-ms)' : 'has closed the connection'}`,
      )
    return replies
  }

  close(): void {
    this.#client?.close()
  }
}
