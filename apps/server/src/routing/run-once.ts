import { type Transaction, tokenMs } from '@caskade/cluster'
import { encodeFence } from '../keyspace/forwarded-command-format.js'
import { RequestError } from '../keyspace/request-error.js'
import { partitionError } from './partition-error.js'
import type { Partitions } from './partitions.js'

/** By the number of partitions, then by partition: the first hash tag that leads there. */
const tags = new Map<number, Map<number, string>>()

function tagOf(partitions: Partitions, partition: number): string {
  const tagByPartition = tags.get(partitions.count) ?? new Map<number, string>()
  tags.set(partitions.count, tagByPartition)
  for (let i = 0; !tagByPartition.has(partition); i++) {
    const tag = Buffer.from(`{${i}}`)
    const found = partitions.of(tag, 0, tag.length)
    if (!tagByPartition.has(found)) tagByPartition.set(found, tag.toString())
  }
  return tagByPartition.get(partition)!
}

/** A node that is cut off waits for so many request timeouts to learn the outcome of a command. */
const cutOffTimeoutsMax = 2

const hasCode = (error: unknown, ...codes: string[]) => error instanceof RequestError && codes.includes(error.code)

/**
 * Runs a Redis command that writes, and finds out its reply also if its leader dies. `CASKADE_UNAVAILABLE`: it has written
 * nothing, and never will. `CASKADE_UNCERTAIN` comes only if no leader answers for minutes, after `shouldGiveUp`, or
 * if this node stays cut off, so that the client can move to another one.
 * A script may use other keys, and is sent again if its leader has died before it could run.
 */
export async function runOnce(
  partitions: Partitions,
  keys: Transaction['keys'],
  command: Uint8Array,
  shouldGiveUp: () => boolean,
  isScript = false,
): Promise<Uint8Array> {
  const { runtime } = partitions
  // A transaction runs in the partition of its token.
  const home = keys.reduce((highest, { key }) => Math.max(highest, partitions.of(key, 0, key.length)), 0)
  const name = runtime.uniqueName()
  let token = Buffer.from(tagOf(partitions, home) + name)
  const tokenAt = (partition: number): Buffer => (token = Buffer.from(tagOf(partitions, partition) + name))
  const deadlineMs = runtime.nowMs() + tokenMs / 2
  try {
    const { reply } = await partitions.transact({ keys, command, writes: true, token, tokenAt, hasOtherKeys: isScript })
    return Uint8Array.from(reply)
  } catch (error) {
    if (!hasCode(error, 'CASKADE_UNCERTAIN')) throw error
  }
  let connectedAtMs = runtime.nowMs()
  // With the same token, a fence gets the reply of the command if that has written. Otherwise it takes the token, so that the
  // command does nothing if it still arrives.
  while (runtime.nowMs() < deadlineMs && !shouldGiveUp() && !partitions.isClosed) {
    if (!partitions.isInMinority) connectedAtMs = runtime.nowMs()
    else if (runtime.nowMs() - connectedAtMs >= cutOffTimeoutsMax * partitions.requestTimeoutMs) break
    const response = await partitions
      .transact({ keys: [], command: encodeFence(0), writes: true, token })
      .catch((error) => {
        if (!hasCode(error, 'CASKADE_UNCERTAIN', 'CASKADE_UNAVAILABLE', 'CASKADE_DISK_FULL')) throw error
        return runtime.sleep(50)
      })
    if (response === undefined) continue
    // It has run, and its reply was too long to keep.
    if (response.reply.length === 0) break
    // No reply of Redis is as short as that of a fence.
    if (response.reply.length > 1) return Uint8Array.from(response.reply)
    if (isScript && !shouldGiveUp()) return runOnce(partitions, keys, command, shouldGiveUp, true)
    throw partitionError('unavailable')
  }
  throw partitionError('uncertain')
}
