import { setTimeout as sleep } from 'node:timers/promises'
import { ConnectionError } from '../exit-code.js'
import { RedisError } from '../files/redis-connection.js'
import { isNotReady } from './redis-source.js'

const retryMs = 1000
/** Maximum number of consecutive retries without progress. */
const retriesMax = 120

const isTransient = (error: unknown): error is Error =>
  error instanceof ConnectionError ||
  (error instanceof RedisError &&
    (isNotReady(error.message) || /^(?:TRYAGAIN|UNCERTAIN|CLUSTERDOWN)/.test(error.message)))

/**
 * Retries an import from Redis after transient failures of the node or the source. It closes each attempt's connections
 * when the attempt ends.
 */
export class Retrier {
  /**
   * Failures since the import last made progress. `undefined` until the first successful connection: failures before
   * that are not retried, because they may be due to a wrong address.
   */
  #failures: number | undefined
  #open: { close(): void }[] = []
  readonly #print: (message: string) => void

  constructor(print: (message: string) => void) {
    this.#print = print
  }

  async run<T>(attempt: () => Promise<T>): Promise<T> {
    for (let lastMessage = ''; ; await sleep(retryMs)) {
      try {
        return await attempt()
      } catch (error) {
        if (!isTransient(error) || this.#failures === undefined || ++this.#failures > retriesMax) throw error
        if (this.#failures === 1 || error.message !== lastMessage) this.#print(`${error.message}; trying again`)
        lastMessage = error.message
      } finally {
        for (const each of this.#open.splice(0)) each.close()
      }
    }
  }

  /** Registers a connection or other resource, to be closed when the current try of the import succeeds or fails. */
  track<T extends { close(): void }>(opened: T): T {
    this.#open.push(opened)
    return opened
  }

  /** Enables retries, once both the node and the source have responded. */
  markConnected(): void {
    this.#failures ??= 0
  }

  markProgress(): void {
    this.#failures = 0
  }
}
