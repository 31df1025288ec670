import type { MemberNumber } from '../../port/identity.js'
import type { Bucket } from '../../port/topology.js'
import type { NamedBytes } from '../../store/replica-store.js'
import { isDeletion } from '../record/collectable.js'
import { sameBytes } from '../record/merge-records.js'
import type { MultiMasterDeps } from './multi-master-deps.js'
import { type ReplyStatus, replyStatus, statusOf } from './reply-status.js'

const prefix = 'hint/'
const pageSizeMax = 256

export interface Hint {
  readonly name: string
  readonly target: MemberNumber
  readonly partition: number
  readonly key: Uint8Array
  readonly record: Uint8Array
}

/**
 * The storage side of hinted handoff: keeps records for unreachable replicas in this node's metadata
 * (docs/internals/cluster/multi-master.md). `Minter`, `Replica` and `PartitionHandoff` add hints, and `HintReplay`
 * delivers and removes them.
 *
 * There is one hint per target and key, into which later records are merged. The total size never grows beyond
 * `hintBytesMax`.
 */
export class HintStore {
  /** Total size of the stored hints in bytes, counting both their storage keys (`Hint.name`) and their records. */
  bytes = 0
  /** Number of stored hints for each destination member. */
  targets = new Map<MemberNumber, number>()
  /** Number of hints by partition. */
  partitions = new Map<number, number>()
  readonly #deps: MultiMasterDeps

  constructor(deps: MultiMasterDeps) {
    this.#deps = deps
    this.recount()
  }

  /**
   * Rebuilds the counts from the stored hints. Call it after the store has lost writes, which may have added or removed
   * hints. After an error, the counts are unchanged.
   *
   * @throws the store's errors
   */
  recount(): void {
    const { store, config } = this.#deps
    const pageSize = Math.min(pageSizeMax, config.pageRecordsMax)
    const counts: HintCounts = { bytes: 0, targets: new Map(), partitions: new Map() }
    let page: Hint[] = []
    do {
      page = store.scanMeta(prefix, page.at(-1)?.name, pageSize).map(hintOf)
      for (const { target, partition, name, record } of page)
        count(counts, target, partition, name.length + record.length, 1)
    } while (page.length === pageSize)
    Object.assign(this, counts)
  }

  /**
   * Stores a hint, merged with any existing one for the same target and key. A nearly full disk normally accepts only
   * hints for deletions. Set `freesSpace` to store the hint anyway, if the caller will then delete its own copy of the
   * record.
   */
  add(
    target: MemberNumber,
    partition: number,
    key: Uint8Array,
    record: Uint8Array,
    bucket: Bucket,
    freesSpace = false,
  ): ReplyStatus {
    const { store, local, config } = this.#deps
    const name = `${prefixOf(target)}${hex(partition, 4)}/${key.toHex()}`
    try {
      const before = store.getMeta(name)
      const merged = before === undefined ? record : local.merge(before, record, bucket)
      if (merged === before) return replyStatus.ok
      if (store.refusesValues && !freesSpace && !isDeletion(merged, before)) return replyStatus.diskFull
      const added = merged.length + (before === undefined ? name.length : -before.length)
      if (this.bytes + added > config.hintBytesMax) return replyStatus.overloaded
      store.putMeta(name, merged)
      count(this, target, partition, added, before === undefined ? 1 : 0)
      return replyStatus.ok
    } catch (error) {
      return statusOf(error)
    }
  }

  /**
   * Returns up to `limit` hints for a target, ordered by name, starting after the name `after`.
   *
   * @throws the store's errors
   */
  page(target: MemberNumber, after: string | undefined, limit: number): Hint[] {
    return this.#deps.store.scanMeta(prefixOf(target), after, limit).map(hintOf)
  }

  /**
   * Removes a delivered hint, unless a later write has been merged into it meanwhile.
   *
   * @throws the store's errors
   */
  remove({ name, target, partition, record }: Hint): void {
    const stored = this.#deps.store.getMeta(name)
    if (stored === undefined || !sameBytes(stored, record)) return
    this.#deps.store.removeMeta(name)
    count(this, target, partition, -name.length - stored.length, -1)
  }
}

type HintCounts = Pick<HintStore, 'bytes' | 'targets' | 'partitions'>

function count(counts: HintCounts, target: MemberNumber, partition: number, bytes: number, hints: number): void {
  counts.bytes += bytes
  addCount(counts.targets, target, hints)
  addCount(counts.partitions, partition, hints)
}

function addCount(counts: Map<number, number>, id: number, delta: number): void {
  const count = (counts.get(id) ?? 0) + delta
  if (count > 0) counts.set(id, count)
  else counts.delete(id)
}

const hex = (value: number, digits: number) => value.toString(16).padStart(digits, '0')
const prefixOf = (target: MemberNumber) => `${prefix}${hex(target, 6)}/`

function hintOf({ name, bytes: record }: NamedBytes): Hint {
  const [, target, partition, key] = name.split('/')
  return {
    name,
    target: Number(`0x${target}`),
    partition: Number(`0x${partition}`),
    key: Buffer.from(key!, 'hex'),
    record,
  }
}
