import type { MemberNumber } from '../../port/identity.js'
import type { JournalStorage } from './journal-storage.js'
import type { StrongSink } from './strong-deps.js'
import type { StrongMessage } from './strong-message.js'

/**
 * Maximum number of messages per peer that wait for an fsync, so that a stalled disk cannot exhaust memory. Further
 * messages are dropped, as if the network had lost them.
 */
const waitingMax = 1 << 16

/** Outgoing messages for one peer. */
interface Queue {
  /** Messages to send at the end of the event loop turn. */
  ready: StrongMessage[]
  /** Messages to send once the log is fsynced up to their LSN. */
  waiting: { readonly lsn: number; readonly message: StrongMessage }[]
}

/**
 * Buffers the outgoing messages of an event loop turn, and sends them as one batch per peer. A message with an LSN is
 * held back until the log is fsynced up to that LSN, so it never reveals state that is not durable.
 */
export class MessageQueues {
  readonly #storage: JournalStorage
  readonly #sink: StrongSink
  readonly #queues = new Map<MemberNumber, Queue>()
  /** The log's fsynced LSN at the last `flush`. */
  #syncedLsn = 0

  constructor(storage: JournalStorage, sink: StrongSink) {
    this.#storage = storage
    this.#sink = sink
  }

  add(to: MemberNumber, message: StrongMessage, lsn = 0): void {
    let queue = this.#queues.get(to)
    if (queue === undefined) {
      queue = { ready: [], waiting: [] }
      this.#queues.set(to, queue)
    }
    if (lsn <= this.#storage.syncedLsn) queue.ready.push(message)
    else if (queue.waiting.length < waitingMax) queue.waiting.push({ lsn, message })
  }

  /** Number of messages that are waiting for an fsync. */
  get waitingCount(): number {
    return [...this.#queues.values()].reduce((sum, { waiting }) => sum + waiting.length, 0)
  }

  /** Sends the messages that are ready. Returns whether any are still waiting for an fsync. */
  flush(): boolean {
    const { syncedLsn } = this.#storage
    const hasSynced = syncedLsn !== this.#syncedLsn
    this.#syncedLsn = syncedLsn
    let isWaiting = false
    for (const [to, queue] of this.#queues) {
      const { ready, waiting } = queue
      if (hasSynced && waiting.length > 0) {
        for (const { lsn, message } of waiting) if (lsn <= syncedLsn) ready.push(message)
        queue.waiting = waiting.filter(({ lsn }) => lsn > syncedLsn)
      }
      isWaiting ||= queue.waiting.length > 0
      if (ready.length === 0) continue
      queue.ready = []
      this.#sink.send(to, ready)
    }
    return isWaiting
  }
}
