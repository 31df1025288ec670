import { clientKeyOf, storedKey, type ValueResult } from '@caskade/cluster/internal'
import { slotOfKey } from '@caskade/engine'
import { storedExpiryOf, type TaskRound } from '@caskade/engine/internal'
import type { MultiMasterBucket } from '../../../keyspace/bucket-table.js'
import { keyName } from '../../../keyspace/keys.js'
import type { RequestError } from '../../../keyspace/request-error.js'
import type { BucketPage, ListedKey } from '../../multi-master/bucket-pages.js'
import { asPromise, readBefore, replacementIn } from '../../multi-master/multi-master.js'
import { partitionError } from '../../request/partition-error.js'
import type { Lease } from './leased-work.js'
import type { SubtaskRequest, SubtaskResult } from './range-job-format.js'
import { failedSubtask, type SubtaskHost } from './subtask-run.js'

const pageKeysMax = 4096
const pageBytesMax = 1 << 20
/** Maximum number of concurrent writes. It is limited because client requests queue behind them. */
const writesPerStep = 256
/**
 * Size in bytes of the partition number in a bucket scan's position. A position is the partition (u16, big-endian)
 * followed by the stored key, so that positions sort in scan order.
 */
const partitionBytes = 2

const keyOf = (text: string): Buffer => Buffer.from(text, 'latin1')
const hasExpiry = ({ result }: ListedKey): boolean =>
  result?.status === 'ok' && result.values.some(({ expiresAt }) => expiresAt !== 0)

/**
 * Executes one node's share (a subtask) of a cluster-wide count, deletion or postponement in a multi-master bucket. It processes
 * the keys of some partitions, in key order or one partition after another. `RangeJobs` creates it at the node that was assigned the
 * subtask.
 */
export class BucketSubtask {
  readonly #host: SubtaskHost
  readonly #request: SubtaskRequest
  readonly #lease: Lease
  readonly #round: TaskRound

  constructor(host: SubtaskHost, request: SubtaskRequest, lease: Lease, round: TaskRound) {
    this.#host = host
    this.#request = request
    this.#lease = lease
    this.#round = round
  }

  async run(): Promise<SubtaskResult> {
    const { limits } = this.#host
    const { localMember } = this.#host.deps
    const { runtime, node } = localMember
    const { action, bucket: bucketSpec } = this.#request
    const completed = this.#request.partitions
    if ((node.topology?.epoch ?? 0) < bucketSpec!.epoch) return failedSubtask(partitionError('unavailable'))
    const { prefix, name } = bucketSpec!
    const bucket = localMember.buckets?.multiMaster.find(
      ({ bytes, multiMaster }) => keyName(bytes) === prefix && (name ?? multiMaster) === multiMaster,
    )
    // The bucket has been deleted, so it has no keys any more.
    if (bucket === undefined) return { count: 0, completed }
    const endMs = runtime.nowMs() + limits.ms
    let last: string | undefined = this.#request.after
    let error: SubtaskResult['error']
    try {
      for (let keys = 0; last !== undefined && keys < limits.keys && runtime.nowMs() < endMs;) {
        const page = await this.#pageAfter(bucket, last)
        if (action.name === 'count') this.#count(page.found, action.slot)
        else if (action.name === 'postpone')
          await this.#write(page.found.filter(hasExpiry), (each) => this.#postpone(bucket, each, action.leadMs))
        else await this.#write(page.found, (each) => this.#host.deleteListed(bucket, each, bucketSpec!))
        keys += page.found.length
        last = page.last && this.#cursorAt(bucket, page.last)
      }
    } catch (thrown) {
      const isOverloaded = (thrown as RequestError).code === 'CASKADE_OVERLOADED'
      error = failedSubtask(isOverloaded ? partitionError('unavailable') : (thrown as Error)).error
    }
    return { count: this.#round.done, completed: last === this.#request.after ? [] : completed, last, error }
  }

  #cursorAt({ replication }: MultiMasterBucket, key: Uint8Array): string {
    if (this.#request.bucket!.inKeyOrder) return keyName(key)
    const partition = this.#host.deps.localMember.partitionOf(key, 0, key.length)
    return String.fromCharCode(partition >>> 8, partition & 0xff) + keyName(storedKey(replication.number, key))
  }

  #pageAfter(bucket: MultiMasterBucket, cursor: string): Promise<BucketPage> {
    const { action, ranges, partitions, bucket: bucketSpec } = this.#request
    const { gte, lt } = ranges[0]!
    const { level, w, inKeyOrder } = bucketSpec!
    const keyAt = (bytes: Buffer): Uint8Array => (inKeyOrder ? bytes : clientKeyOf(bytes.subarray(partitionBytes)))
    return this.#host.deps.bucketPages.next(bucket, {
      partitions: partitions.toSorted((a, b) => a - b),
      after: cursor === '' ? undefined : keyAt(keyOf(cursor)),
      keyOrder: inKeyOrder ? 'ascending' : undefined,
      gte: keyOf(gte),
      lt: lt === undefined ? undefined : keyOf(lt),
      limit: Math.min(pageKeysMax, this.#host.limits.batchKeys),
      bytesMax: pageBytesMax,
      // Before writing, scan all live replicas instead of a quorum. A quorum could miss a value that few replicas
      // have, such as a value written at the consistency level `one`.
      ...(action.name === 'count'
        ? { detail: 'none' }
        : {
            detail: action.name === 'clear' ? 'metadata' : 'values',
            queriesAll: true,
            read: readBefore(bucket, level, w),
          }),
    })
  }

  #count(found: readonly ListedKey[], slot: number | undefined): void {
    const counted = slot === undefined ? found : found.filter(({ key }) => slotOfKey(key, 0, key.length) === slot)
    this.#round.done += counted.length
  }

  /** Replaces a record by its values with later expiries. No client may write meanwhile. */
  async #postpone(bucket: MultiMasterBucket, { key, result }: ListedKey, leadMs: number): Promise<'postponed'> {
    const { multiMaster } = this.#host.deps
    const values = (result as ValueResult).values.map(({ value, expiresAt }) => ({
      value,
      expiresAt: storedExpiryOf(leadMs, expiresAt),
    }))
    const write = replacementIn(bucket, values)
    await asPromise((done) =>
      multiMaster.submitWrite({ ...bucket, ttlMs: 0 }, key, write, multiMaster.deadlineMs, done),
    )
    return 'postponed'
  }

  /** Writes the keys that a scan has found. A key that has `changed` since then gets another attempt, without its record. */
  async #write(
    found: readonly ListedKey[],
    write: (listed: ListedKey) => Promise<'deleted' | 'postponed' | 'absent' | 'changed'>,
  ): Promise<void> {
    for (let remaining = found; remaining.length > 0;) {
      // Wait for a fresh lease renewal from the coordinator. If this machine was suspended, the lease may look valid
      // although the job has long ended. The scan may then have found newer keys, which must not be changed.
      await this.#lease.confirm()
      const changed: ListedKey[] = []
      for (let at = 0; at < remaining.length; at += writesPerStep) {
        if (!this.#lease.isValid()) throw partitionError('unavailable')
        const batch = remaining.slice(at, at + writesPerStep)
        const results = await Promise.allSettled(batch.map(write))
        const errors: RequestError[] = []
        for (const [index, result] of results.entries())
          if (result.status === 'rejected') errors.push(result.reason)
          else if (result.value === 'changed') changed.push({ key: batch[index]!.key })
          else if (result.value !== 'absent') this.#round.done++
        if (errors.length > 0) throw errors.find(({ code }) => code === 'CASKADE_UNCERTAIN') ?? errors[0]
      }
      remaining = changed
    }
  }
}
