import type { MemberNumber } from '../port/identity.js'
import type { Now } from '../port/now.js'
import type { Bucket } from '../port/topology.js'
import { replyStatus } from '../replication/reply-status.js'
import type { SharedParts } from '../replication/shared-parts.js'
import { isInStretch, isOneKey, joinStretches } from '../store/key-stretch.js'
import type { KeyedRecord, KeyStretch } from '../store/replica-store.js'
import { storeErrorCode } from '../store/store-error.js'
import type { AntiEntropy } from './anti-entropy.js'
import type { PartitionTrees } from './partition-trees.js'

const retryMs = 1000
/** The pause before healing is tried again if the other owners did not have all records. */
const exhaustedRetryMs = 30_000
const pageSize = 256

interface Found {
  readonly key: Uint8Array
  readonly bucket: Bucket
  record: Uint8Array
}

/**
 * Heals partitions in which a scan found unreadable records. It pulls everything from all other owners, merges what
 * they have of the damaged keys, and replaces the damaged records once all owners have answered. With fewer owners an
 * acknowledged write could be lost: the missing owner may be the only other one that has it. If another owner is
 * damaged too, it sends what it can read; otherwise both would wait for each other forever.
 *
 * Each damaged stretch is replaced by one atomic write. After a crash some stretches are replaced and the others are
 * still damaged, and the next scan finds these. Memory: the records of the damaged stretches.
 */
export class Healing {
  healed = 0
  /** Owners that are leaving and dead. Healing does not wait for them. */
  gone: () => ReadonlySet<MemberNumber> = () => new Set()
  readonly #parts: SharedParts
  readonly #trees: PartitionTrees
  readonly #pulls: AntiEntropy
  /** By partition: when to try again. */
  readonly #retryAtMs = new Map<number, number>()
  readonly #exhausted = new Set<number>()
  #looksAtMs = 0

  constructor(parts: SharedParts, trees: PartitionTrees, pulls: AntiEntropy) {
    this.#parts = parts
    this.#trees = trees
    this.#pulls = pulls
  }

  get wakeAtMs(): number {
    return this.#trees.unreadable.size === 0 ? Number.POSITIVE_INFINITY : this.#looksAtMs
  }

  /** Whether everything that the other owners have was restored, and the partition still has unreadable records. */
  isExhausted(partition: number): boolean {
    return this.#exhausted.has(partition)
  }

  onTimer(now: Now): void {
    if (now.monotonicMs < this.wakeAtMs) return
    this.#looksAtMs = now.monotonicMs + retryMs / 10
    for (const partition of this.#trees.unreadable)
      if (now.monotonicMs >= (this.#retryAtMs.get(partition) ?? 0)) this.#begin(partition, now)
  }

  /** Called when the partition can be read again. */
  recovered(partition: number): void {
    this.#exhausted.delete(partition)
    this.#retryAtMs.delete(partition)
  }

  #begin(partition: number, now: Now): void {
    const gone = this.gone()
    const others = this.#pulls.othersOf(partition).filter(({ member }) => !gone.has(member))
    this.#retryAtMs.set(partition, Number.POSITIVE_INFINITY)
    if (others.length === 0) {
      this.#retryAtMs.set(partition, now.monotonicMs + exhaustedRetryMs)
      this.#exhausted.add(partition)
      return
    }
    const found = new Map<string, Found>()
    this.#pulls.pull(
      partition,
      others,
      (isComplete, at) => {
        const isRestored = isComplete && this.#replace(partition, found)
        if (isRestored) this.#exhausted.add(partition)
        this.#retryAtMs.set(partition, at.monotonicMs + (isRestored ? exhaustedRetryMs : retryMs))
      },
      { isUrgent: true, onDamaged: (key, record, bucket) => this.#collect(found, key, record, bucket) },
    )
  }

  #collect(found: Map<string, Found>, key: Uint8Array, record: Uint8Array, bucket: Bucket): void {
    const name = nameOf(key)
    const known = found.get(name)
    if (known === undefined) found.set(name, { key: new Uint8Array(key), bucket, record: new Uint8Array(record) })
    else known.record = new Uint8Array(this.#parts.local.merge(known.record, record, bucket))
  }

  /**
   * Replaces all damage of the partition. False if not everything could be written. Scans the whole partition in one
   * turn.
   */
  #replace(partition: number, found: Map<string, Found>): boolean {
    const { local, sink } = this.#parts
    let records = 0
    let stretches = 0
    try {
      const { damaged, readable } = this.#look(partition)
      for (const stretch of damaged) {
        const rebuilt = this.#rebuilt(partition, stretch, readable, found)
        if (rebuilt === undefined) continue
        if (local.replaceStretch(partition, stretch, rebuilt) !== replyStatus.ok) return false
        records += rebuilt.length
        stretches++
      }
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
      // The store cannot read past its damage (Bitcask), so it cannot be healed.
      return storeErrorCode(error) === 'CASKADE_CORRUPTION'
    }
    // These records were damaged when they were pulled, but the scan did not pass them.
    for (const { key, record, bucket } of found.values())
      if (local.absorb(partition, key, record, bucket, true) !== replyStatus.ok) return false
    records += found.size
    this.healed += records
    sink.event('partition-healed', { partition, stretches, records })
    this.#trees.rebuild(partition)
    return true
  }

  /** The damaged stretches of the partition, and the records inside them that can still be read. */
  #look(partition: number): { damaged: KeyStretch[]; readable: KeyedRecord[] } {
    const damaged: KeyStretch[] = []
    const readable: KeyedRecord[] = []
    for (let after: Uint8Array | undefined; ; ) {
      const page = this.#parts.store.scanReadable(partition, after, pageSize)
      damaged.push(...page.damaged)
      for (const each of page.records)
        if (page.damaged.some((stretch) => isInStretch(each.key, stretch))) readable.push(each)
      if (page.upTo === undefined) return { damaged: joinStretches(damaged), readable }
      after = page.upTo
    }
  }

  /**
   * The records that replace a damaged stretch: those that can be read here, merged with those of the other owners,
   * which are taken out of `found`.
   *
   * `undefined` if the stretch is a single key that no other owner has. It must stay damaged, because reads must not
   * report it as absent. For a damaged block it is not known which keys it had, so keys that no other owner has are
   * lost.
   */
  #rebuilt(
    partition: number,
    stretch: KeyStretch,
    readable: readonly KeyedRecord[],
    found: Map<string, Found>,
  ): KeyedRecord[] | undefined {
    const { local } = this.#parts
    const own = readable.filter(({ key }) => isInStretch(key, stretch))
    const rebuilt = new Map(own.map((each) => [nameOf(each.key), each]))
    const others = [...found].filter(([, { key }]) => isInStretch(key, stretch))
    if (others.length === 0 && isOneKey(stretch)) return undefined
    for (const [name, { key, record, bucket }] of others) {
      found.delete(name)
      // The key may have been written again since it was pulled.
      const known = rebuilt.get(name)
      if (known !== undefined) rebuilt.set(name, { key, record: local.merge(known.record, record, bucket) })
      else if (!local.hasCollected(partition, record)) rebuilt.set(name, { key, record })
    }
    return [...rebuilt.values()]
  }
}

const nameOf = (key: Uint8Array) => Buffer.from(key).toString('latin1')
