import type { NodeId } from '../port/identity.js'
import type { Now } from '../port/now.js'
import { strongType } from '../strong/commands/command-format.js'
import type { FrameHeader } from '../wire/frame-format.js'
import { messageType } from '../wire/message-type.js'

/** Clients wait for the answers to these. All other messages are sent again. */
const requestTypes: ReadonlySet<number> = new Set([
  messageType.get,
  messageType.replicate,
  messageType.forward,
  strongType.commands,
  strongType.nodeRequest,
  strongType.pageRequest,
])
const bufferedMsMax = 5000
const bufferedBytesMax = 16 << 20
/** What a request takes besides its body. */
const overheadBytes = 256

export interface EarlyRequest {
  readonly from: NodeId
  readonly header: FrameHeader
  readonly type: number
  readonly body: Uint8Array
}

/** Requests that have come before this node could answer them. Without an answer, a client would wait until its deadline. */
export class EarlyRequests {
  #buffered: (EarlyRequest & { readonly untilMs: number })[] = []
  #bytes = 0

  get isEmpty(): boolean {
    return this.#buffered.length === 0
  }

  /** Keeps a copy, if the message is a request and there is room. */
  add({ from, header, type, body }: EarlyRequest, now: Now): void {
    if (!requestTypes.has(type) || this.#bytes > bufferedBytesMax) return
    const untilMs = now.monotonicMs + bufferedMsMax
    this.#buffered.push({ from, header: { ...header }, type, body: new Uint8Array(body), untilMs })
    this.#bytes += overheadBytes + body.length
  }

  /** Removes those that are no longer early, and returns them in the order of their arrival. Old ones are dropped. */
  takeReady(isEarly: (request: EarlyRequest) => boolean, now: Now): EarlyRequest[] {
    const recent = this.#buffered.filter(({ untilMs }) => now.monotonicMs < untilMs)
    this.#buffered = recent.filter(isEarly)
    this.#bytes = this.#buffered.reduce((bytes, { body }) => bytes + overheadBytes + body.length, 0)
    return recent.filter((request) => !isEarly(request))
  }
}
