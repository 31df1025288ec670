import type { MemberNumber } from '../../port/identity.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { bodyBytes, type CommandSink } from './command.js'
import { type CommandResponse, writeResponse } from './command-format.js'

/** Buffers the responses to forwarded commands until the peer's send queue accepts them. */
export class ResponseOutbox {
  unsentBytes = 0
  /** Unsent message bodies for each peer. A peer has several if its responses are large or have had to wait. */
  readonly #responses = new Map<MemberNumber, ByteWriter[]>()
  /** Empty writers for reuse, because allocating a writer costs more than encoding a short message. */
  readonly #bodyPool: ByteWriter[] = []

  add(to: MemberNumber, response: CommandResponse): void {
    let bodies = this.#responses.get(to)
    if (bodies === undefined) {
      bodies = []
      this.#responses.set(to, bodies)
    }
    let body = bodies.length === 0 ? undefined : bodies[bodies.length - 1]
    if (body === undefined || body.length + response.reply.length > bodyBytes) {
      body = this.#bodyPool.pop() ?? new ByteWriter()
      bodies.push(body)
    }
    const { length } = body
    writeResponse(body, response)
    this.unsentBytes += body.length - length
  }

  forget(to: MemberNumber): void {
    this.#responses.delete(to)
  }

  flush(sink: CommandSink): void {
    this.unsentBytes = 0
    for (const [to, bodies] of this.#responses) {
      const unsent = bodies.filter((body) => !sink.sendResponses(to, body.buffer.subarray(0, body.length)))
      for (const { length } of unsent) this.unsentBytes += length
      if (unsent.length > 0) this.#responses.set(to, unsent)
      else {
        this.#responses.delete(to)
        bodies[0]!.clear()
        this.#bodyPool.push(bodies[0]!)
      }
    }
  }
}
