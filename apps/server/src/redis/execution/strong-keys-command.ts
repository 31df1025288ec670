import type { Asker } from '@caskade/cluster'
import { encodeRedisCommand } from '../../keyspace/forwarded-command-format.js'
import { storedKey } from '../../keyspace/keys.js'
import { outcomeOf } from '../../routing/request/partition-error.js'
import { severalPartitions } from '../../routing/request/request.js'
import type { Deadline } from '../../routing/request/request-timeouts.js'
import { confirmedKeysMin } from '../../routing/strong/confirmed-reads.js'
import type { LeaderResponse } from '../../routing/strong/partitions.js'
import { CommandRequest } from '../command-request.js'
import { failureMessage } from '../error-replies.js'
import { ReplyTooLargeError, ReplyWriter } from '../reply-writer.js'
import type { Session } from '../sessions/session.js'
import { overloadedReply, type PartitionReplies, writeMerged } from './partition-replies.js'

const noBytes = new Uint8Array()
/** Needs no limit, because a merged reply is no longer than its parts. */
const merged = new ReplyWriter(2 ** 32 - 1)

/**
 * Runs a splittable command atomically on strong keys of several partitions: as a confirmed read if it reads many keys,
 * and otherwise, or if they keep changing, as a transaction. `asker` receives the reply under `slot`.
 */
export class StrongKeysCommand {
  readonly #session: Session
  readonly #request: CommandRequest
  readonly #protocol: 2 | 3
  readonly #replies: PartitionReplies
  readonly #asker: Asker
  readonly #slot: number

  constructor(
    session: Session,
    { command, args }: CommandRequest,
    replies: PartitionReplies,
    asker: Asker,
    slot: number,
  ) {
    this.#session = session
    this.#request = new CommandRequest().reset(session, command, args.clone())
    this.#protocol = session.protocol
    this.#replies = replies
    this.#asker = asker
    this.#slot = slot
  }

  /** `bytes` is the encoded command. */
  submit(bytes: Uint8Array, deadline: Deadline | undefined): void {
    const { writes, keyCount } = this.#request
    if (writes || keyCount < confirmedKeysMin || deadline?.isOverdue === true) this.#transact(bytes, deadline)
    else
      this.#readConfirmed(deadline).then(
        (response) => {
          if (response !== undefined) this.#answer(response)
          else if (!this.#session.closed) this.#transact(bytes, deadline)
        },
        (error: unknown) => this.#fail(error),
      )
  }

  #transact(bytes: Uint8Array, deadline: Deadline | undefined): void {
    this.#session.node.router.strong!.submit(this.#request, severalPartitions, bytes, this.#asker, this.#slot, deadline)
  }

  #answer({ reply, version }: LeaderResponse): void {
    this.#asker.answered(this.#slot, 'ok', reply, version)
  }

  #fail(error: unknown): void {
    this.#asker.answered(this.#slot, outcomeOf(error), noBytes, 0)
  }

  #readConfirmed(deadline: Deadline | undefined): Promise<LeaderResponse | undefined> {
    const request = this.#request
    const { args, database, keyCount } = request
    const keys: Uint8Array[] = []
    for (let i = 0; i < keyCount; i++) {
      const key = args.view(request.argumentOf(i))
      if (key.length > 0) keys.push(database === 0 ? key : storedKey(database, key))
    }
    return this.#session.node.router.strong!.confirmedReads.run(keys, () => this.#runInParts(deadline))
  }

  /** Runs one part of the read in each partition, and merges the replies. */
  async #runInParts(deadline: Deadline | undefined): Promise<LeaderResponse> {
    const { node } = this.#session
    const request = this.#request
    const { command, args, database, keyCount } = request
    const parts = node.router.strong!.split(request)
    const tailAt = request.argumentOf(keyCount - 1) + 1
    const tail = Array.from({ length: args.count - tailAt }, (_, i) => tailAt + i)
    const commands = new Map<number, Uint8Array>()
    for (const [partition, keys] of parts) {
      const indexes = [0, ...keys.map((key) => request.argumentOf(key)), ...tail]
      commands.set(partition, encodeRedisCommand(this.#protocol, database, args, indexes))
    }
    const { outputBytesMax } = node.limits
    const received = new Map<number, Uint8Array>()
    let [bytes, heldBytes, version] = [0, 0, 0]
    let isOverloaded = false
    const onReply = (partition: number, reply: Uint8Array, partVersion: number): void => {
      version = Math.max(version, partVersion)
      bytes += reply.length
      isOverloaded ||= !node.largeReplies.hasRoomFor(reply.length)
      if (bytes > outputBytesMax || isOverloaded || this.#session.closed) return
      node.largeReplies.note(this.#replies.client, reply.length)
      received.set(partition, reply)
      heldBytes = bytes
      this.#replies.charge(reply.length)
    }
    try {
      await node.partitions!.executeEach(commands, false, onReply, deadline)
    } finally {
      this.#replies.charge(-heldBytes)
    }
    if (isOverloaded && bytes <= outputBytesMax) return { reply: overloadedReply, version }
    if (received.size < parts.size) {
      const message = failureMessage(node, command.fullName, new ReplyTooLargeError(outputBytesMax))
      return { reply: Buffer.from(`-${message}\r\n`), version }
    }
    const split = { merge: command.merge ?? 'list', parts: [...parts.values()], writes: false }
    writeMerged(
      merged,
      split,
      Array.from(parts.keys(), (partition) => received.get(partition)!),
    )
    return { reply: merged.take(), version }
  }
}
