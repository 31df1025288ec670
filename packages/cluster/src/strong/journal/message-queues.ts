import type { MemberNumber } from '../../port/identity.js'
import type { JournalStorage } from './journal-storage.js'
import type { StrongSink } from './strong-deps.js'
import type { StrongMessage } from './strong-message.js'

/** Further messages that wait for a sync are dropped, as if the network had lost them. A stalled disk must not fill the memory. */
const waitingMax = 1 << 16

/** Messages to another node. */
interface Queue {
  /** They leave at the end of the turn. */
  ready: StrongMessage[]
  /** They leave once the storage has synced up to their ticket. */
  waiting: { readonly lsn: number; readonly message: StrongMessage }[]
}

/** What a turn has to say to other nodes. Each gets it in one piece. */
export class MessageQueues {
  readonly #storage: JournalStorage
  readonly #sink: StrongSink
  readonly #queues = new Map<MemberNumber, Queue>()
  /** At the last `flush`. */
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

  /** Returns whether messages still wait for a sync. */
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
