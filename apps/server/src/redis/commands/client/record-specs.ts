import { isContextOf, type Level, storedKey } from '@caskade/cluster/internal'
import { type MultiMasterBucket, needsStrongError, quorumAdvice } from '../../../keyspace/bucket-table.js'
import { argumentsOf, type CommandArguments } from '../../../keyspace/command-arguments.js'
import { encodeRedisCommand } from '../../../keyspace/forwarded-command-format.js'
import { loadOperations } from '../../../keyspace/key-loading.js'
import { applyWrites } from '../../../keyspace/operations.js'
import { RequestError } from '../../../keyspace/request-error.js'
import type { ConditionalWrite } from '../../../routing/multi-master/conditions/conditional-write-format.js'
import { entryOf, needsMajority, type ReadOptions, readBefore } from '../../../routing/multi-master/multi-master.js'
import type { QuorumOptions } from '../../../routing/multi-master/quorum-run.js'
import type { RecordCommandSpec } from '../../command.js'
import {
  argumentsPerOperation,
  contextPrefix,
  field,
  readTail,
  tail,
  updateLevel,
  WriteArguments,
  writeTail,
} from './record-arguments.js'
import { writeRecord } from './record-commands.js'

const levels: readonly Level[] = ['one', 'quorum', 'all', 'eventual']
const scratchOperations = new WriteArguments()

const usualRead: QuorumOptions = { access: 'read', read: { isPlain: true }, returnsContext: true }
const headRead: QuorumOptions = { ...usualRead, read: { isPlain: true, isHeadOnly: true } }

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
  inBucket(args, bucket) {
    if (args.is(2 + tail.level, 'head')) return headRead
    const quorum = args.length(2 + tail.level) === 0 ? undefined : quorumOf(args.text(2 + tail.level), bucket)
    return quorum === undefined ? usualRead : { ...usualRead, read: { ...quorum, isPlain: true } }
  },
  runOnFetched({ notifications }, command, store, args) {
    // Read the key only to emit the `keymiss` event if it is missing.
    notifications.observe(store, (view) => view.borrow(args.bytes, args.start(1), args.end(1)), { command, args })
    return false
  },
  replyFrom({ key, result }, out, offsetMs) {
    const entry = entryOf(key, result!)
    out.array(1)
    if (entry === undefined) out.array(0)
    else writeRecord(out, entry, offsetMs)
  },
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
  inBucket: writeInBucket,
  runOnFetched({ notifications }, _command, store, args, clock) {
    notifications.observe(store, (view) => applyWrites(view, scratchOperations.reset(args), clock(), true))
    return true
  },
  // Report a successful deletion as 1. A deleted key has version 0, but a reply of 0 means that there was nothing to
  // delete.
  replyFrom: ({ isWritten, result }, out) => out.integer(isWritten ? result!.version || 1 : 0),
}

/** Returns the quorum that a `level` argument asks for, or `undefined` for that of the bucket. */
function quorumOf(text: string, bucket: MultiMasterBucket): ReadOptions | undefined {
  if (text === '') return undefined
  const name = text.toLowerCase()
  // The consistency level `session` needs no special handling: with the default quorum, a read already sees everything
  // that the client has written or read.
  if (name === 'session') return undefined
  if (name === 'strong')
    throw needsStrongError('a transaction, or the consistency strong,', bucket, `for a single call ${quorumAdvice}`)
  const level = levels.find((each) => each === name)
  if (level !== undefined) return { level }
  const { n } = bucket.replication
  if (/^(0|[1-9]\d*)$/.test(text) && Number(text) <= n) return { r: Number(text) }
  throw new RangeError(`a number of replicas must be an integer from 0 to ${n}, got '${text.slice(0, 32)}'`)
}

/** Without a causal context, CASKADE.WRITE replaces all siblings, so it behaves as in a strong bucket. */
function writeInBucket(
  args: CommandArguments,
  bucket: MultiMasterBucket,
  hasOneOrder: boolean,
): QuorumOptions | Omit<ConditionalWrite, 'key'> {
  const tailAt = 1 + argumentsPerOperation
  if (args.is(tailAt + tail.isRetry, '1'))
    throw new RequestError(
      'CASKADE_UNCERTAIN',
      'the write cannot be retried safely in a multi-master bucket, because an earlier attempt may have been ' +
        'applied: read the key to find out',
    )
  const operations = scratchOperations.reset(args)
  const type = operations.typeOf(0)
  if (type === 'check') throw needsStrongError('a transaction', bucket)
  const levelText = args.length(tailAt + tail.level) === 0 ? '' : args.text(tailAt + tail.level)
  const update = levelText === '' ? null : updateLevel.exec(levelText)
  const quorum = quorumOf(update?.[1] ?? levelText, bucket)
  const condition = operations.hasCondition(0) ? args.view(1 + field.condition) : undefined
  if (condition !== undefined && condition[0] !== contextPrefix)
    return conditionalWrite(args, condition, bucket, quorum)
  const isOrdered = needsMajority(bucket, quorum?.level, quorum?.r)
  // An update need not fail after a concurrent write if its caller merges the siblings that it leaves.
  if (update !== null && isOrdered && (update[3] === undefined || bucket.replication.resolution.rule === 'lww'))
    return conditionalWrite(args, update[2]!, bucket, quorum)
  // The key has moved here since the update read it, so its version fails, and the client reads it again.
  if (
    update !== null &&
    condition !== undefined &&
    condition.length > 1 &&
    !isContextOf(condition.subarray(1), storedKey(bucket.replication.number, args.view(1)))
  )
    return conditionalWrite(args, update[2]!, bucket, quorum)
  const keepsExpiry = operations.expiryOf(0, 0) === undefined
  const access = type === 'delete' || keepsExpiry ? 'check' : 'overwrite'
  if (access === 'check' && condition === undefined && isOrdered && hasOneOrder)
    return conditionalWrite(args, '', bucket, quorum)
  if (quorum === undefined && condition === undefined) return { access }
  const { level, r: w } = quorum ?? {}
  return { access, read: readBefore(bucket, level, w), write: { level, w, context: condition?.subarray(1) } }
}

/** Converts CASKADE.WRITE to the command that the key's leader runs, which has no lane. `version` may be empty. */
function conditionalWrite(
  args: CommandArguments,
  version: Uint8Array | string,
  { replication }: MultiMasterBucket,
  quorum: ReadOptions | undefined,
): Omit<ConditionalWrite, 'key'> {
  const operation = Array.from({ length: 1 + field.condition }, (_, index) => args.view(index))
  const command = encodeRedisCommand(2, 0, argumentsOf([...operation, version, ...Array<string>(writeTail).fill('')]))
  const isHeadOnly = args.is(1 + field.action, 'delete') || undefined
  return { command, modifies: false, isHeadOnly, w: quorum?.level === 'all' ? replication.n : (quorum?.r ?? 0) }
}
