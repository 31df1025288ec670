import { gates, parentOf, topologyLimits } from '@caskade/cluster/internal'
import type { BucketLimit } from '@caskade/engine'
import type { DatabaseEnv } from '@caskade/engine/internal'
import { bucketLabel, isMultiMaster, type KeyBucket } from '../../keyspace/bucket-table.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../member/local-member.js'
import { requireGate } from '../member/protocol-gate.js'
import type { BucketResponse, BucketSettings, MovePlan } from './bucket-schema.js'
import { noSuchBucket } from './bucket-settings.js'
import { describeBucket, replicationOf } from './settings-rules.js'

export interface LimitedBucketsDeps {
  readonly localMember: Pick<LocalMember, 'node' | 'buckets' | 'isClustered'>
  /** See `BucketMoves`. */
  readonly bucketMoves: {
    put(prefix: string, settings: BucketSettings, mayMove: boolean): Promise<BucketResponse>
    delete(prefix: string): Promise<boolean>
    plan(prefix: string, settings: BucketSettings | undefined, unplaced: readonly string[]): Promise<MovePlan>
  }
}

const refusal = (message: string): RequestError => new RequestError('CASKADE_BAD_REQUEST', message)
const isNestedIn = (outer: string, prefix: string): boolean => prefix !== outer && prefix.startsWith(outer)

/**
 * The buckets as clients see and change them: those of the topology, with their size limits. The limits are in the
 * catalog, so a strong bucket that has only a limit needs no cluster. It enters the topology before a bucket around it changes.
 */
export class LimitedBuckets {
  readonly #env: DatabaseEnv
  readonly #deps: LimitedBucketsDeps | undefined

  /** `deps` is `undefined` if the node cannot be part of a cluster. */
  constructor(env: DatabaseEnv, deps: LimitedBucketsDeps | undefined) {
    this.#env = env
    this.#deps = deps
  }

  get #limits(): readonly BucketLimit[] {
    return this.#env.catalog?.bucketLimits ?? []
  }

  get #placed(): readonly KeyBucket[] {
    return this.#deps?.localMember.buckets?.all ?? []
  }

  /** The prefixes of the strong buckets that only the catalog has. */
  get #unplaced(): string[] {
    const placed = this.#placed
    return this.#limits
      .map(({ prefix }) => prefix)
      .filter((prefix) => placed.every((each) => each.prefix !== prefix) && !isMultiMaster(parentOf(placed, prefix)))
  }

  get #writer(): LimitedBucketsDeps['bucketMoves'] {
    if (this.#deps !== undefined) return this.#deps.bucketMoves
    throw refusal(
      'buckets need cluster support, which this node lacks: start it with --store lsm and a --peer-port that is not in use',
    )
  }

  /** All buckets, sorted by prefix. */
  get all(): BucketResponse[] {
    const move = this.#deps?.localMember.buckets?.move
    return [...this.#placed.map((bucket) => describeBucket(bucket, move)), ...this.#unplaced.map(plainBucket)]
      .map((bucket) => this.#withLimit(bucket))
      .sort((a, b) => Buffer.from(a.prefix).compare(Buffer.from(b.prefix)))
  }

  named(prefix: string): BucketResponse | undefined {
    return this.all.find((each) => each.prefix === prefix)
  }

  #withLimit(bucket: BucketResponse): BucketResponse {
    const limit = this.#limits.find(({ prefix }) => prefix === bucket.prefix)
    return limit === undefined ? bucket : { ...bucket, maxBytes: limit.maxBytes }
  }

  /** Creates the bucket, or changes it. A `maxBytes` of 0 removes its limit. Keys move only with `mayMove`. */
  async put(prefix: string, { maxBytes, ...requested }: BucketSettings, mayMove = false): Promise<BucketResponse> {
    const current = this.named(prefix)
    const kind = requested.kind ?? current?.kind
    const limit = maxBytes ?? current?.maxBytes ?? 0
    if (limit > 0) this.#checkLimit(prefix, kind, maxBytes === undefined)
    const isUnplaced = this.#unplaced.includes(prefix)
    const settings = isUnplaced && kind !== undefined ? { ...requested, kind } : requested
    const { kind: _, ttlSeconds, ...others } = settings
    const isPlain = kind === 'strong' && !ttlSeconds && Object.keys(others).length === 0
    // Without its limit, such a bucket ends, unless its keys would then be evicted under another limit.
    const needsNoPlace = limit > 0 || (isUnplaced && parentOf(this.all, prefix)?.maxBytes === undefined)
    const staysAlone = this.#deps?.localMember.isClustered !== true && isPlain && needsNoPlace
    const bucket = staysAlone ? plainBucket(prefix) : await this.#place(prefix, settings, mayMove)
    await this.#store(prefix, maxBytes)
    return this.#withLimit(bucket)
  }

  /** Says which keys `put` would move, or without `settings`, `delete`. */
  async plan(prefix: string, settings: BucketSettings | undefined): Promise<MovePlan> {
    const current = this.named(prefix)
    const { maxBytes, ...requested } = settings ?? {}
    if (settings === undefined) this.#checkDeletion(prefix)
    else if ((maxBytes ?? current?.maxBytes ?? 0) > 0)
      this.#checkLimit(prefix, settings.kind ?? current?.kind, maxBytes === undefined)
    return this.#writer.plan(prefix, settings && requested, this.#unplaced)
  }

  #checkLimit(prefix: string, kind: BucketSettings['kind'], isExisting: boolean): void {
    const label = bucketLabel({ prefix })
    if (kind === 'multi-master')
      throw new RequestError(
        'CASKADE_WRONG_BUCKET_KIND',
        isExisting
          ? `the ${label} has a size limit, but multi-master keys are never evicted: to remove the limit, add --max-bytes 0 (maxBytes)`
          : `multi-master keys are never evicted, so the ${label} cannot have a size limit: add --kind strong, or give its keys an expiry`,
      )
    if (this.#limits.filter((each) => each.prefix !== prefix).length >= topologyLimits.prefixes)
      throw refusal(`at most ${topologyLimits.prefixes} buckets can have a size limit`)
    const localMember = this.#deps?.localMember
    if (localMember?.isClustered) requireGate(localMember, gates.bucketLimits, 'size limits of buckets')
  }

  /** Puts a bucket into the topology, after the limited buckets inside it, whose keys it would otherwise take. */
  async #place(prefix: string, settings: BucketSettings, mayMove: boolean): Promise<BucketResponse> {
    const writer = this.#writer
    const inner = this.#unplaced.filter((each) => isNestedIn(prefix, each))
    // Invalid settings must not turn the node into a cluster.
    if (inner.length > 0 && this.#placed.every((each) => each.prefix !== prefix))
      replicationOf(settings, this.#deps!.localMember.node.settings.replicas)
    for (const each of inner) await writer.put(each, { kind: 'strong' }, false)
    return writer.put(prefix, settings, mayMove)
  }

  #checkDeletion(prefix: string): void {
    const isPlaced = this.#placed.some((each) => each.prefix === prefix)
    const hasLimit = this.#limits.some((each) => each.prefix === prefix)
    if (!isPlaced && !hasLimit) throw noSuchBucket(prefix)
    const parent = parentOf(this.all, prefix)
    if (!hasLimit && parent?.maxBytes !== undefined)
      throw refusal(
        `the keys of the ${bucketLabel({ prefix })} would pass to the ${bucketLabel(parent)}, whose size limit could ` +
          'evict them: remove that limit first, or give this bucket one too',
      )
  }

  /** Resolves to whether its keys are still moving. */
  async delete(prefix: string): Promise<boolean> {
    this.#checkDeletion(prefix)
    let isMoving = false
    if (this.#placed.some((each) => each.prefix === prefix)) {
      for (const each of this.#unplaced)
        if (isNestedIn(prefix, each)) await this.#writer.put(each, { kind: 'strong' }, false)
      isMoving = await this.#writer.delete(prefix)
    }
    await this.#store(prefix, 0)
    return isMoving
  }

  /**
   * Stores the limit of a bucket that has just changed, unless `maxBytes` is `undefined`. The limits around it note whether
   * it exists, because a restored copy has the catalog before it has the buckets.
   */
  async #store(prefix: string, maxBytes: number | undefined): Promise<void> {
    const placed = this.#placed.map((each) => each.prefix)
    const edit = (limits: readonly BucketLimit[]): BucketLimit[] => [
      ...limits.flatMap((limit) => {
        if (limit.prefix === prefix && maxBytes !== undefined) return []
        if (!isNestedIn(limit.prefix, prefix)) return limit
        const others = limit.nested?.filter((each) => each !== prefix) ?? []
        return { ...limit, nested: (placed.includes(prefix) ? [...others, prefix] : others).sort() }
      }),
      ...(maxBytes ? [{ prefix, maxBytes, nested: placed.filter((each) => isNestedIn(prefix, each)) }] : []),
    ]
    if (maxBytes === undefined && JSON.stringify(edit(this.#limits)) === JSON.stringify(this.#limits)) return
    if (maxBytes === 0 && this.#limits.length === 0) return
    await this.#env.change((catalog) => {
      const limits = edit(catalog.bucketLimits ?? [])
      return { ...catalog, bucketLimits: limits.length === 0 ? undefined : limits }
    }, true)
    await this.#env.spread()
  }
}

const plainBucket = (prefix: string): BucketResponse => ({ prefix, kind: 'strong', state: 'active' })
