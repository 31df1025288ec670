import type { CommandStore } from '@caskade/cluster'
import { ownedCopy } from '@caskade/engine'
import { CommandArguments } from '../../keyspace/command-arguments.js'
import { readRedisCommand } from '../../keyspace/forwarded-command-format.js'
import type { ConditionalRequest } from '../../routing/buckets/conditions/conditional-run.js'
import type { OrderedRun } from '../../routing/buckets/ordered-run.js'
import type { QuorumAccess, QuorumRequest } from '../../routing/buckets/quorum-run.js'
import { type BucketAccess, type Command, findCommand } from '../command.js'
import { CommandRequest } from '../command-request.js'
import { failureMessage } from '../error-replies.js'
import { runOnKeys } from '../host/body-run.js'
import { ReplyWriter } from '../reply-writer.js'
import type { RespNode, Session } from '../sessions/session.js'
import { noReplyCodes, type PartitionReplies } from './partition-replies.js'

type Replies = Pick<PartitionReplies, 'answered' | 'hasFailed'>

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
  replies: Replies,
  slot: number,
): OrderedRun | undefined {
  const { node } = session
  const { recordSpec } = command
  const own = recordSpec === undefined ? args : new CommandArguments()
  readRedisCommand(bytes, own)
  request.reset(session, command, own)
  const body =
    recordSpec === undefined
      ? requestOf(node, command, request.access!, bytes, replies, slot)
      : recordSpec.quorumRequest(node, command, own, (reply) => {
          node.statistics.add(command.number, 0)
          reply(out)
          replies.answered(slot, 'ok', takeReply())
        })
  return body && node.router.multiMaster!.prepare(request, body)
}

function requestOf(
  node: RespNode,
  command: Command,
  access: BucketAccess,
  bytes: Buffer,
  replies: Replies,
  slot: number,
): QuorumRequest | ConditionalRequest {
  return access === 'conditional' || access === 'modify'
    ? conditionalRequest(node, command, access === 'modify', bytes, replies, slot)
    : new QuorumCommand(node, command, access, bytes, replies, slot)
}

function conditionalRequest(
  node: RespNode,
  command: Command,
  modifies: boolean,
  bytes: Buffer,
  replies: Replies,
  slot: number,
): ConditionalRequest {
  return {
    command: bytes,
    modifies,
    w: 0,
    replied: ({ reply }) => replies.answered(slot, 'ok', reply),
    failed: (error) => fail(node, command, replies, slot, error),
  }
}

/** Runs an encoded command on records that a quorum read has fetched, and returns its reply. */
export function runOnFetched(
  node: RespNode,
  store: CommandStore,
  bytes: Uint8Array,
  now: number,
  command?: Command,
): Uint8Array {
  const { clock, valueBytesMax, counters, scripts, collections } = node
  readRedisCommand(bytes, args)
  out.protocol = bytes[0] === 3 ? 3 : 2
  const context = { store, clock, now, valueBytesMax, counters, scripts, collections }
  runOnKeys(node, command ?? findCommand(node, args)!, context, 0, args, out)
  return takeReply()
}

function fail(node: RespNode, command: Command, replies: Replies, slot: number, error: unknown): void {
  out.error(failureMessage(node, command.fullName, error))
  replies.hasFailed ||= noReplyCodes.includes(out.errorCode)
  replies.answered(slot, 'ok', takeReply())
}

/** Runs a Redis command as a quorum request in a multi-master bucket, with the same handler as in a strong bucket. */
class QuorumCommand implements QuorumRequest {
  readonly access: QuorumAccess
  readonly #node: RespNode
  readonly #command: Command
  readonly #bytes: Buffer
  readonly #replies: Replies
  readonly #slot: number
  #reply: Uint8Array | undefined

  constructor(node: RespNode, command: Command, access: QuorumAccess, bytes: Buffer, replies: Replies, slot: number) {
    this.access = access
    this.#node = node
    this.#command = command
    this.#bytes = bytes
    this.#replies = replies
    this.#slot = slot
  }

  body(store: CommandStore): boolean {
    const { errors } = out
    this.#reply = runOnFetched(this.#node, store, this.#bytes, this.#node.now, this.#command)
    return out.errors === errors
  }

  asConditional(): ConditionalRequest {
    return conditionalRequest(this.#node, this.#command, true, this.#bytes, this.#replies, this.#slot)
  }

  succeeded(): void {
    this.#replies.answered(this.#slot, 'ok', this.#reply!)
  }

  failed(error: unknown): void {
    fail(this.#node, this.#command, this.#replies, this.#slot, error)
  }
}

function takeReply(): Uint8Array {
  const reply = ownedCopy(out.bytes, 0, out.length)
  out.clear()
  return reply
}
