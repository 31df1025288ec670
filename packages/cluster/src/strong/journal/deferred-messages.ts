import type { MemberNumber } from '../../port/identity.js'
import { entryBytes } from './entry.js'
import type { StrongDeps } from './strong-deps.js'
import type { Append, Block, SnapshotChunk } from './strong-message.js'

/** A leader's message that makes a follower write to its store. */
export type WriteMessage = Block | Append | SnapshotChunk

/** Handles a message. Returns false if it has stopped early because the store is throttled, and must run again. */
type Handler = (from: MemberNumber, message: WriteMessage) => boolean

/** Limits the memory of the waiting messages, as a multiple of `messageBytes`. */
const messagesMax = 4
/** Estimated memory of a message, without its entries and records. */
const overheadBytes = 200

function bytesOf(message: WriteMessage): number {
  if (message.kind === 'block') return overheadBytes + message.entries.length
  const recordBytes = message.kind === 'snapshotChunk' ? message.writes.length : 0
  return message.entries.reduce((sum, entry) => sum + entryBytes(entry), overheadBytes + recordBytes)
}

/**
 * Holds back the messages that write to the store while the store is throttled, so that the throttle does not block the
 * event loop. Heartbeats and reads go on meanwhile, and the leaders slow down because their acknowledgements are late.
 *
 * To the protocol this is a slow network: the messages keep their order, and those beyond a memory limit are lost.
 */
export class DeferredMessages {
  readonly #deps: StrongDeps
  readonly #handle: Handler
  readonly #queue: { readonly from: MemberNumber; readonly message: WriteMessage; readonly bytes: number }[] = []
  #bytes = 0

  constructor(deps: StrongDeps, handle: Handler) {
    this.#deps = deps
    this.#handle = handle
  }

  /** Estimated memory of the waiting messages. */
  get bytes(): number {
    return this.#bytes
  }

  /** Handles the message now, or in a later `resume`. Its bytes must stay valid. */
  receive(from: MemberNumber, message: WriteMessage): void {
    const { store, config } = this.#deps
    if (this.#queue.length === 0 && !store.isThrottled() && this.#handle(from, message)) return
    if (this.#bytes >= messagesMax * config.messageBytes) return
    const bytes = bytesOf(message)
    this.#queue.push({ from, message, bytes })
    this.#bytes += bytes
  }

  /** Handles the oldest message, and further ones until the store is throttled. */
  resume(): void {
    const queue = this.#queue
    let count = 0
    for (const { from, message, bytes } of queue) {
      if ((count > 0 && this.#deps.store.isThrottled()) || !this.#handle(from, message)) break
      this.#bytes -= bytes
      count++
    }
    if (count > 0) queue.splice(0, count)
  }
}
