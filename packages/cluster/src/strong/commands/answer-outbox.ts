import type { MemberNumber } from '../../port/identity.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { bodyBytes, type CommandSink } from './command.js'
import { type CommandAnswer, writeAnswer } from './command-format.js'

/** The answers to commands of other nodes, until there is room to send them. */
export class AnswerOutbox {
  unsentBytes = 0
  /** Several messages, if they are long or had to wait. */
  readonly #answers = new Map<MemberNumber, ByteWriter[]>()
  /** Empty ones for the next answers: new memory costs more than a short message. */
  readonly #spareBodies: ByteWriter[] = []

  add(to: MemberNumber, answer: CommandAnswer): void {
    let bodies = this.#answers.get(to)
    if (bodies === undefined) {
      bodies = []
      this.#answers.set(to, bodies)
    }
    let body = bodies.length === 0 ? undefined : bodies[bodies.length - 1]
    if (body === undefined || body.length + answer.reply.length > bodyBytes) {
      body = this.#spareBodies.pop() ?? new ByteWriter()
      bodies.push(body)
    }
    const { length } = body
    writeAnswer(body, answer)
    this.unsentBytes += body.length - length
  }

  forget(to: MemberNumber): void {
    this.#answers.delete(to)
  }

  flush(sink: CommandSink): void {
    this.unsentBytes = 0
    for (const [to, bodies] of this.#answers) {
      const unsent = bodies.filter((body) => !sink.sendAnswers(to, body.buffer.subarray(0, body.length)))
      for (const { length } of unsent) this.unsentBytes += length
      if (unsent.length > 0) this.#answers.set(to, unsent)
      else {
        this.#answers.delete(to)
        bodies[0]!.clear()
        this.#spareBodies.push(bodies[0]!)
      }
    }
  }
}
