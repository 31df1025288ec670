import { invariant } from '@caskade/engine/internal'
import { keysUnder } from '../../acl-checks.js'
import type { Reply } from '../../command.js'
import type { Session } from '../../sessions/session.js'
import { resultRefusal } from '../../sessions/session-acl.js'
import { LongPoll, replyBytesMax } from './long-poll.js'

/** Approximate memory of a read that waits, without its arguments. */
const readBytes = 4000

export interface SizedReply {
  readonly reply: Reply
  readonly bytes: number
}

const bySession = new WeakMap<Session, DeferredReads>()

/** The history reads that run in the background of one connection, so that many change streams can share it. */
export class DeferredReads {
  readonly #session: Session
  readonly #poll: LongPoll
  readonly #finished: (SizedReply & { readonly id: number; readonly prefix: Uint8Array })[] = []
  #lastId = 0
  #bytes = 0

  static of(session: Session): DeferredReads {
    if (!bySession.has(session)) bySession.set(session, new DeferredReads(session))
    return bySession.get(session)!
  }

  private constructor(session: Session) {
    this.#session = session
    this.#poll = new LongPoll(session)
  }

  /** Returns the id under which `take` will report the read, whose promise must not reject. */
  add(read: Promise<SizedReply>, prefix: Uint8Array, cursorBytes: number): number {
    const id = ++this.#lastId
    this.#count(readBytes + prefix.length + cursorBytes)
    void read.then((result) => {
      this.#finished.push({ id, prefix, reply: result.reply, bytes: readBytes + prefix.length + result.bytes })
      this.#count(result.bytes - cursorBytes)
      this.#poll.wake()
    })
    return id
  }

  /** Removes the oldest finished reads, and replies with the id and the reply of each. Waits briefly if there are none. */
  async take(): Promise<Reply> {
    if (this.#finished.length === 0) await this.#poll.wait()
    let [count, bytes] = [0, 0]
    while (count < this.#finished.length && bytes < replyBytesMax) bytes += this.#finished[count++]!.bytes
    const taken = this.#finished.splice(0, count)
    this.#count(-bytes)
    return (out) => {
      out.array(taken.length)
      for (const { id, prefix, reply } of taken) {
        out.array(2)
        out.integer(id)
        const refusal = resultRefusal(this.#session, 'caskade.history|read', keysUnder(prefix))
        if (refusal === undefined) reply(out)
        else out.error(refusal)
      }
    }
  }

  #count(bytes: number): void {
    invariant(this.#bytes + bytes >= 0, 'deferred reads cannot release %s of their %s bytes', -bytes, this.#bytes)
    this.#bytes += bytes
    if (!this.#session.closed) this.#session.setPendingBytes(this.#bytes)
  }
}
