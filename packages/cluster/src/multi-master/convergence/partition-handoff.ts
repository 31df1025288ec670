import type { Bucket } from '../../port/topology.js'
import type { KeyedRecord } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import type { HintStore } from '../replication/hint-store.js'
import { isAlive, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { replyStatus } from '../replication/reply-status.js'
import { keyPrefix } from '../replication/stored-key.js'

const pageSize = 64
/** On a nearly full disk, the handoff of a partition adds at most this many bytes of hints at a time. */
const fullDiskBytesMax = 512 << 10

/**
 * Saves writes that may exist only on this node, before `PartitionDrop` drops a partition. Moves away from a member
 * that is marked out do not pull from it, so it may hold the only copy of a write at the level `one` or `eventual`.
 *
 * Each record that no repair round has covered becomes a hint for a current replica. No tombstone is collected
 * meanwhile, so the hints cannot resurrect deleted values.
 */
export class PartitionHandoff {
  readonly #deps: MultiMasterDeps
  readonly #hints: HintStore
  /** Identifies the current scan by partition, bucket and replica epoch. `#cursor` is its last processed key. */
  #scanId = ''
  #cursor: Uint8Array | undefined
  /** Total size of the hints when the current scan began. */
  #earlierBytes = 0

  constructor(deps: MultiMasterDeps, hints: HintStore) {
    this.#deps = deps
    this.#hints = hints
  }

  /**
   * Hands off one page of records. After `done`, the records may be dropped without an fsync, because the store makes
   * writes durable in order.
   */
  step(partition: number, bucket: Bucket): 'done' | 'more' | 'no room' {
    const { routes, self, store, local, config, sink } = this.#deps
    // Only a member that has been marked out needs a handoff. It may have missed epochs, so it cannot know which moves
    // skipped it.
    if (!routes.member(self)?.outages?.times) return 'done'
    const { replicaEpoch, members } = routes.route(partition, bucket.n)
    const scanId = `${partition} ${bucket.number} ${replicaEpoch}`
    if (scanId !== this.#scanId) [this.#cursor, this.#earlierBytes] = [undefined, this.#hints.bytes]
    this.#scanId = scanId
    let page: readonly KeyedRecord[] = []
    const error = storeErrorOf(() => {
      page = store.scan(partition, this.#cursor, pageSize, keyPrefix(bucket.number))
    })
    if (error !== undefined) sink.event('records-discarded', { partition, ranges: 1 })
    const replica = members.find((member) => isAlive(this.#deps, member)) ?? members[0]!
    for (const { key, record } of page) {
      // Leave half of the hint capacity for client writes.
      if (this.#hints.bytes > config.hintBytesMax / 2) return 'no room'
      const isRepaired = local.isRepaired(partition, record, bucket)
      const freesSpace = this.#hints.bytes - this.#earlierBytes < fullDiskBytesMax
      if (!isRepaired && this.#hints.add(replica, partition, key, record, bucket, freesSpace) !== replyStatus.ok)
        return 'no room'
      this.#cursor = key
    }
    return page.length < pageSize ? 'done' : 'more'
  }
}
