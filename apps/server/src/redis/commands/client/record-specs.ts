import type { Level } from '@caskade/cluster'
import { type MultiMasterBucket, needsStrongMessage } from '../../../keyspace/bucket-table.js'
import { argumentsOf, type CommandArguments } from '../../../keyspace/command-arguments.js'
import { encodeRedisCommand } from '../../../keyspace/forwarded-command-format.js'
import { loadOperations } from '../../../keyspace/key-loading.js'
import { applyWrites } from '../../../keyspace/operations.js'
import { RequestError } from '../../../keyspace/request-error.js'
import type { ConditionalRequest } from '../../../routing/buckets/conditions/conditional-run.js'
import { entryOf, type ReadOptions, readBefore } from '../../../routing/buckets/multi-master.js'
import type { QuorumRequest } from '../../../routing/buckets/quorum-run.js'
import { type Command, keyIndexes, type QuorumNode, type RecordCommandSpec, type Reply } from '../../command.js'
import { failureReply } from './failure-reply.js'
import {
  argumentsPerOperation,
  field,
  readTail,
  tail,
  WriteArguments,
  wholeNumber,
  writeTail,
} from './record-arguments.js'
import { writeRecord } from './record-commands.js'

const levels: readonly Level[] = ['one', 'quorum', 'all', 'eventual']
const contextPrefix = 0x40
const scratchOperations = new WriteArguments()

/** A CASKADE.READ or CASKADE.WRITE for one key of a multi-master bucket. */
interface BucketCommand {
  readonly node: QuorumNode
  readonly command: Command
  readonly args: CommandArguments
  readonly bucket: MultiMasterBucket
  respond(reply: Reply): void
  failed(error: unknown): void
}

export const readSpec: RecordCommandSpec = {
  writes: () => false,
  isBlind: () => false,
  versionNeeded(args) {
    const level = args.count - readTail + tail.level
    if (args.is(level, 'eventual') || args.is(level, 'one')) return 0
    const since = args.is(level, 'session') ? Number(args.text(args.count - readTail + tail.since)) : Number.NaN
    return since >= 0 ? since : undefined
  },
  repliesWithVersion: (args) => args.length(args.count - readTail + tail.since) > 0,
  quorumRequest: forOneKey(read),
}

export const writeSpec: RecordCommandSpec = {
  writes(args) {
    const end = args.count - writeTail
    // A command with an idempotency token always writes, because it stores its result for retries.
    if (args.length(end + tail.lane) > 0) return true
    for (let at = 1; at < end; at += argumentsPerOperation) if (!args.is(at + field.action, 'check')) return true
    return false
  },
  isBlind: (args) =>
    args.length(1 + field.condition) === 0 && !args.is(1 + field.action, 'delete') && !args.is(1 + field.ttl, 'keep'),
  versionNeeded: () => undefined,
  load(loader, args) {
    try {
      return loadOperations(loader, scratchOperations.reset(args))
    } catch {
      // Skip the prefetch. The command reports its invalid arguments when it runs.
      return undefined
    }
  },
  repliesWithVersion: (args) => args.length(args.count - writeTail + tail.since) > 0,
  quorumRequest: forOneKey(write),
}

function forOneKey(
  request: (command: BucketCommand) => QuorumRequest | ConditionalRequest,
): RecordCommandSpec['quorumRequest'] {
  return (node, command, args, respond) => {
    const failed = (error: unknown) => respond(failureReply(node, command.name, error))
    const bucket = keyIndexes(command, args)
      .map((index) => node.router.multiMasterOf(args.view(index)))
      .find((each) => each !== undefined)!
    try {
      if (args.count !== -command.arity) throw wrongKind('a batch or a transaction', bucket)
      return request({ node, command, args, bucket, respond, failed })
    } catch (error) {
      failed(error)
      return undefined
    }
  }
}

const wrongKind = (what: string, bucket: MultiMasterBucket) =>
  new RequestError('CASKADE_WRONG_BUCKET_KIND', needsStrongMessage(what, bucket))

function quorumAt(args: CommandArguments, index: number, bucket: MultiMasterBucket): ReadOptions {
  // The consistency level `session` needs no special handling: with the default quorum, a read already sees everything
  // that the client has written or read.
  if (args.length(index) === 0 || args.is(index, 'session')) return {}
  if (args.is(index, 'strong')) throw wrongKind('a transaction, or the consistency strong,', bucket)
  const level = levels.find((each) => args.is(index, each))
  return level === undefined ? { r: wholeNumber(args, index, 'a number of owners', bucket.replication.n) } : { level }
}

function read({ node, command, args, bucket, respond, failed }: BucketCommand): QuorumRequest {
  return {
    access: 'read',
    returnsContext: true,
    read: quorumAt(args, 2 + tail.level, bucket),
    body(store) {
      // Read the key only to emit the `keymiss` event if it is missing.
      node.notifications.observe(store, (view) => view.borrow(args.bytes, args.start(1), args.end(1)), {
        command,
        args,
      })
      return false
    },
    succeeded(fetched) {
      const entry = entryOf(fetched.key, fetched.result!)
      respond((out) => {
        out.array(1)
        if (entry === undefined) out.array(0)
        else writeRecord(out, entry)
      })
    },
    failed,
  }
}

/**
 * Builds the quorum request for CASKADE.WRITE. Without a causal context, the write replaces all siblings that a read
 * finds, so it behaves as in a strong bucket.
 */
function write(request: BucketCommand): QuorumRequest | ConditionalRequest {
  const { node, args, bucket, respond, failed } = request
  const tailAt = 1 + argumentsPerOperation
  if (args.is(tailAt + tail.isRetry, '1'))
    throw new RequestError('CASKADE_UNCERTAIN', 'the write may have been made, and a multi-master bucket cannot tell')
  const operations = new WriteArguments().reset(args)
  const type = operations.typeOf(0)
  const condition = args.view(1 + field.condition)
  const context = condition[0] === contextPrefix ? condition.subarray(1) : undefined
  if (type === 'check') throw wrongKind('a transaction', bucket)
  const quorum = quorumAt(args, tailAt + tail.level, bucket)
  if (condition.length > 0 && context === undefined)
    return conditionalWrite(request, quorum.level === 'all' ? bucket.replication.n : (quorum.r ?? 0))
  const keepsExpiry = operations.expiryOf(0, 0) === undefined
  return {
    access: type === 'delete' || keepsExpiry ? 'replace' : 'overwrite',
    read: readBefore(bucket, quorum.level, quorum.r),
    write: { level: quorum.level, w: quorum.r, context },
    body(store) {
      node.notifications.observe(store, (view) => applyWrites(view, operations, node.clock(), true))
      return true
    },
    succeeded(fetched) {
      // Report a successful deletion as 1. A deleted key has version 0, but a reply of 0 means that there was nothing
      // to delete.
      const version = fetched.isWritten ? fetched.result!.version || 1 : 0
      respond((out) => out.integer(version))
    },
    failed,
  }
}

/** Builds the request for CASKADE.WRITE with a version condition, which the key's leader runs without the lane. */
function conditionalWrite({ args, respond, failed }: BucketCommand, w: number): ConditionalRequest {
  const operation = Array.from({ length: 1 + argumentsPerOperation }, (_, index) => args.view(index))
  return {
    command: encodeRedisCommand(2, 0, argumentsOf([...operation, ...Array<string>(writeTail).fill('')])),
    modifies: false,
    w,
    // The leader's handler replies before the write has a version.
    replied: ({ reply, written }) => respond((out) => (written ? out.integer(written.version || 1) : out.raw(reply))),
    failed,
  }
}
