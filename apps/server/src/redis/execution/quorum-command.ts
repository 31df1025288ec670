import type { CommandStore } from '@caskade/cluster'
import { ownedCopy } from '@caskade/engine'
import { CommandArguments } from '../../keyspace/command-arguments.js'
import { readRedisCommand } from '../../keyspace/forwarded-command-format.js'
import type { QuorumAccess, QuorumRequest, QuorumRun } from '../../routing/buckets/quorum-run.js'
import type { Command } from '../command.js'
import { CommandRequest } from '../command-request.js'
import { failureMessage } from '../error-replies.js'
import { runOnKeys } from '../host/body-run.js'
import { ReplyWriter } from '../reply-writer.js'
import type { RespNode, Session } from '../sessions/session.js'
import { noReplyCodes, type PartitionReplies } from './partition-replies.js'

/* Scratch objects that all commands share. Their contents are valid only during one call. */
const args = new CommandArguments()
const request = new CommandRequest()
/**
 * Reply buffer that all multi-master commands share. Its size limit of 24 MiB is twice the amount that a multi-key
 * command may read.
 */
const out = new ReplyWriter(24 << 20)

/**
 * Prepares the quorum request for a command whose keys are all in multi-master buckets. `bytes` comes from
 * `encodeRedisCommand`, and the reply goes to `slot`. Returns `undefined` if the command was rejected and the slot is
 * already filled.
 */
export function prepareAtQuorum(
  session: Session,
  command: Command,
  bytes: Buffer,
  replies: PartitionReplies,
  slot: number,
): QuorumRun | undefined {
  const { node } = session
  const { recordSpec } = command
  const own = recordSpec === undefined ? args : new CommandArguments()
  readRedisCommand(bytes, own)
  request.reset(session, command, own)
  const body =
    recordSpec === undefined
      ? new QuorumCommand(node, command, request.access!, bytes, replies, slot)
      : recordSpec.quorumRequest(node, command, own, (reply) => {
          node.statistics.add(command.number, 0)
          reply(out)
          replies.answered(slot, 'ok', takeReply())
        })
  return body && node.router.multiMaster!.prepare(request, body)
}

/** Runs a Redis command as a quorum request in a multi-master bucket, with the same handler as in a strong bucket. */
class QuorumCommand implements QuorumRequest {
  readonly access: QuorumAccess
  readonly #node: RespNode
  readonly #command: Command
  readonly #bytes: Buffer
  readonly #replies: PartitionReplies
  readonly #slot: number
  #reply: Uint8Array | undefined

  constructor(
    node: RespNode,
    command: Command,
    access: QuorumAccess,
    bytes: Buffer,
    replies: PartitionReplies,
    slot: number,
  ) {
    this.access = access
    this.#node = node
    this.#command = command
    this.#bytes = bytes
    this.#replies = replies
    this.#slot = slot
  }

  body(store: CommandStore): boolean {
    const { clock, now, valueBytesMax, counters, scripts, collections } = this.#node
    readRedisCommand(this.#bytes, args)
    out.protocol = this.#bytes[0] === 3 ? 3 : 2
    const { errors } = out
    const context = { store, clock, now, valueBytesMax, counters, scripts, collections }
    runOnKeys(this.#node, this.#command, context, 0, args, out)
    const hasRun = out.errors === errors
    this.#reply = takeReply()
    return hasRun
  }

  succeeded(): void {
    this.#replies.answered(this.#slot, 'ok', this.#reply!)
  }

  failed(error: unknown): void {
    out.error(failureMessage(this.#node, this.#command.fullName, error))
    this.#replies.hasFailed ||= noReplyCodes.includes(out.errorCode)
    this.#replies.answered(this.#slot, 'ok', takeReply())
  }
}

function takeReply(): Uint8Array {
  const reply = ownedCopy(out.bytes, 0, out.length)
  out.clear()
  return reply
}
