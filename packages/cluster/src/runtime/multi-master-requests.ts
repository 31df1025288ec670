import type { CoordinatedNode } from '../node/coordinated-node.js'
import type { ClientRequest } from '../port/client-request.js'
import type { Now } from '../port/now.js'
import type { KeyResult, Result } from '../port/result.js'

interface PendingRequest {
  readonly request: ClientRequest
  readonly done: (result: KeyResult) => void
  result: KeyResult | undefined
  /** The next one that waits. */
  next: PendingRequest | undefined
}

/** Well below `requestsInFlightMax` and `peerBytesMax`, which requests of other nodes need too. */
const runningMax = 1024
const runningBytesMax = 4 << 20

function bytesOf(request: ClientRequest): number {
  if (request.type !== 'put') return 0
  return request.restoredRecord?.values.reduce((sum, { value }) => sum + value.length, 0) ?? request.value.length
}

const tooLate: KeyResult = {
  status: 'error',
  code: 'CASKADE_UNAVAILABLE',
  message: 'the node was too busy to begin the request: try again',
}

/**
 * The requests of this process to multi-master buckets. They wait here while too many run, and their results are passed
 * on outside of the node's calls, so that a result can lead to the next request.
 */
export class MultiMasterRequests {
  readonly #wake: () => void
  readonly #running = new Map<number, PendingRequest>()
  #runningBytes = 0
  #first: PendingRequest | undefined
  #last: PendingRequest | undefined
  #completed: PendingRequest[] = []
  #id = 0

  /** After `wake`, `run` must be called soon. */
  constructor(wake: () => void) {
    this.#wake = wake
  }

  nextId(): number {
    this.#id = (this.#id + 1) & 0x3fff_ffff
    return this.#id
  }

  /** For one key. Its deadline is on the monotonic clock. `done` is called later. */
  submit(request: ClientRequest, done: PendingRequest['done']): void {
    const pending = { request, done, result: undefined, next: undefined }
    if (this.#first === undefined) this.#first = pending
    else this.#last!.next = pending
    this.#last = pending
    this.#wake()
  }

  /** Whether a write to the bucket may still be acknowledged. */
  isWriting(bucket: string): boolean {
    const writes = ({ request }: PendingRequest) => request.bucket === bucket && request.type !== 'get'
    for (let pending = this.#first; pending !== undefined; pending = pending.next) if (writes(pending)) return true
    return [...this.#running.values()].some(writes)
  }

  /** For `NodeSink.reply`. */
  readonly reply = (id: number, result: Result): void => {
    const pending = this.#running.get(id)!
    this.#running.delete(id)
    this.#runningBytes -= bytesOf(pending.request)
    pending.result = result as KeyResult
    if (this.#completed.push(pending) === 1) this.#wake()
  }

  /** Passes on the results, and begins waiting requests. */
  run(node: Pick<CoordinatedNode, 'request'>, now: Now): void {
    const completed = this.#completed
    if (completed.length > 0) this.#completed = []
    for (const { done, result } of completed) done(result!)
    while (this.#first !== undefined && this.#hasCapacity) {
      const pending = this.#first
      const { request } = pending
      this.#first = pending.next
      pending.next = undefined
      this.#running.set(request.id, pending)
      this.#runningBytes += bytesOf(request)
      if (request.deadlineMs <= now.monotonicMs) this.reply(request.id, tooLate)
      else node.request(request, now)
    }
  }

  get #hasCapacity(): boolean {
    return this.#running.size + this.#completed.length < runningMax && this.#runningBytes < runningBytesMax
  }
}
