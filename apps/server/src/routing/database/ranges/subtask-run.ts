import { type ListedPage, sortedByPartition, WriteCursor } from '@caskade/cluster/internal'
import { compareBytes, isOfCollection, slotOfKey } from '@caskade/engine'
import { compareSlices, kindOf, type TaskRound, tagIs } from '@caskade/engine/internal'
import type { MultiMasterBucket } from '../../../keyspace/bucket-table.js'
import { encodeDeletions, encodePostponement } from '../../../keyspace/forwarded-command-format.js'
import { keyName } from '../../../keyspace/keys.js'
import type { LocalMember } from '../../member/local-member.js'
import type { BucketKeys } from '../../multi-master/bucket-keys.js'
import type { BucketPages, ListedKey } from '../../multi-master/bucket-pages.js'
import type { MultiMaster } from '../../multi-master/multi-master.js'
import { partitionError } from '../../request/partition-error.js'
import type { ClusterScans } from '../../strong/cluster-scans.js'
import type { Partitions } from '../../strong/partitions.js'
import { WriteSteps, writeOrSplit } from '../write-steps.js'
import type { Lease } from './leased-work.js'
import { deleteCollections, workOnIndexIn, writeLeased } from './partition-writes.js'
import type { ClearQuorum, SubtaskRequest, SubtaskResult } from './range-job-format.js'

/**
 * Limits of a subtask, one leader's piece of a scatter-gather job. Once it has run for `ms` or scanned `keys` keys, it
 * ends after the current page of scan results. It buffers up to `batchKeys` keys or `batchBytes` bytes before writing,
 * so that each partition gets many keys per command.
 */
export const subtaskLimits = { ms: 1000, keys: 1 << 20, batchKeys: 32_768, batchBytes: 4 << 20 }

export interface SubtaskDeps {
  readonly localMember: Pick<LocalMember, 'node' | 'runtime' | 'partitionOf' | 'buckets' | 'timeouts'>
  readonly partitions: Pick<Partitions, 'execute'>
  readonly scans: Pick<ClusterScans, 'list' | 'page'>
  readonly bucketKeys: Pick<BucketKeys, 'fromKeyIndexes'>
  readonly multiMaster: Pick<MultiMaster, 'readEach' | 'submitWrite' | 'deadlineMs'>
  readonly bucketPages: Pick<BucketPages, 'next'>
}

export interface SubtaskHost {
  readonly deps: SubtaskDeps
  readonly limits: typeof subtaskLimits
  /**
   * Removes the orphaned B-tree pages of deleted collections. Each of `ownerKeys` is the key of an internal record that
   * identifies one collection's pages. See `Collector.collect`.
   */
  collect(ownerKeys: readonly Uint8Array[], round: TaskRound): Promise<void>
  /** Deletes one multi-master key that a scan has found. See `MultiMasterRoute.deleteListed`. */
  deleteListed(
    bucket: MultiMasterBucket,
    listed: ListedKey,
    quorum: ClearQuorum,
  ): Promise<'deleted' | 'absent' | 'changed'>
}

const keysPerPage = 4096
const keysPerStep = 1024
/**
 * Number of collections to delete in one batch. It is low because each one may add the deletions of several hundred
 * B-tree pages.
 */
const collectionsPerStep = 128

const keyOf = (text: string): Buffer => Buffer.from(text, 'latin1')

export const failedSubtask = ({ code = 'CASKADE_INTERNAL', message }: Error & { code?: string }): SubtaskResult => ({
  count: 0,
  completed: [],
  error: { code, message },
})

/**
 * Whether a piece of a scatter-gather job (a subtask) may be retried after this error. That includes a deletion whose
 * outcome is unknown, because a lease stops its first attempt.
 */
export const isRetryable = (code: string): boolean =>
  code === 'CASKADE_UNCERTAIN' || code === 'CASKADE_UNAVAILABLE' || code === 'CASKADE_CLOSED'

/**
 * Executes one subtask (about a second of work) of a scatter-gather job in the strong buckets: scans the keys of some
 * partitions, and counts, deletes, postpones or indexes them. `RangeJobs` creates it at the partitions' leader.
 *
 * A partition that fails is dropped from the subtask and omitted from `completed`, so that the coordinator retries it.
 */
export class SubtaskRun {
  readonly #host: SubtaskHost
  readonly #request: SubtaskRequest
  readonly #lease: Lease
  readonly #round: TaskRound
  readonly #beganMs: number
  readonly #steps: WriteSteps
  /** The partitions in which nothing has failed. */
  readonly #activePartitions: Set<number>
  /** The buffered keys to write, indexed by partition. */
  #keys: Uint8Array[][] = []
  #collections: Uint8Array[] = []
  #batch = { keys: 0, bytes: 0 }
  #listed = 0
  #error: SubtaskResult['error']

  constructor(host: SubtaskHost, request: SubtaskRequest, lease: Lease, round: TaskRound) {
    const { runtime, node } = host.deps.localMember
    this.#host = host
    this.#request = request
    this.#lease = lease
    this.#round = round
    this.#beganMs = runtime.nowMs()
    this.#steps = new WriteSteps(runtime, keysPerStep)
    this.#activePartitions = new Set(request.partitions.filter((each) => node.strong?.status(each)?.leads))
    if (this.#activePartitions.size < request.partitions.length)
      this.#error = failedSubtask(partitionError('unavailable')).error
  }

  async run(): Promise<SubtaskResult> {
    try {
      // Yield first, because this method is started from the handler of a peer message, and commands must not be
      // submitted while such a handler is running.
      await this.#round.pause(0)
      const last = await this.#walk()
      await this.#writeBatch()
      return {
        count: this.#round.done,
        completed: [...this.#activePartitions],
        last: last && keyName(last),
        error: this.#error,
      }
    } catch (error) {
      // After a failure, only a bulk deletion reports how many keys it has processed, because its retry will not find
      // those keys again. The retry of any other action would count the same keys twice.
      return { ...failedSubtask(error as Error), count: this.#request.action.name === 'clear' ? this.#round.done : 0 }
    }
  }

  /**
   * Lists and processes keys up to the subtask's limits. Returns the last key listed, or `undefined` at the end of the
   * ranges.
   */
  async #walk(): Promise<Uint8Array | undefined> {
    const { deps, limits } = this.#host
    const until = this.#request.until === undefined ? undefined : keyOf(this.#request.until)
    let after: Uint8Array = keyOf(this.#request.after)
    for (const { gte, lt } of this.#request.ranges) {
      if (lt !== undefined && lt <= this.#request.after) continue
      const range = { ...(gte && { gte: keyOf(gte) }), ...(lt && { lt: keyOf(lt) }), limit: keysPerPage }
      while (this.#activePartitions.size > 0) {
        const { records, last }: ListedPage = await deps.scans.list({
          ...range,
          after,
          partitions: this.#activePartitions,
        })
        this.#addPage(records, until)
        if (last === undefined) break
        if (until !== undefined && compareBytes(last, until) >= 0) return until
        const isFull = this.#batch.keys >= limits.batchKeys || this.#batch.bytes >= limits.batchBytes
        if (isFull || this.#collections.length >= keysPerStep) await this.#writeBatch()
        if (this.#listed >= limits.keys || this.#elapsedMs >= limits.ms) return last
        after = last
        await this.#round.pause()
      }
    }
    return until
  }

  get #elapsedMs(): number {
    return this.#host.deps.localMember.runtime.nowMs() - this.#beganMs
  }

  #addPage(page: Uint8Array, until: Uint8Array | undefined): void {
    const { action } = this.#request
    const { localMember } = this.#host.deps
    // Use a plain Uint8Array, whose subarrays are cheaper to create than a Buffer's.
    const bytes = new Uint8Array(page.buffer, page.byteOffset, page.length)
    const isSelected = action.name === 'unindex' ? tagIs.derived : action.name === 'collect' ? isPage : tagIs.listed
    for (const cursor = new WriteCursor().begin(bytes); cursor.next();) {
      const { keyStart, keyEnd, tag } = cursor
      if (until !== undefined && compareSlices(bytes, keyStart, keyEnd, until, 0, until.length) > 0) break
      if (!isSelected(tag) || (action.name === 'postpone' && cursor.expiresAt === 0)) continue
      this.#listed++
      if (action.name === 'count') {
        if (action.slot === undefined || action.slot === slotOfKey(bytes, keyStart, keyEnd)) this.#round.done++
        continue
      }
      const key = bytes.subarray(keyStart, keyEnd)
      const partition = localMember.partitionOf(bytes, keyStart, keyEnd)
      if (isOfCollection(tag) && action.name !== 'index' && action.name !== 'postpone') this.#collections.push(key)
      else if (this.#keys[partition]?.push(key) === undefined) this.#keys[partition] = [key]
      this.#batch.keys++
      this.#batch.bytes += key.length
    }
  }

  async #writeBatch(): Promise<void> {
    const { partitions } = this.#host.deps
    const { action } = this.#request
    const leaseId = this.#lease.id
    const keys = ([] as Uint8Array[]).concat(...Object.values(this.#keys))
    const collections = this.#collections
    this.#keys = []
    this.#collections = []
    this.#batch = { keys: 0, bytes: 0 }
    const write: PartitionWrite = (partition, keys) => {
      if (action.name === 'clear') return writeLeased(partitions, partition, encodeDeletions(keys), leaseId)
      if (action.name === 'postpone')
        return writeLeased(partitions, partition, encodePostponement(action.leadMs, keys), leaseId)
      const index = action.name === 'index' ? action : undefined
      return workOnIndexIn(partitions, partition, { action: index ? 'add' : 'remove', index, keys })
    }
    await this.#steps.run(
      keys,
      (chunk) => this.#step(chunk, write),
      () => this.#pause(),
    )
    for (let at = 0; at < collections.length; at += collectionsPerStep) {
      const chunk = collections.slice(at, at + collectionsPerStep)
      if (action.name === 'collect') await this.#host.collect(chunk, this.#round)
      else await this.#step(chunk, (partition, keys) => deleteCollections(partitions, partition, keys, leaseId))
      await this.#pause()
    }
  }

  async #pause(): Promise<void> {
    await this.#round.pause()
    await this.#host.deps.localMember.node.records.backpressure()
    if (this.#request.action.name === 'clear' && !this.#lease.isValid()) throw partitionError('unavailable')
  }

  /**
   * Writes one chunk of keys, with one command per partition. If a partition fails, for example after a leader change,
   * it is dropped from this piece of the job (subtask), and a later subtask retries it.
   */
  async #step(keys: readonly Uint8Array[], write: PartitionWrite): Promise<void> {
    const { localMember } = this.#host.deps
    const failures: Error[] = []
    const writeIn = async ([partition, partitionKeys]: [number, Uint8Array[]]) => {
      if (!this.#activePartitions.has(partition)) return
      try {
        await writeOrSplit(partitionKeys, (chunk) =>
          write(partition, chunk).then(() => (this.#round.done += chunk.length)),
        )
      } catch (error) {
        this.#activePartitions.delete(partition)
        failures.push(error as Error)
      }
    }
    await Promise.all(sortedByPartition(keys, (key) => localMember.partitionOf(key, 0, key.length)).map(writeIn))
    for (const failure of failures) {
      this.#error = failedSubtask(failure).error
      if (!isRetryable(this.#error!.code)) throw failure
    }
    // If a partition has failed and this piece of the job has already run for a whole request timeout, stop here. Each
    // further chunk of keys might wait for another timeout.
    if (failures.length > 0 && this.#elapsedMs >= localMember.timeouts.requestTimeoutMs) throw failures[0]
  }
}

type PartitionWrite = (partition: number, keys: readonly Uint8Array[]) => Promise<unknown>

const isPage = (tag: number): boolean => kindOf(tag) === 'page'
