import { partitionOfSlot } from '@caskade/cluster'
import { tokenKeys, tokenMs } from '@caskade/cluster/internal'
import { copyBytes, slotOfKey, valueTag } from '@caskade/engine'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import type { CommandContext } from '../../command-context.js'
import { ReplyError } from '../../record-type.js'
import { argumentsPerOperation, tail, wholeNumber, writeTail } from './record-arguments.js'

/*
 * Idempotency tokens for CASKADE.WRITE, which a client may retry on any node. A token is a lane (a client-unique name)
 * and a serial number. A lane carries one write at a time, and each write has a higher serial than the last. One
 * internal record per lane therefore suffices: it holds the latest serial and its result.
 */

const laneBytesMax = 64
/** Cached key prefixes of the records that store idempotency tokens, by partition count and then by partition. */
const prefixes = new Map<number, Uint8Array[]>()
/** Scratch buffers for the key and value of the record that stores an idempotency token. */
const key = Buffer.alloc(2 * laneBytesMax)
const value = Buffer.alloc(16)

/** Calls `run` at most once for the idempotency token of this CASKADE.WRITE. A retry returns the stored result. */
export function runOnce(
  { store, now, partitionCount = 1, localMember }: CommandContext,
  args: CommandArguments,
  run: () => number,
): number {
  const serial = wholeNumber(args, args.count - writeTail + tail.serial, 'a serial')
  const keyEnd = writeTokenKey(args, partitionCount)
  const latest = store.borrow(key, 0, keyEnd)
  if (latest !== undefined) {
    const { bytes, valueStart, valueEnd } = latest
    if (valueEnd - valueStart !== value.length)
      throw new RangeError('this idempotency token is already used by an HTTP request')
    copyBytes(bytes, valueStart, valueEnd, value, 0)
    if (value.readDoubleLE(0) === serial) return value.readDoubleLE(8)
    if (value.readDoubleLE(0) > serial)
      throw new RangeError(
        'the retried write was ignored, because this client has already made a newer write with the same ' +
          'idempotency token',
      )
  }
  // A first attempt that ran in a multi-master bucket has left no token.
  const isRetry = args.is(args.count - writeTail + tail.isRetry, '1')
  if (isRetry && localMember?.hasMovedSince?.(args.view(1), now - tokenMs))
    throw new ReplyError(
      'ERR CASKADE_UNCERTAIN the write cannot be retried safely, because its key has moved to another bucket: read ' +
        'the key to find out whether an earlier attempt was applied',
    )
  return store.atomic(() => {
    const result = run()
    // Store the result even if nothing was written. Otherwise a delayed duplicate of the command might write.
    value.writeDoubleLE(serial, 0)
    value.writeDoubleLE(result, 8)
    store.putFrom(key, 0, keyEnd, value, 0, value.length, now + tokenMs, valueTag.hidden, 0)
    return result
  })
}

/**
 * Builds the key of the internal record that stores the write's idempotency token, in the scratch buffer `key`, and
 * returns its length. The key lies in the highest-numbered partition that the write touches, because a multi-partition
 * transaction executes in that partition.
 */
function writeTokenKey(args: CommandArguments, partitions: number): number {
  const end = args.count - writeTail
  const lane = end + tail.lane
  if (args.length(lane) > laneBytesMax)
    throw new RangeError(`an idempotency token must have at most ${laneBytesMax} bytes`)
  let slot = 0
  for (let at = 1; at < end; at += argumentsPerOperation)
    slot = Math.max(slot, slotOfKey(args.bytes, args.start(at), args.end(at)))
  const prefix = (prefixes.get(partitions) ?? addPrefixes(partitions))[partitionOfSlot(slot, partitions)]!
  key.set(prefix)
  return copyBytes(args.bytes, args.start(lane), args.end(lane), key, prefix.length)
}

function addPrefixes(partitions: number): Uint8Array[] {
  const keyOf = tokenKeys(partitions)
  const all = Array.from({ length: partitions }, (_, partition) => keyOf(new Uint8Array(), partition))
  prefixes.set(partitions, all)
  return all
}
