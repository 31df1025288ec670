import type { Bucket } from '../../port/topology.js'
import type { KeyedRecord } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import { recordTimestampMs } from '../record/read-record.js'
import type { HintStore } from '../replication/hint-store.js'
import { isAlive, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { replyStatus } from '../replication/reply-status.js'
import { keyPrefix, leafCount, leafOfKey } from '../replication/stored-key.js'

const pageSizeMax = 64
/** On a nearly full disk, the handoff of a partition adds at most this many bytes of hints at a time. */
const fullDiskBytesMax = 512 << 10

/**
 * Preserves writes that may exist only on this node, before `PartitionDrop` drops a partition. If this node was down
 * for so long that its partitions were re-replicated, the new replicas copied nothing from it. It may thus hold the
 * only copy of a write made at the consistency level `one` or `eventual`.
 *
 * Each record that anti-entropy has not yet confirmed on all replicas is stored as a hint for a current replica. The
 * replicas purge no tombstone of the partition while such hints exist, so the hints cannot resurrect deleted values.
 */
export class PartitionHandoff {
  readonly #deps: MultiMasterDeps
  readonly #hints: HintStore
  /**
   * Identifies the running handoff scan by partition, bucket and version of the replica set. `#cursor` is the last key
   * that the scan has processed.
   */
  #scanId = ''
  #cursor: Uint8Array | undefined
  /** Total size of this node's stored hints when the running handoff scan began. */
  #earlierBytes = 0
  /** Whether the running scan has met a corrupt record. It then reads one record at a time, to get all readable ones. */
  #hasMetDamage = false

  constructor(deps: MultiMasterDeps, hints: HintStore) {
    this.#deps = deps
    this.#hints = hints
  }

  /**
   * Stores the partition's next batch of records as hints for its current replicas. Once this returns `done`, the
   * caller may delete the records without an fsync, because the store makes the hints durable before the deletion.
   */
  step(partition: number, bucket: Bucket): 'done' | 'more' | 'no room' {
    const { routes, self, local, config, handshake } = this.#deps
    // Hints are needed only if this member was ever down for so long that its partitions were re-replicated without its
    // records. It may have missed topology changes and cannot tell which partitions those were, so it then creates
    // hints for all that it drops. An isolated old copy may also have taken writes for partitions that had long moved.
    const fromMs = routes.member(self)?.outages?.times ? 0 : handshake.isolatedFromMs
    if (fromMs === undefined) return 'done'
    const { replicaEpoch, members } = routes.route(partition, bucket.n)
    const scanId = `${partition} ${bucket.number} ${replicaEpoch}`
    if (scanId !== this.#scanId)
      [this.#cursor, this.#earlierBytes, this.#hasMetDamage] = [undefined, this.#hints.bytes, false]
    this.#scanId = scanId
    const { page, isLast } = this.#nextPage(partition, bucket)
    const replica = members.find((member) => isAlive(this.#deps, member)) ?? members[0]!
    for (const { key, record } of page) {
      // Leave half of the hint capacity for client writes.
      if (this.#hints.bytes > config.hintBytesMax / 2) return 'no room'
      const isElsewhere = recordTimestampMs(record) < fromMs || local.isRepaired(partition, record, bucket)
      const freesSpace = this.#hints.bytes - this.#earlierBytes < fullDiskBytesMax
      if (!isElsewhere && this.#hints.add(replica, partition, key, record, bucket, freesSpace) !== replyStatus.ok)
        return 'no room'
      this.#cursor = key
    }
    // If the caller cannot drop the records now, the next scan reports the corrupt ones again.
    if (isLast && this.#hasMetDamage) this.#scanId = ''
    return isLast ? 'done' : 'more'
  }

  /** Reads the records after the cursor. An unreadable record's key is unknown, so the rest of its leaf is skipped. */
  #nextPage(partition: number, { number }: Bucket): { page: readonly KeyedRecord[]; isLast: boolean } {
    const { store, config, sink } = this.#deps
    for (;;) {
      const pageSize = this.#hasMetDamage ? 1 : Math.min(pageSizeMax, config.pageRecordsMax)
      let page: readonly KeyedRecord[] = []
      const error = storeErrorOf(() => {
        page = store.scan(partition, this.#cursor, pageSize, keyPrefix(number))
      })
      if (error === undefined) return { page, isLast: page.length < pageSize }
      if (this.#hasMetDamage) {
        const nextLeaf = (this.#cursor === undefined ? 0 : leafOfKey(this.#cursor)) + 1
        if (nextLeaf === leafCount) return { page, isLast: true }
        this.#cursor = keyPrefix(number, nextLeaf)
      } else sink.event('records-discarded', { partition, ranges: 1 })
      this.#hasMetDamage = true
    }
  }
}
