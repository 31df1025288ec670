import type { SendCold } from '../../port/cold-messages.js'
import type { MemberNumber } from '../../port/identity.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'

const messageBytes = 64 << 10

/** Collects the entries of one type of message, so that each member gets few messages in a turn. */
export class MarkMessages {
  isEmpty = true
  readonly #deps: MultiMasterDeps
  readonly #type: number
  readonly #send: SendCold
  readonly #writers = new Map<MemberNumber, ByteWriter>()

  constructor(deps: MultiMasterDeps, type: number, send: SendCold) {
    this.#deps = deps
    this.#type = type
    this.#send = send
  }

  /** Returns the writer for the next entry. */
  to(member: MemberNumber): ByteWriter {
    if (!this.#writers.has(member)) this.#writers.set(member, new ByteWriter())
    const writer = this.#writers.get(member)!
    if (writer.length >= messageBytes) this.#flushTo(member, writer)
    this.isEmpty = false
    return writer
  }

  flush(): void {
    if (this.isEmpty) return
    this.isEmpty = true
    for (const [member, writer] of this.#writers) if (writer.length > 0) this.#flushTo(member, writer)
  }

  /** A message that finds the queue full is dropped. The marks repeat it. */
  #flushTo(member: MemberNumber, writer: ByteWriter): void {
    const peer = this.#deps.peers.of(member)
    if (peer !== undefined) this.#send(peer.queue.id, this.#type, writer.buffer.subarray(0, writer.length), true)
    writer.clear()
  }
}
