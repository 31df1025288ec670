import type { LocalMember } from '../../routing/member/local-member.js'
import type { Watcher } from './key-watch.js'
import { batchBytes, listedKeyBytes, type TrackingRequest, type TrackingResponse } from './tracking-format.js'

/** The content of one request. */
export class Batch {
  readonly forget: string[] = []
  readonly watch: string[] = []
  bytes = 0
  /** Whether the leader has responded, so that it watches each of these keys, or has reported it as changed. */
  isConfirmed = false
  readonly #ending = Promise.withResolvers<void>()
  readonly end: () => void = this.#ending.resolve
  /** Resolves when the request has ended, with or without a response. */
  readonly ended: Promise<void> = this.#ending.promise
}

export interface SubscriptionOwner extends Watcher {
  /** Reports that the subscription has ended, so that changes of its keys may be missed. */
  failed(): void
}

/**
 * A node's subscription to keys at one leader, for client tracking. `LeaderSubscribers` is the other side.
 *
 * One numbered request is in flight at a time, and changes arrive only in responses. A change therefore cannot be lost
 * unnoticed: if any response is missing, the subscription fails, and its owner invalidates all its keys.
 */
export class Subscription {
  readonly #localMember: LocalMember
  readonly #leader: number
  readonly #owner: SubscriptionOwner
  readonly #id: string
  readonly #unsent: Batch[] = []
  #sequence = 0
  #isSending = false

  constructor(localMember: LocalMember, leader: number, owner: SubscriptionOwner) {
    this.#localMember = localMember
    this.#leader = leader
    this.#owner = owner
    this.#id = localMember.runtime.uniqueName()
  }

  get isIdle(): boolean {
    return !this.#isSending
  }

  watch(key: string): Batch {
    const batch = this.#openBatch(key.length + listedKeyBytes)
    batch.watch.push(key)
    return batch
  }

  forget(key: string): void {
    this.#openBatch(key.length + listedKeyBytes).forget.push(key)
  }

  /** Fetches the changes, and renews the subscription. */
  poll(): void {
    this.#openBatch(0)
  }

  #openBatch(bytes: number): Batch {
    if ((this.#unsent.at(-1)?.bytes ?? batchBytes) >= batchBytes) this.#unsent.push(new Batch())
    const batch = this.#unsent.at(-1)!
    batch.bytes += bytes
    if (!this.#isSending) queueMicrotask(() => void this.#sendAll())
    this.#isSending = true
    return batch
  }

  async #sendAll(): Promise<void> {
    const localMember = this.#localMember
    // A read may wait for this request, and must then still have most of its time.
    const timeoutMs = localMember.timeouts.requestTimeoutMs / 4
    while (this.#unsent.length > 0) {
      const batch = this.#unsent.shift()!
      const { forget, watch } = batch
      const ids = { node: localMember.node.member, id: this.#id, sequence: this.#sequence++ }
      const request: TrackingRequest = { about: 'tracking', ...ids, forget, watch }
      const response = await localMember.peers.callMember<TrackingResponse>(this.#leader, request, timeoutMs)
      if (response === undefined) {
        this.#owner.failed()
        for (const each of [batch, ...this.#unsent.splice(0)]) each.end()
        return
      }
      batch.isConfirmed = true
      for (const [key, writer] of response.changed) this.#owner.changed(key, writer)
      if (response.hasMore) this.poll()
      // Tracked keys keep a reference to their batch.
      forget.length = watch.length = 0
      batch.end()
      // A request to this node itself does not yield to the event loop.
      if (this.#unsent.length > 0) await localMember.runtime.nextTurn()
    }
    this.#isSending = false
  }
}
