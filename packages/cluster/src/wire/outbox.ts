import { OwnedMemory } from '@caskade/engine'
import type { NodeId } from '../port/identity.js'
import type { NodeSink } from '../port/node-sink.js'
import { ByteWriter } from './byte-writer.js'
import {
  beginMessage,
  endMessage,
  type FrameHeader,
  frameBytesMax,
  frameHeaderBytes,
  messageHeaderBytes,
  sealFrame,
  writeFrameHeader,
} from './frame-format.js'

/**
 * A message that its sender can retry later (`canWait`) is rejected while the peer's queue is more than 1 /
 * `waitingShare` full.
 */
const waitingShare = 8

/** Shared buffers for outgoing frames, because a separate allocation would cost more than sending the frame. */
const frameMemory = new OwnedMemory(120 << 10)

/** Messages that are waiting to be sent to one peer. */
export class PeerQueue {
  readonly id: NodeId
  /** The next frame, which is sent at the end of the event loop turn. */
  readonly ready = new ByteWriter()
  /** Messages that are held back until the store writes that they depend on are durable. */
  readonly unsynced = new ByteWriter()
  /**
   * Says when the messages in `unsynced` may be sent, as a flat list of ascending (LSN, offset) pairs. Once a pair's
   * LSN is durable, the messages before its offset may be sent.
   */
  readonly marks: number[] = []
  /**
   * The queue may hold one oversized message that does not count towards its limit. This is that message's size, or 0
   * if there is none.
   */
  longBytes = 0
  /** That message's offset in `unsynced`, or -1 if it is not there. */
  longAt = -1
  isBusy = false
  /** Number of frames sent. */
  frames = 0

  constructor(id: NodeId) {
    this.id = id
  }
}

/**
 * Batches the messages of an event loop turn into one frame per peer. `MultiMasterNode` and `JoiningNode` each own an
 * outbox, and flush it in `tick`. Messages that acknowledge a write, or contain a write that a crash could still undo,
 * wait until the store is durable up to their LSN. All others are sent at the end of the turn.
 *
 * The memory for each peer is bounded. Messages that do not fit are dropped and counted, as if the network had lost
 * them, and the state machines retry or give up. A message larger than half of the limit might never fit, so one such
 * message may be queued in addition to the others.
 */
export class Outbox {
  /** Number of messages dropped because a peer's queue was full. */
  dropped = 0
  readonly #header: FrameHeader
  readonly #bytesMax: number
  /** Queues that are not empty. */
  readonly #busy: PeerQueue[] = []
  #writer = new ByteWriter(16)
  #start = 0

  /** `bytesMax` is the memory limit per peer. The caller may change `header.epoch` between event loop turns. */
  constructor(header: FrameHeader, bytesMax: number) {
    this.#header = header
    this.#bytesMax = bytesMax
  }

  /**
   * Begins a message with a body of at most `bytesMax` bytes, and returns the writer for the body. The caller must then
   * call `end`. Returns `undefined` if the queue is full. A caller that can retry later sets `canWait`, and its message
   * is then rejected once the queue is an eighth full. That leaves most of the queue to other messages.
   */
  begin(queue: PeerQueue, type: number, bytesMax: number, afterSync: boolean, canWait = false): ByteWriter | undefined {
    const waiting = queue.ready.length + queue.unsynced.length
    if (canWait && waiting > this.#bytesMax / waitingShare) return undefined
    const frameBytes = waiting + frameHeaderBytes + messageHeaderBytes + bytesMax
    const isLong = 2 * bytesMax > this.#bytesMax && queue.longBytes === 0
    if (frameBytes > frameBytesMax || (!isLong && frameBytes - queue.longBytes > this.#bytesMax)) {
      this.dropped++
      return undefined
    }
    if (isLong) {
      queue.longBytes = bytesMax
      queue.longAt = afterSync ? queue.unsynced.length : -1
    }
    if (!queue.isBusy) {
      queue.isBusy = true
      this.#busy.push(queue)
    }
    const writer = afterSync ? queue.unsynced : queue.ready
    if (!afterSync && writer.length === 0) writeFrameHeader(queue.ready, this.#header)
    this.#writer = writer
    this.#start = beginMessage(writer, type)
    return writer
  }

  end(): void {
    endMessage(this.#writer, this.#start)
  }

  /** Builds a frame with a single message, bypassing the queues. */
  bulkFrame(type: number, body: Uint8Array): Uint8Array {
    const writer = new ByteWriter(frameHeaderBytes + messageHeaderBytes + body.length)
    writeFrameHeader(writer, this.#header)
    const start = beginMessage(writer, type)
    writer.bytes(body)
    endMessage(writer, start)
    const frame = writer.buffer.subarray(0, writer.length)
    sealFrame(frame)
    return frame
  }

  /**
   * Holds back the messages that were added with `afterSync` since the previous call, until `lsn` is durable. They may
   * depend on any write up to that LSN. Call it at the end of an event loop turn, with the store's newest LSN.
   */
  mark(lsn: number): void {
    for (let i = 0; i < this.#busy.length; i++) {
      const { unsynced, marks } = this.#busy[i]!
      const end = unsynced.length
      if (end > (marks.at(-1) ?? 0)) marks.push(lsn, end)
    }
  }

  /** Sends all queued messages, except those that wait for an LSN after `durableLsn` or for a full connection. */
  flush(durableLsn: number, sink: Pick<NodeSink, 'send' | 'isFull'>): void {
    let kept = 0
    for (let i = 0; i < this.#busy.length; i++) {
      const queue = this.#busy[i]!
      if (sink.isFull?.(queue.id)) {
        this.#busy[kept++] = queue
        continue
      }
      this.#release(queue, durableLsn)
      const { ready } = queue
      if (ready.length > 0) {
        const frame = frameMemory.copy(ready.buffer, 0, ready.length)
        sealFrame(frame)
        ready.clear()
        if (queue.longAt < 0) queue.longBytes = 0
        queue.frames++
        sink.send(queue.id, frame)
      }
      if (queue.unsynced.length > 0) this.#busy[kept++] = queue
      else queue.isBusy = false
    }
    // Unlike setting `length`, `pop` keeps the array's capacity for the next flush.
    while (this.#busy.length > kept) this.#busy.pop()
  }

  #release(queue: PeerQueue, durableLsn: number): void {
    const { ready, unsynced, marks } = queue
    let released = 0
    let releasedMarks = 0
    while (releasedMarks < marks.length && marks[releasedMarks]! <= durableLsn) {
      released = marks[releasedMarks + 1]!
      releasedMarks += 2
    }
    if (released === 0) return
    if (ready.length === 0) writeFrameHeader(queue.ready, this.#header)
    ready.bytes(unsynced.buffer.subarray(0, released))
    queue.longAt = Math.max(-1, queue.longAt - released)
    marks.splice(0, releasedMarks)
    for (let i = 1; i < marks.length; i += 2) marks[i] = marks[i]! - released
    if (released === unsynced.length) unsynced.clear()
    else unsynced.discard(released)
  }
}
