import type { Bucket } from '../../port/topology.js'
import type { KeyedRecord } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import type { HintStore } from '../replication/hint-store.js'
import { isAlive, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { replyStatus } from '../replication/reply-status.js'
import { keyPrefix } from '../replication/stored-key.js'

const pageSize = 64
/** On a nearly full disk, a partition adds at most this many bytes of hints at a time. */
const fullDiskBytesMax = 512 << 10

/**
 * The moves away from a member that is out do not pull from it, so it may have the only copy of a write at the level `one` or
 * `eventual`. Before it drops a partition, it makes a hint for an owner of each record that no repair round has covered.
 * No tombstone is collected meanwhile, so that brings no deleted value back.
 */
export class PartitionHandoff {
  readonly #deps: MultiMasterDeps
  readonly #hints: HintStore
  /** Which records are being read, and the last key of them that is done. */
  #scanId = ''
  #cursor: Uint8Array | undefined
  /** Size of the other hints. */
  #earlierBytes = 0

  constructor(deps: MultiMasterDeps, hints: HintStore) {
    this.#deps = deps
    this.#hints = hints
  }

  /** Reads one page. The store makes writes durable in order, so after `done` the records may be dropped. */
  step(partition: number, bucket: Bucket): 'done' | 'more' | 'no room' {
    const { routes, self, store, local, config, sink } = this.#deps
    // The node may have missed epochs, so it cannot tell which moves have left it out.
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
      // The other half of the room is for the writes of clients.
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
