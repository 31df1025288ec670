import type { Config } from '../../config/resolve-config.js'
import type { Argument } from '../../rdb/rdb-format.js'
import type { HttpRequest, HttpResponse } from '../client/node-client.js'
import type { Failover } from './failover.js'
import { RedisError, type RedisReply } from './redis-connection.js'
import { RedisLink } from './redis-link.js'

/**
 * A Redis connection with retries, used to import and export collections. If its node fails, it reconnects, to another
 * node if necessary, and selects the same database again.
 */
export class FailoverLink implements Disposable {
  readonly #config: Config
  readonly #failover: Failover
  #link: RedisLink | undefined
  #hasConnected = false
  /** The key last passed to `select`. Its prefix identifies the Redis database to select again after a reconnect. */
  #selected: Buffer | undefined

  constructor(config: Config, failover: Failover) {
    this.#config = config
    this.#failover = failover
  }

  select(stored: Buffer): Promise<Uint8Array> {
    this.#selected = stored
    return this.retry((link) => link.select(stored))
  }

  /** Runs a command with retries. Use it only for reads, because the command may run more than once. */
  call(...args: Argument[]): Promise<RedisReply> {
    return this.retry((link) => link.call(...args))
  }

  /** Sends a read to the HTTP port, with retries. */
  ask(request: HttpRequest): Promise<HttpResponse> {
    return this.#failover.read(request)
  }

  async retry<T>(attempt: (link: RedisLink) => Promise<T>): Promise<T> {
    const outcome = await this.#failover.retry(async () => {
      this.#link ??= new RedisLink(this.#config, this.#failover.leaders.fallback)
      const link = this.#link
      try {
        if (this.#selected !== undefined) await link.select(this.#selected)
        return { result: await attempt(link) }
      } catch (error) {
        this.#hasConnected ||= link.hasConnected
        if (!(error instanceof RedisError)) this[Symbol.dispose]()
        // If the node responds over HTTP but its Redis port has never connected, the port is unreachable from here, and
        // retrying would not help.
        if (!this.#hasConnected && (await link.isNodeUp())) return { error }
        throw error
      }
    })
    if ('error' in outcome) throw outcome.error
    return outcome.result
  }

  [Symbol.dispose](): void {
    this.#link?.close()
    this.#link = undefined
  }
}
