import type { Transaction } from '@caskade/cluster'
import { tokenMs } from '@caskade/cluster/internal'
import { encodeFence } from '../../keyspace/forwarded-command-format.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../member/local-member.js'
import { partitionError } from '../request/partition-error.js'
import type { Deadline } from '../request/request-timeouts.js'
import type { Partitions } from './partitions.js'

interface RunOnceDeps {
  readonly localMember: Pick<
    LocalMember,
    'runtime' | 'partitionCount' | 'partitionOf' | 'isClosed' | 'isInMinority' | 'timeouts'
  >
  readonly partitions: Pick<Partitions, 'transact'>
}

interface OnceCommand {
  readonly keys: Transaction['keys']
  readonly command: Uint8Array
  readonly isScript?: boolean
  /** Whether to stop asking for the outcome after a failure. */
  shouldGiveUp(): boolean
}

/** Cache of the first hash tag that maps to each partition, keyed by partition count and then by partition. */
const tags = new Map<number, Map<number, string>>()

function tagOf(localMember: RunOnceDeps['localMember'], partition: number): string {
  const tagByPartition = tags.get(localMember.partitionCount) ?? new Map<number, string>()
  tags.set(localMember.partitionCount, tagByPartition)
  for (let i = 0; !tagByPartition.has(partition); i++) {
    const tag = Buffer.from(`{${i}}`)
    const found = localMember.partitionOf(tag, 0, tag.length)
    if (!tagByPartition.has(found)) tagByPartition.set(found, tag.toString())
  }
  return tagByPartition.get(partition)!
}

/** Number of request timeouts for which a node in a minority keeps trying to learn a command's outcome. */
const cutOffTimeoutsMax = 2

const hasCode = (error: unknown, ...codes: string[]) => error instanceof RequestError && codes.includes(error.code)

/**
 * Runs a writing Redis command at most once, and recovers its reply if the leader dies. A script may use undeclared
 * keys, and is resubmitted if its leader died before running it.
 *
 * `CASKADE_UNAVAILABLE` means that the command has written nothing and never will. `CASKADE_UNCERTAIN` is thrown only
 * if no leader responds for minutes, if `shouldGiveUp` returns true, if the reply was too long to store, or if this
 * node closes or stays cut off, so that the client can switch to another node.
 */
export async function runOnce(deps: RunOnceDeps, once: OnceCommand, deadline?: Deadline): Promise<Uint8Array> {
  const { localMember, partitions } = deps
  const { keys, command, isScript = false, shouldGiveUp } = once
  const { runtime } = localMember
  // A transaction is executed in the partition to which its idempotency token hashes. Prefix the token with a hash tag,
  // so that this is a partition that holds one of the command's keys.
  const home = keys.reduce((highest, { key }) => Math.max(highest, localMember.partitionOf(key, 0, key.length)), 0)
  const name = runtime.uniqueName()
  let token = Buffer.from(tagOf(localMember, home) + name)
  const tokenAt = (partition: number): Buffer => (token = Buffer.from(tagOf(localMember, partition) + name))
  const deadlineMs = runtime.nowMs() + tokenMs / 2
  try {
    const { reply } = await partitions.transact(
      { keys, command, writes: true, token, tokenAt, hasOtherKeys: isScript },
      undefined,
      deadline,
    )
    return Uint8Array.from(reply)
  } catch (error) {
    if (!hasCode(error, 'CASKADE_UNCERTAIN')) throw error
  }
  let connectedAtMs = runtime.nowMs()
  // Find out whether the command ran by sending a no-op (`encodeFence`) with the same idempotency token. If the command
  // has written, the no-op gets the command's stored reply. Otherwise the no-op consumes the token, so that the command
  // does nothing if it arrives late.
  while (runtime.nowMs() < deadlineMs && !shouldGiveUp() && !localMember.isClosed) {
    if (!localMember.isInMinority) connectedAtMs = runtime.nowMs()
    else if (runtime.nowMs() - connectedAtMs >= cutOffTimeoutsMax * localMember.timeouts.requestTimeoutMs) break
    const response = await partitions
      .transact({ keys: [], command: encodeFence(0), writes: true, token })
      .catch((error) => {
        if (!hasCode(error, 'CASKADE_UNCERTAIN', 'CASKADE_UNAVAILABLE', 'CASKADE_DISK_FULL', 'CASKADE_EXHAUSTED'))
          throw error
        return runtime.sleep(50)
      })
    if (response === undefined) continue
    // The no-op that queries the outcome returns an empty reply if the original command ran, but its reply was too long
    // to store.
    if (response.reply.length === 0) break
    // The no-op that queries the outcome returns the original command's stored reply if that command ran, and otherwise
    // a single byte. Every Redis reply is longer than one byte.
    if (response.reply.length > 1) return Uint8Array.from(response.reply)
    if (isScript && !shouldGiveUp()) return runOnce(deps, once)
    throw partitionError('unavailable')
  }
  throw partitionError('uncertain')
}
