import type { Bucket } from '../port/topology.js'
import type { LocalReplica } from '../replication/local-replica.js'
import { type ReplyStatus, replyStatus } from '../replication/reply-status.js'
import type { SharedParts } from '../replication/shared-parts.js'
import { bucketOfKey } from '../replication/stored-key.js'
import { asker, type ReplicateMessage } from '../wire/replication-messages.js'
import { isStampedBy } from './collectable.js'
import type { RepairStamps } from './repair-stamps.js'

/**
 * Decides about a record that is stamped before this node's fence. Returns the answer if the record must not be stored,
 * `undefined` if it may be. A repair round relies on the fence: after it, no write with such a stamp may enter the
 * stores of the owners (docs/cluster/anti-entropy.md).
 *
 * - A write, or a hint of one, is refused if it contains anything new: the round would not bring it to all owners.
 * - A write-back of a read, or a hint that another node sends, only repeats what was in an owner's store before the
 *   fence. It may have been delayed for any time, though. If its key has been deleted and collected since
 *   (`LocalReplica.isObsolete`), the answer is `ok`, and nothing is stored.
 */
export function lateWrite(
  parts: SharedParts,
  stamps: RepairStamps,
  { partition, key, record, hintFor, asker: from }: ReplicateMessage,
): ReplyStatus | undefined {
  const { local, routes } = parts
  const bucket = routes.bucketNumbered(bucketOfKey(key))!
  if (from !== asker.put) return local.isObsolete(partition, key, record, bucket) ? replyStatus.ok : undefined
  if (!isStampedBy(record, stamps.fencedMs[partition]!)) return undefined
  return hintFor === 0 && knows(local, partition, key, record, bucket) ? undefined : replyStatus.overloaded
}

function knows(local: LocalReplica, partition: number, key: Uint8Array, record: Uint8Array, bucket: Bucket): boolean {
  if (local.read(partition, key) !== replyStatus.ok) return false
  const own = local.record!
  return local.merge(own, record, bucket) === own
}
