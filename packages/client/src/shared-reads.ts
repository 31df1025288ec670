import type { CaskadeError } from '@caskade/engine'
import type { Connection } from './connection.js'
import { errorOf } from './errors.js'
import { type Argument, ErrorReply, type Reply } from './resp.js'

/**
 * Runs the CASKADE.HISTORY commands of many change streams on one connection. The node runs their reads in the
 * background, and one long poll collects the replies, so a read that waits delays no other.
 */
export class SharedReads {
  readonly connection: Connection
  readonly #waiting = new Map<number, { resolve(reply: Reply): void; reject(error: unknown): void }>()
  #isPolling = false

  constructor(connection: Connection) {
    this.connection = connection
  }

  async request(...args: Argument[]): Promise<Reply> {
    if (args[1] !== 'READ') return this.connection.request(...args)
    const id = (await this.connection.request(...args, 'DEFER')) as number
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, { resolve, reject })
      if (!this.#isPolling) void this.#poll()
    })
  }

  async #poll(): Promise<void> {
    this.#isPolling = true
    try {
      while (this.#waiting.size > 0) {
        const finished = await this.connection.request('CASKADE.HISTORY', 'READ', 'DEFERRED')
        for (const [id, reply] of finished as [number, Reply][]) {
          const { resolve, reject } = this.#waiting.get(id)!
          this.#waiting.delete(id)
          if (reply instanceof ErrorReply) reject(errorOf(reply))
          else resolve(reply)
        }
      }
    } catch (error) {
      this.connection.close(error as CaskadeError)
      for (const { reject } of this.#waiting.values()) reject(error)
    }
    this.#isPolling = false
  }
}
