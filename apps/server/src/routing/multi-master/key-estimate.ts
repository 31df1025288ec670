import { reservationKeys } from '@caskade/cluster/internal'
import { CorruptionError, type Store } from '@caskade/engine'
import { Pause, type Steps } from '@caskade/engine/internal'
import type { LocalMember } from '../member/local-member.js'
import type { BucketKeys } from './bucket-keys.js'
import type { MultiMaster } from './multi-master.js'

interface EstimateDeps {
  readonly localMember: Pick<LocalMember, 'node' | 'buckets'>
  readonly multiMaster: Pick<MultiMaster, 'clock'>
  readonly bucketKeys: Pick<BucketKeys, 'localRecords'>
}

/** Up to this many records are counted, so that a small store's tombstones and cluster state do not show as keys. */
const countedMax = 4096
const noPrefix = new Uint8Array()

/** Estimates how many keys of multi-master buckets this node holds. */
export function* localBucketKeys(deps: EstimateDeps | undefined): Steps<number> {
  const buckets = deps?.localMember.buckets?.multiMaster ?? []
  if (deps === undefined || buckets.length === 0) return 0
  const estimate = deps.localMember.node.replicaRecordsEstimate
  if (estimate > countedMax) return estimate
  let count = 0
  try {
    for (const bucket of buckets) {
      const records = deps.bucketKeys.localRecords(bucket)
      let after: Uint8Array | undefined
      do {
        yield new Pause(undefined, countedMax)
        const { keys, last } = records.page(noPrefix, after, countedMax, deps.multiMaster.clock.now())
        count += keys.length
        after = last
      } while (after !== undefined)
    }
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    return estimate
  }
  return count
}

/** Estimates the keys of multi-master buckets in the whole cluster, from this node's share. */
export function* clusterBucketKeys(deps: EstimateDeps | undefined): Steps<number> {
  const local = yield* localBucketKeys(deps)
  if (local === 0) return 0
  const { node, buckets } = deps!.localMember
  const { claim } = node.topology!
  const n = Math.max(0, ...(buckets?.multiMaster ?? []).map(({ replication }) => replication.n))
  const held = claim.filter((owners) => owners.slice(0, n).includes(node.member)).length
  return held === 0 ? 0 : (local * claim.length) / held
}

/**
 * Returns an estimate of the strong store's keys without the hidden record that conditional writes leave in each
 * partition. Otherwise a cluster that has only multi-master keys would seem to have strong ones.
 */
export function withoutReservations(estimate: number, store: Store, member: LocalMember | undefined): number {
  if (!member?.buckets?.multiMaster.length) return estimate
  const keyOf = reservationKeys(member.partitionCount)
  let count = 0
  try {
    for (let partition = 0; partition < member.partitionCount; partition++)
      if (store.getEntry(keyOf(partition)) !== undefined) count++
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
  }
  return Math.max(0, estimate - count)
}
