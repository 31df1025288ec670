import type { RequestRef } from '../../wire/replication-messages.js'

const longBytesMin = 8 << 20
/** The slowest rate, in bytes per millisecond, at which a record is expected to be sent, checked and stored. */
const bytesPerMs = 4 << 10

/** Returns how long a long record may take to reach a peer, or 0 for another. */
export const transferMsOf = ({ length }: Uint8Array): number => (length < longBytesMin ? 0 : length / bytesPerMs)

const nameOf = ({ requester, id }: RequestRef): number => requester * 2 ** 32 + id

/**
 * The requests whose long record is probably still on its way to a peer. Requests are repeated every 200 ms, and further
 * copies would only delay the first one's acknowledgement and all other messages.
 */
export class LongRecords {
  readonly #msLeft = new Map<number, number>()

  has(request: RequestRef): boolean {
    return this.#msLeft.size > 0 && this.#msLeft.has(nameOf(request))
  }

  /** Notes a record that has been queued, if it is long. */
  add(request: RequestRef, record: Uint8Array): void {
    const ms = transferMsOf(record)
    if (ms > 0) this.#msLeft.set(nameOf(request), ms)
  }

  delete(request: RequestRef): void {
    if (this.#msLeft.size > 0) this.#msLeft.delete(nameOf(request))
  }

  clear(): void {
    this.#msLeft.clear()
  }

  age(ms: number): void {
    for (const [name, left] of this.#msLeft)
      if (left > ms) this.#msLeft.set(name, left - ms)
      else this.#msLeft.delete(name)
  }
}
