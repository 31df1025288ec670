import type { CommandStore } from '@caskade/cluster'
import type { EncodedCommand } from '@caskade/cluster/internal'
import { ownedCopy } from '@caskade/engine'
import { needsStrongError } from '../../keyspace/bucket-table.js'
import { CommandArguments } from '../../keyspace/command-arguments.js'
import { encodeRedisCommand, readRedisCommand } from '../../keyspace/forwarded-command-format.js'
import type { ConditionalRequest } from '../../routing/multi-master/conditions/conditional-run.js'
import type { ExpiryRequest } from '../../routing/multi-master/expiry-run.js'
import type { FetchedKey } from '../../routing/multi-master/fetched-store.js'
import type { OrderedRun } from '../../routing/multi-master/ordered-run.js'
import type { QuorumAccess, QuorumOptions, QuorumRequest } from '../../routing/multi-master/quorum-run.js'
import { firstBucketOf } from '../../routing/request/request-refusal.js'
import type { Deadline } from '../../routing/request/request-timeouts.js'
import type { Command } from '../command.js'
import { CommandRequest } from '../command-request.js'
import { failureReply } from '../commands/client/failure-reply.js'
import { oneKeyOptions } from '../commands/one-key-commands.js'
import { failureMessage } from '../error-replies.js'
import { runOnKeys } from '../host/body-run.js'
import { ReplyWriter } from '../reply-writer.js'
import type { RespNode, Session } from '../sessions/session.js'
import { noReplyCodes, type PartitionReplies } from './partition-replies.js'
import { integerPrefix, SummedRun } from './summed-run.js'

type Replies = Pick<PartitionReplies, 'answered' | 'hasFailed'>

/* Scratch objects that all commands share. Their contents are valid only during one call. */
const args = new CommandArguments()
const request = new CommandRequest()
/**
 * Reply buffer that all multi-master commands share. Its size limit of 24 MiB is twice the amount that a multi-key
 * command may read.
 */
const out = new ReplyWriter(24 << 20)
/** Holds the reply to CASKADE.READ or CASKADE.WRITE, with all siblings of one record. */
const recordOut = new ReplyWriter(Number.POSITIVE_INFINITY)
const plainRead: QuorumOptions['read'] = { isPlain: true }
const headRead: QuorumOptions['read'] = { isPlain: true, isHeadOnly: true }
const okReply = Buffer.from('+OK\r\n')

/**
 * Prepares the quorum request for a command whose keys are all in multi-master buckets. `encoded` comes from
 * `encodeArguments`, `encodeRedisCommand` or `encodeForLeader`, and the reply goes to `slot`. Returns `undefined` if the command was
 * rejected and the slot is already filled.
 */
export function prepareAtQuorum(
  session: Session,
  command: Command,
  encoded: EncodedCommand | Uint8Array,
  replies: Replies,
  slot: number,
  deadline?: Deadline,
): OrderedRun | undefined {
  const { node } = session
  const range = encoded instanceof Uint8Array ? { bytes: encoded, start: 0, end: encoded.length } : encoded
  readRedisCommand(range.bytes, args, range.start)
  request.reset(session, command, args)
  if (request.keyCount > 1 && isCheckedAtLeader(node)) {
    trackWrites(session)
    return keyByKey(session, command, replies, slot, deadline)
  }
  const body = new QuorumCommand(node, command, range, replies, slot).plan()
  if (body !== undefined && request.writes) trackWrites(session)
  return body && node.router.multiMaster!.prepare(request, body, deadline)
}

/** Whether the Redis command in `request` has the access `check`, and is a conditional write to any of its keys. */
function isCheckedAtLeader({ localMember, router }: RespNode): boolean {
  if (request.command.recordSpec !== undefined || request.access !== 'check') return false
  for (let i = 0; i < request.keyCount; i++) {
    const bucket = localMember!.buckets!.multiMasterOf(args.bytes, request.keyStart(i), request.keyEnd(i))
    // The bucket may have been deleted during a long command, which the leader then refuses.
    if (bucket === undefined || router.clusterParts!.multiMaster.decidesAtLeader(bucket)) return true
  }
  return false
}

/** Prepares the deletion in `request` as one command for each key. */
function keyByKey(session: Session, command: Command, replies: Replies, slot: number, deadline?: Deadline): OrderedRun {
  const { protocol, node } = session
  const commands = Array.from({ length: request.keyCount }, (_, i) =>
    encodeRedisCommand(protocol, request.database, args, [0, request.argumentOf(i)]),
  )
  const start = (bytes: Uint8Array, answered: (reply: Uint8Array) => void, until?: Deadline): void => {
    readRedisCommand(bytes, args, 0)
    request.reset({ node, database: 0, inExecOrScript: false, transaction: undefined }, command, args)
    const asker: Replies = { hasFailed: false, answered: (_, __, reply) => answered(reply) }
    const body = new QuorumCommand(node, command, { bytes, start: 0, end: bytes.length }, asker, 0).plan()!
    node.router.multiMaster!.prepare(request, body, until).start()
  }
  const end = (reply: Uint8Array): void => {
    replies.hasFailed ||= reply[0] !== integerPrefix
    replies.answered(slot, 'ok', reply)
  }
  const key = args.view(request.argumentOf(0))
  return new SummedRun(key, deadline ?? node.localMember!.timeouts.deadline(), { commands, start, end })
}

/** Records for WAIT that the command in `request` may write its keys. */
function trackWrites({ node, bucketWrites }: Session): void {
  for (let i = 0; i < request.keyCount; i++) {
    const start = request.keyStart(i)
    const end = request.keyEnd(i)
    const bucket = node.localMember!.buckets!.multiMasterOf(args.bytes, start, end)!
    bucketWrites.add(bucket, args.bytes, start, end, request.command.recordSpec !== undefined)
  }
}

/** Points `args` at an encoded command, and makes `out` use its RESP version. */
function load(bytes: Uint8Array, start: number): void {
  readRedisCommand(bytes, args, start)
  out.protocol = bytes[start] === 3 ? 3 : 2
}

function takeReply(from = out): Uint8Array {
  const { bytes, length } = from
  const isOk = length === 5 && bytes[0] === okReply[0] && bytes[1] === okReply[1] && bytes[2] === okReply[2]
  const reply = isOk ? okReply : ownedCopy(bytes, 0, length)
  from.clear()
  return reply
}

/**
 * Runs a command as a quorum request in a multi-master bucket. A Redis command uses the same handler as in a strong
 * bucket. CASKADE.READ and CASKADE.WRITE use their `recordSpec`, because they reply with the result of the quorum.
 */
class QuorumCommand implements ExpiryRequest {
  access: QuorumAccess = 'read'
  read: QuorumOptions['read']
  write: QuorumOptions['write']
  returnsContext: boolean | undefined
  readonly #node: RespNode
  readonly #command: Command
  readonly #bytes: Uint8Array
  readonly #start: number
  readonly #end: number
  readonly #replies: Replies
  readonly #slot: number
  #reply: Uint8Array | undefined

  constructor(node: RespNode, command: Command, { bytes, start, end }: EncodedCommand, replies: Replies, slot: number) {
    this.#node = node
    this.#command = command
    this.#bytes = bytes
    this.#start = start
    this.#end = end
    this.#replies = replies
    this.#slot = slot
  }

  /** Chooses how to run the command, which must be in `request`. Returns `undefined` if it has replied with an error. */
  plan(): QuorumRequest | ConditionalRequest | undefined {
    if (this.#command.recordSpec !== undefined) return this.#planRecordCommand()
    if (this.#command.script !== undefined) return this.#planScript()
    const access = request.access!
    if (access === 'conditional' || access === 'modify' || isCheckedAtLeader(this.#node))
      return this.asConditional(access === 'modify')
    this.access = access
    if (this.#command.isPlainRead) this.read = this.#command.isHeadOnly ? headRead : plainRead
    return this
  }

  #planScript(): ConditionalRequest | undefined {
    try {
      const { isReadOnly, modifies, w } = oneKeyOptions(this.#node, [request])
      return this.#atLeader({ command: this.#bytes.subarray(this.#start, this.#end), modifies, w, isReadOnly })
    } catch (error) {
      this.failed(error)
      return undefined
    }
  }

  #planRecordCommand(): QuorumRequest | ConditionalRequest | undefined {
    const { recordSpec, arity } = this.#command
    const bucket = firstBucketOf(this.#node.localMember!.buckets!, request)!
    try {
      if (args.count !== -arity) throw needsStrongError('a batch or a transaction', bucket)
      const plan = recordSpec!.inBucket(args, bucket, this.#node.router.clusterParts!.multiMaster.hasOneOrder)
      if ('modifies' in plan) return this.#atLeader(plan)
      this.access = plan.access
      this.read = plan.read
      this.write = plan.write
      this.returnsContext = plan.returnsContext
      return this
    } catch (error) {
      this.failed(error)
      return undefined
    }
  }

  asConditional(modifies = true): ConditionalRequest {
    const { isHeadOnly } = this.#command
    return this.#atLeader({ command: this.#bytes.subarray(this.#start, this.#end), modifies, isHeadOnly, w: 0 })
  }

  #atLeader({
    command,
    modifies,
    isHeadOnly,
    w,
    isReadOnly = false,
  }: Omit<ConditionalRequest, 'replied' | 'failed'>): ConditionalRequest {
    return {
      command,
      modifies,
      isHeadOnly,
      w,
      isReadOnly,
      usesVersions: this.#command.recordSpec !== undefined,
      replied: ({ reply, written }) => {
        // The leader's handler of CASKADE.WRITE replies before the write has a version.
        if (this.#command.recordSpec === undefined || written === undefined) this.#answer(reply)
        else this.#answer(Buffer.from(`:${written.version || 1}\r\n`))
      },
      failed: (error) => this.failed(error),
    }
  }

  body(store: CommandStore, clock: () => number): boolean {
    const node = this.#node
    const command = this.#command
    load(this.#bytes, this.#start)
    if (command.recordSpec !== undefined) return command.recordSpec.runOnFetched(node, command, store, args, clock)
    const { errors } = out
    const { now, time, valueBytesMax, counters, scripts, collections } = node
    runOnKeys(node, command, { store, clock, now, time, valueBytesMax, counters, scripts, collections }, 0, args, out)
    this.#reply = takeReply()
    return out.errors === errors
  }

  succeeded(fetched: FetchedKey): void {
    this.#command.recordSpec?.replyFrom(fetched, recordOut, this.#node.time.offsetMs)
    this.#answer(this.#reply ?? takeReply(recordOut))
  }

  failed(error: unknown): void {
    const { recordSpec, name, fullName } = this.#command
    if (recordSpec !== undefined) failureReply(this.#node, name, error)(out)
    else {
      out.error(failureMessage(this.#node, fullName, error))
      this.#replies.hasFailed ||= noReplyCodes.includes(out.errorCode)
    }
    this.#answer(takeReply())
  }

  #answer(reply: Uint8Array): void {
    // `runOnKeys` counts the other commands.
    if (this.#command.recordSpec !== undefined) this.#node.statistics.add(this.#command.number, 0)
    this.#replies.answered(this.#slot, 'ok', reply)
  }
}
