import type { CoordinatedNode } from '../node/coordinated-node.js'
import type { QueuedRequest } from '../node/request-intake.js'
import type { ClientRequest } from '../port/client-request.js'
import { IdMap, idMask } from '../port/id-map.js'
import type { Now } from '../port/now.js'
import type { KeyResult, Result } from '../port/result.js'

interface PendingRequest {
  readonly request: ClientRequest
  readonly done: (result: KeyResult) => void
  result: KeyResult | undefined
  /** The next request in the queue. */
  next: PendingRequest | undefined
}

/**
 * Limits on this process's multi-master requests in flight. They are well below `requestsInFlightMax` and
 * `peerBytesMax`, which leaves capacity for requests from other nodes.
 */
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
 * Admission queue for this process's requests to multi-master buckets. The server submits requests, and `RunningNode`
 * calls `run` whenever it processes its pending work.
 *
 * Requests wait in FIFO order while too many are running. Results are delivered from `run` rather than from inside the
 * node's state machine, so a callback can safely submit the next request.
 */
export class MultiMasterRequests {
  readonly #wake: () => void
  readonly #running = new IdMap<PendingRequest>()
  #runningBytes = 0
  #first: PendingRequest | undefined
  #last: PendingRequest | undefined
  #completed: PendingRequest[] = []
  #id = 0

  /** `wake` must schedule a call of `run`. */
  constructor(wake: () => void) {
    this.#wake = wake
  }

  nextId(): number {
    this.#id = (this.#id + 1) & idMask
    return this.#id
  }

  /** Queues a single-key request, whose deadline is on the monotonic clock. `done` is called asynchronously. */
  submit(request: ClientRequest, done: PendingRequest['done']): void {
    const pending = { request, done, result: undefined, next: undefined }
    if (this.#first === undefined) this.#first = pending
    else this.#last!.next = pending
    this.#last = pending
    this.#wake()
  }

  /** Whether a write to one of the bucket's selected keys may still be acknowledged. */
  isWriting(bucket: string, isSelected: (key: Uint8Array) => boolean): boolean {
    const writes = ({ request }: PendingRequest) =>
      request.bucket === bucket && (request.type === 'put' || request.type === 'delete') && isSelected(request.key)
    for (let pending = this.#first; pending !== undefined; pending = pending.next) if (writes(pending)) return true
    return this.#running.values().some(writes)
  }

  /** Records the result of a request. Pass it as `NodeSink.reply`. */
  readonly reply = (id: number, result: Result): void => {
    const pending = this.#running.get(id)!
    this.#running.delete(id)
    this.#runningBytes -= bytesOf(pending.request)
    pending.result = result as KeyResult
    if (this.#completed.push(pending) === 1) this.#wake()
  }

  /** Delivers the results of completed requests, and starts queued ones. */
  run(node: Pick<CoordinatedNode, 'request'> & Partial<Pick<CoordinatedNode, 'node'>>, now: Now): void {
    const completed = this.#completed
    if (completed.length > 0) this.#completed = []
    for (const { done, result } of completed) done(result!)
    let unfetched: QueuedRequest | undefined = this.#first
    while (this.#first !== undefined && this.#hasCapacity) {
      const pending = this.#first
      if (pending === unfetched && pending.next !== undefined) unfetched = node.node?.prefetchWrites(pending)
      const { request } = pending
      this.#first = pending.next
      pending.next = undefined
      this.#running.add(request.id, pending)
      this.#runningBytes += bytesOf(request)
      if (request.deadlineMs <= now.monotonicMs) this.reply(request.id, tooLate)
      else node.request(request, now)
    }
  }

  get #hasCapacity(): boolean {
    return this.#running.size + this.#completed.length < runningMax && this.#runningBytes < runningBytesMax
  }
}
