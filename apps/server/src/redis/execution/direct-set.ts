import type { DirectPut, EncodePut, Now } from '@caskade/cluster/internal'
import { argumentsOf, type CommandArguments } from '../../keyspace/command-arguments.js'
import { encodeRedisCommand } from '../../keyspace/forwarded-command-format.js'
import type { CommandRequest } from '../command-request.js'
import { addRunTime } from '../host/body-run.js'
import { readInteger } from '../integer-text.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { Session } from '../sessions/session.js'
import type { PartitionReplies } from './partition-replies.js'

const noBytes = new Uint8Array()
/** About 35 years. The handler decides whether a longer time is valid. */
const ttlMsMax = 2 ** 40

/** The replies of such a SET are the same in RESP2 and RESP3. */
const encodeSet: EncodePut = (key, value, ttlMs) =>
  encodeRedisCommand(2, 0, argumentsOf(['SET', key, value, ...(ttlMs === 0 ? [] : ['PX', String(ttlMs)])]))

const put: { -readonly [Field in keyof DirectPut]: DirectPut[Field] } = {
  bytes: noBytes,
  keyStart: 0,
  keyEnd: 0,
  valueStart: 0,
  valueEnd: 0,
  ttlMs: 0,
  encode: encodeSet,
}

/** Returns the time to live of a SET: 0 without options, and -1 unless its only option is a valid EX or PX. */
function ttlMsOf(args: CommandArguments): number {
  if (args.count === 3) return 0
  if (args.count !== 5) return -1
  const unitMs = args.is(3, 'ex') ? 1000 : Number(args.is(3, 'px'))
  const ttlMs = unitMs * readInteger(args.bytes, args.start(4), args.end(4))
  return ttlMs > 0 && ttlMs <= ttlMsMax ? ttlMs : -1
}

/**
 * Writes a SET straight into its journal entry, without running its handler, if this node leads the partition. The reply
 * is held until the commit. Returns false, without any effect, if the command must run as usual.
 */
export function setAtLeader(
  { node, deadline }: Session,
  { command, args }: CommandRequest,
  partition: number,
  replies: PartitionReplies,
  out: ReplyWriter,
  now: Now,
): boolean {
  if (command.name !== 'set') return false
  put.ttlMs = ttlMsOf(args)
  if (put.ttlMs < 0) return false
  put.bytes = args.bytes
  put.keyStart = args.start(1)
  put.keyEnd = args.end(1)
  put.valueStart = args.start(2)
  put.valueEnd = args.end(2)
  const outcome = node.partitions!.putHere(replies, replies.nextSlot, partition, put, now, deadline!)
  // Do not keep a connection's large receive buffer alive.
  put.bytes = noBytes
  if (outcome === 'submit') return false
  addRunTime(node, command, node.lastMonotonicMs)
  const start = out.length
  if (outcome === 'ran') out.ok()
  const slot = replies.add(args.end(2) - args.start(0), false, start)
  if (outcome !== 'ran') replies.answered(slot, outcome, noBytes)
  return true
}
