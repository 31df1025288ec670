import type { NodeId } from '../port/identity.js'
import type { Now } from '../port/now.js'
import { strongType } from '../strong/commands/command-format.js'
import type { FrameHeader } from '../wire/frame-format.js'
import { messageType } from '../wire/message-type.js'

/**
 * The message types that are buffered if they arrive before this node can handle them, because a client waits for their
 * response. All other messages are resent by their senders.
 */
const requestTypes: ReadonlySet<number> = new Set([
  messageType.get,
  messageType.replicate,
  messageType.forward,
  messageType.readBlock,
  messageType.writeBlock,
  strongType.commands,
  strongType.nodeRequest,
  strongType.pageRequest,
])
const bufferedMsMax = 5000
const bufferedBytesMax = 16 << 20
/** Estimated memory of a buffered request, excluding its body. */
const overheadBytes = 256

export interface EarlyRequest {
  readonly from: NodeId
  readonly header: FrameHeader
  readonly type: number
  readonly body: Uint8Array
}

/**
 * Buffers peer requests that arrive before this node can handle them, for example during startup. If such a request
 * were dropped, its client would wait until the deadline.
 */
export class EarlyRequests {
  #buffered: (EarlyRequest & { readonly untilMs: number })[] = []
  #bytes = 0

  get isEmpty(): boolean {
    return this.#buffered.length === 0
  }

  /** Buffers a copy of the message, if the message is a request and the buffer is not full. */
  add({ from, header, type, body }: EarlyRequest, now: Now): void {
    if (!requestTypes.has(type) || this.#bytes > bufferedBytesMax) return
    const untilMs = now.monotonicMs + bufferedMsMax
    this.#buffered.push({ from, header: { ...header }, type, body: new Uint8Array(body), untilMs })
    this.#bytes += overheadBytes + body.length
  }

  /** Removes the requests that can be handled now, and returns them in arrival order. Expired requests are dropped. */
  takeReady(isEarly: (request: EarlyRequest) => boolean, now: Now): EarlyRequest[] {
    const recent = this.#buffered.filter(({ untilMs }) => now.monotonicMs < untilMs)
    this.#buffered = recent.filter(isEarly)
    this.#bytes = this.#buffered.reduce((bytes, { body }) => bytes + overheadBytes + body.length, 0)
    return recent.filter((request) => !isEarly(request))
  }
}
