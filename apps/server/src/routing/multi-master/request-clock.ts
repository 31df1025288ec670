import type { Level } from '@caskade/cluster/internal'
import type { MultiMasterBucket } from '../../keyspace/bucket-table.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../member/local-member.js'

/**
 * The clock by which multi-master requests compute and check expiry times. It is that of the store, except on a
 * starting node that does not know the cluster's time: requests then use the node's guess, which the store never sees
 * (docs/internals/cluster/health.md#requests-before-the-time-is-known). `MultiMaster` owns it.
 */
export class RequestClock {
  readonly #localMember: Pick<LocalMember, 'node'>

  constructor(localMember: Pick<LocalMember, 'node'>) {
    this.#localMember = localMember
  }

  get isKnown(): boolean {
    return this.#localMember.node.clusterClock?.isKnown !== false
  }

  readonly now = (): number => {
    const { records, clusterClock } = this.#localMember.node
    return Math.max(records.clock.now(), clusterClock?.guessMs ?? 0)
  }

  /** See `StoreClock.hasExpired`. What has expired only by a guess may be visible again later. */
  hasExpired(expiresAt: number): boolean {
    const { records, clusterClock } = this.#localMember.node
    return records.clock.hasExpired(expiresAt) || expiresAt <= (clusterClock?.guessMs ?? 0)
  }

  /** Whether a write at this quorum needs more than this node's own replica of the key. */
  writeNeedsPeer(
    { bucket, key }: { readonly bucket: MultiMasterBucket; readonly key: Uint8Array },
    { level, w }: { readonly level?: Level; readonly w?: number } = {},
  ): boolean {
    return this.#localMember.node.needsPeer({ type: 'put', bucket: bucket.multiMaster, key, level, w })
  }

  /**
   * Waits until a request may use `now`, although `isKnown` is false. One that needs a peer waits for that peer's time.
   * Rejects with a `RequestError` at the monotonic deadline.
   */
  async ready(needsPeer: boolean, deadlineMs: number): Promise<void> {
    const refusal = await this.#localMember.node.awaitTime(needsPeer, deadlineMs)
    if (refusal !== undefined) throw new RequestError('CASKADE_UNAVAILABLE', refusal.message)
  }
}
