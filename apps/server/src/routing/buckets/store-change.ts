import { indexesSpanStores, parentOf, storesUnder, WriteCursor } from '@caskade/cluster/internal'
import { firstIn, inTurns } from '@caskade/engine/internal'
import { BucketTable, bucketLabel, isMultiMaster, type MultiMasterBucket } from '../../keyspace/bucket-table.js'
import { hasKeys, intersection, isInRange, type KeyRange, rangeUnder } from '../../keyspace/keys.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../member/local-member.js'
import type { BucketKeys } from '../multi-master/bucket-keys.js'
import type { MultiMaster } from '../multi-master/multi-master.js'
import type { ClusterScans } from '../strong/cluster-scans.js'

/** A bucket that is about to be created or deleted. */
export interface BucketIntent {
  readonly prefix: string
  readonly state: 'creating' | 'deleting'
  readonly isMultiMaster: boolean
}

export interface StoreChangeDeps {
  readonly localMember: Pick<LocalMember, 'node' | 'runtime' | 'buckets' | 'isClustered' | 'livingOthers'>
  readonly scans: Pick<ClusterScans, 'list'>
  readonly multiMaster: Pick<MultiMaster, 'read'>
  readonly bucketKeys: Pick<BucketKeys, 'find'>
}

/**
 * What creating or deleting a bucket means for its keys, which pass between the bucket and its parent. Unless both are
 * strong, they have different stores, and an existing key would become invisible. `BucketSettingsWriter` uses this class to
 * refuse such a change.
 */
export class StoreChange {
  /** The bucket that stores the keys before the change, or `undefined` if the strong partitions do. */
  readonly source: MultiMasterBucket | undefined
  readonly #deps: StoreChangeDeps
  readonly #localMember: StoreChangeDeps['localMember']
  readonly #intent: BucketIntent
  readonly #prefix: Buffer
  readonly #endsMultiMaster: boolean
  /** The keys with the prefix, except those of nested buckets. */
  readonly #ranges: readonly KeyRange[]

  constructor(deps: StoreChangeDeps, intent: BucketIntent) {
    const { prefix, state } = intent
    const table = deps.localMember.buckets ?? new BucketTable({ buckets: [] })
    const parent = parentOf(table.all, prefix)
    const source = state === 'creating' ? parent : table.named(prefix)
    this.source = isMultiMaster(source) ? source : undefined
    this.#deps = deps
    this.#localMember = deps.localMember
    this.#intent = intent
    this.#prefix = Buffer.from(prefix)
    this.#endsMultiMaster = state === 'creating' ? intent.isMultiMaster : isMultiMaster(parent)
    this.#ranges = table.ownRanges(prefix)
  }

  /**
   * Throws if the change would hide a key, or put the keys of an index into two stores. With `repairs`, a multi-master
   * key is first read from all replicas, which repairs those that missed its deletion.
   */
  async check(repairs: boolean): Promise<void> {
    const { source } = this
    if (source === undefined && !this.#endsMultiMaster) return
    this.#checkIndexes()
    const key = await (source === undefined ? this.#findStrongKey() : this.#findMultiMasterKey(source, repairs))
    if (key !== undefined) throw this.#notEmpty(key)
  }

  /** An index whose keys all change their store follows them, which takes no work, because there are none. */
  #checkIndexes(): void {
    const localMember = this.#localMember
    const { topology } = localMember.node
    if (topology === undefined || indexesSpanStores(topology)) return
    const { prefix, state, isMultiMaster } = this.#intent
    const others = topology.prefixes?.filter((each) => each.prefix !== prefix) ?? []
    const buckets = state === 'deleting' ? others : [...others, { prefix, multiMaster: isMultiMaster ? 'new' : '' }]
    for (const index of topology.catalog?.value.indexes ?? []) {
      if (!this.#ranges.some((range) => hasKeys(intersection(range, rangeUnder(Buffer.from(index.prefix)))))) continue
      if (storesUnder(buckets, index.prefix).length > 1)
        throw new RequestError(
          'CASKADE_WRONG_BUCKET_KIND',
          `${state} the ${bucketLabel({ prefix })} would split the keys of the index ${index.name}, which must be ` +
            'all strong, or all in one multi-master bucket: drop the index first, or run "caskade upgrade finish"',
        )
    }
  }

  async #findStrongKey(): Promise<Uint8Array | undefined> {
    const localMember = this.#localMember
    for (const { gte, lt } of this.#ranges) {
      const range = { prefix: this.#prefix, gte, lt, limit: 1, keysOnly: true }
      if (!localMember.isClustered) {
        const found = await inTurns(localMember.runtime, firstIn(localMember.node.records, range))
        if (found !== undefined) return found.key
        continue
      }
      for (let after: Uint8Array | undefined = new Uint8Array(); after !== undefined;) {
        const page = await this.#deps.scans.list({ ...range, after })
        const cursor = new WriteCursor().begin(page.records)
        if (cursor.next()) return page.records.subarray(cursor.keyStart, cursor.keyEnd)
        after = page.last
      }
    }
    return undefined
  }

  #findMultiMasterKey(source: MultiMasterBucket, repairs: boolean): Promise<Uint8Array | undefined> {
    const { bucketKeys, multiMaster } = this.#deps
    const { livingOthers, node } = this.#localMember
    const unreachable = node.strong?.others.find((other) => !livingOthers.includes(other))
    if (unreachable !== undefined)
      throw new RequestError(
        'CASKADE_UNAVAILABLE',
        `the bucket cannot be changed while node ${unreachable} is unreachable, because that node may have ` +
          `keys of the ${bucketLabel(source)}: start it or remove it first`,
      )
    return bucketKeys.find(
      source,
      this.#prefix,
      async (key) =>
        this.#ranges.some((range) => isInRange(key, range)) &&
        (!repairs || (await multiMaster.read(source, key, { level: 'all' })).status === 'ok'),
    )
  }

  #notEmpty(key: Uint8Array): RequestError {
    const { prefix, state } = this.#intent
    const name = JSON.stringify(Buffer.from(key.subarray(0, 300)).toString())
    return new RequestError(
      'CASKADE_BUCKET_NOT_EMPTY',
      `the key ${name} exists, and ${state} the ${bucketLabel({ prefix })} would make it unreadable. ` +
        '"caskade bucket put" and "caskade bucket del" move such keys, once "caskade upgrade finish" has run',
    )
  }
}
