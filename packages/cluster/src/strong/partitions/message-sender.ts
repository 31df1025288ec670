import type { ConfigStep } from '../../coordination/partition-config-changes.js'
import type { SendCold } from '../../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../../port/identity.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { strongType, writeConfigStep } from '../commands/command-format.js'
import { writeStrong } from '../journal/strong-format.js'
import type { StrongMessage } from '../journal/strong-message.js'
import { type AttemptKeepalive, writeKeepalive } from '../journal/transaction-format.js'
import { type PageRequest, type PageResponse, writePageRequest, writePageResponse } from '../listing/page-format.js'

/** Size up to which snapshot chunks are batched into one frame. */
const bulkBytes = 64 << 10
/**
 * A batch of replication messages is sent as soon as it reaches this size. The batch must leave room for the next
 * message, because a single log entry with its change history records can fill most of a network frame.
 */
const messageBytesMin = 4 << 20

export interface SenderOptions {
  readonly self: MemberNumber
  readonly send: SendCold
  /** Sends a message on the separate connection for snapshots. See `NodeSink.sendBulk`. */
  readonly sendBulk?: ((to: NodeId, type: number, body: Uint8Array) => void) | undefined
}

/**
 * Encodes the messages of strong partitions and sends them to members. Methods that return a boolean return false if
 * nothing was sent.
 */
export class MessageSender {
  /** Snapshot bytes sent since startup. */
  snapshotBytes = 0
  readonly #ids: ReadonlyMap<MemberNumber, NodeId>
  readonly #options: SenderOptions
  readonly #writer = new ByteWriter()
  readonly #bulkWriter = new ByteWriter()

  constructor(ids: ReadonlyMap<MemberNumber, NodeId>, options: SenderOptions) {
    this.#ids = ids
    this.#options = options
  }

  commands(to: MemberNumber, body: Uint8Array): boolean {
    return this.#trySend(to, strongType.commands, body)
  }

  commandResponses(to: MemberNumber, body: Uint8Array): boolean {
    return this.#trySend(to, strongType.commandResponses, body)
  }

  pageRequest(to: MemberNumber, request: PageRequest): boolean {
    const body = this.#written((writer) => writePageRequest(writer, request))
    return this.#trySend(to, strongType.pageRequest, body)
  }

  pageResponse(to: MemberNumber, response: PageResponse): boolean {
    const body = this.#written((writer) => writePageResponse(writer, response))
    return this.#trySend(to, strongType.pageResponse, body)
  }

  pagePending(to: MemberNumber, id: number): void {
    this.#sendNumbered(to, strongType.pagePending, id, new Uint8Array())
  }

  nodeRequest(to: MemberNumber, id: number, request: Uint8Array): boolean {
    return this.#sendNumbered(to, strongType.nodeRequest, id, request)
  }

  nodeResponse(to: MemberNumber, id: number, response: Uint8Array): boolean {
    return this.#sendNumbered(to, strongType.nodeResponse, id, response)
  }

  /** Broadcasts to all other members that a long transaction attempt is still running. */
  keepalive(attempt: AttemptKeepalive): void {
    const { self, send } = this.#options
    const body = this.#written((writer) => writeKeepalive(writer, attempt))
    for (const [member, id] of this.#ids) if (member !== self) send(id, strongType.keepalive, body)
  }

  configSteps(proposer: MemberNumber, steps: readonly ConfigStep[]): void {
    const body = this.#written((writer) => {
      for (const step of steps) writeConfigStep(writer, step)
    })
    this.#options.send(this.#ids.get(proposer)!, strongType.configSteps, body)
  }

  replication(to: MemberNumber, messages: readonly StrongMessage[]): void {
    const id = this.#ids.get(to)
    if (id === undefined) return
    const { send, sendBulk } = this.#options
    const [writer, bulk] = [this.#writer, this.#bulkWriter]
    writer.clear()
    bulk.clear()
    for (const message of messages) {
      if (message.kind === 'snapshotChunk') this.snapshotBytes += message.writes.length
      const isBulk = sendBulk !== undefined && (message.kind === 'snapshotChunk' || message.kind === 'chunkAck')
      writeStrong(isBulk ? bulk : writer, message)
      if (bulk.length >= bulkBytes) this.#sendBulk(id)
      if (writer.length < messageBytesMin) continue
      send(id, strongType.partitions, writer.buffer.subarray(0, writer.length))
      writer.clear()
    }
    if (bulk.length > 0) this.#sendBulk(id)
    if (writer.length > 0) send(id, strongType.partitions, writer.buffer.subarray(0, writer.length))
  }

  #sendBulk(to: NodeId): void {
    const bulk = this.#bulkWriter
    this.#options.sendBulk!(to, strongType.partitions, bulk.buffer.subarray(0, bulk.length))
    bulk.clear()
  }

  /** Encodes a message body into the shared writer. The returned bytes are valid until the next message is encoded. */
  #written(write: (writer: ByteWriter) => void): Uint8Array {
    const writer = this.#writer
    writer.clear()
    write(writer)
    return writer.buffer.subarray(0, writer.length)
  }

  #sendNumbered(to: MemberNumber, type: number, id: number, bytes: Uint8Array): boolean {
    const node = this.#ids.get(to)
    if (node === undefined) return false
    const writer = this.#writer
    writer.clear()
    writer.varint(id)
    writer.bytes(bytes)
    return this.#options.send(node, type, writer.buffer.subarray(0, writer.length))
  }

  #trySend(to: MemberNumber, type: number, body: Uint8Array): boolean {
    const id = this.#ids.get(to)
    return id !== undefined && this.#options.send(id, type, body, true)
  }
}
