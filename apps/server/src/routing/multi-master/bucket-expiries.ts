import { type BucketRecords, clientKeyOf } from '@caskade/cluster/internal'
import { Pause, type Steps } from '@caskade/engine/internal'
import type { MultiMasterBucket } from '../../keyspace/bucket-table.js'
import type { LocalMember } from '../member/local-member.js'
import type { BucketKeys } from './bucket-keys.js'
import type { MultiMaster } from './multi-master.js'

interface BucketExpiriesDeps {
  readonly localMember: Pick<LocalMember, 'node' | 'buckets' | 'livingOthers'>
  readonly bucketKeys: Pick<BucketKeys, 'localRecords'>
  readonly multiMaster: Pick<MultiMaster, 'clock' | 'read'>
}

const keysPerPage = 1000
/** Ends the turn of a scan, because a page may have read thousands of records. */
const pause = new Pause(undefined, Number.POSITIVE_INFINITY)

/**
 * Answers the questions of `ExpiryWatch` about multi-master keys, as a `Route` does for strong ones. A key's first live
 * replica counts as its leader, because with N below the replication factor the real leader may not have the key.
 */
export class BucketExpiries {
  readonly #deps: BucketExpiriesDeps
  /** The local records of each bucket, in the topology `#topology`. */
  readonly #records = new Map<MultiMasterBucket, BucketRecords>()
  #topology: unknown

  constructor(deps: BucketExpiriesDeps) {
    this.#deps = deps
  }

  has(key: Uint8Array): boolean {
    return this.#bucketOf(key) !== undefined
  }

  /** Calls `visit` for each local record that has yet to expire, with its current expiry time. */
  *expiries(visit: (key: Uint8Array, expiresAt: number) => void): Steps<void> {
    const { localMember, multiMaster } = this.#deps
    for (const bucket of localMember.buckets?.stored.multiMaster ?? []) {
      const records = this.#recordsOf(bucket)
      let after: Uint8Array | undefined
      do {
        do yield pause
        while (localMember.node.replicaStore!.prepareScan?.() === false)
        const page = records.expiringPage(after, keysPerPage, multiMaster.clock.now())
        for (const key of page.keys.map(clientKeyOf)) visit(key, records.expiresAt(key))
        after = page.last
      } while (after !== undefined)
    }
  }

  leaderOf(key: Uint8Array): 'self' | 'other' | 'none' {
    const { node, livingOthers } = this.#deps.localMember
    const replicas = this.#recordsOf(this.#bucketOf(key)!).mintersOf(key)
    const first = replicas.find((member) => member === node.member || livingOthers.includes(member))
    return first === undefined ? 'none' : first === node.member ? 'self' : 'other'
  }

  /**
   * An expiry is final if a quorum knows no later write than this replica. Otherwise the key may have been renewed or
   * deleted, and the read repairs this replica.
   */
  async confirmExpired(key: Uint8Array): Promise<boolean> {
    const { multiMaster } = this.#deps
    const bucket = this.#bucketOf(key)!
    try {
      const local = this.#recordsOf(bucket).read(key, multiMaster.clock.now())
      const { status, context } = await multiMaster.read(bucket, key, { widensTo: 'responsive' })
      return status === 'notFound' && local.status === 'notFound' && Buffer.compare(local.context, context) === 0
    } catch {
      // The caller asks again.
      return false
    }
  }

  #bucketOf(key: Uint8Array): MultiMasterBucket | undefined {
    return this.#deps.localMember.buckets?.stored.multiMasterOf(key)
  }

  #recordsOf(bucket: MultiMasterBucket): BucketRecords {
    const { topology } = this.#deps.localMember.node
    if (topology !== this.#topology) this.#records.clear()
    this.#topology = topology
    if (!this.#records.has(bucket)) this.#records.set(bucket, this.#deps.bucketKeys.localRecords(bucket))
    return this.#records.get(bucket)!
  }
}
