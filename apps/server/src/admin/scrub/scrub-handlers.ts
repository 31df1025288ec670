import { join } from 'node:path'
import {
  type CopyReading,
  digestRange,
  markRange,
  type RangeDigests,
  type ReplicaScrubProgress,
  type ScrubRange,
} from '@caskade/cluster/internal'
import type { EncryptionOptions, Store } from '@caskade/engine'
import type { Cancel, Tasks } from '@caskade/engine/internal'
import type { LocalMember } from '../../routing/member/local-member.js'
import { FileCheck, type FileProgress, filesOf } from './file-check.js'
import { ReplacedRecords, type SaveProgress } from './replaced-records.js'

/** The JSON requests that a scrub's coordinator sends to each node, as pairs of request and response types. */
export interface ScrubCalls {
  /**
   * Starts verifying the node's file checksums, unless the check with this id has already started, and returns the
   * progress.
   */
  files: [{ id: string; isPaced: boolean }, FileProgress]
  health: [object, HealingStatus]
  digests: [RangeRequest & { recordsMax: number }, TimedResponse<RangeDigests & { unreadable: number[] }>]
  /** Returns the fingerprints of the records in a range. Partitions that the node cannot currently read are omitted. */
  marks: [RangeRequest & { partitions: number[] }, TimedResponse<{ readings: [partition: number, CopyReading][] }>]
  /** Starts the multi-master bucket comparison with this id unless it has already started, and returns its progress. */
  buckets: [{ id: string }, ReplicaScrubProgress]
  /**
   * Copies the records of `keys` (Latin-1 strings) into a separate store, before the scrub replaces them: see
   * `ReplacedRecords.save`. A request without `keys` closes that store. The start time `beganAt` identifies the scrub.
   */
  keep: [{ beganAt: number; step: number; keys: string[] | undefined }, SaveProgress]
  /**
   * Makes the node fetch these partitions again from other replicas. `areKept` confirms that the node's differing
   * records were backed up first. The node rejects a request without it, because an older release's scrub makes no such
   * backup.
   */
  distrust: [{ partitions: number[]; areKept?: true }, boolean]
  ended: [{ endedAt: number }, true]
}
export type ScrubTopic = keyof ScrubCalls

/** Sends a scrub request to a node. Resolves to `undefined` if the node does not respond. */
export type CallNode = <Topic extends ScrubTopic>(
  node: number,
  topic: Topic,
  request: ScrubCalls[Topic][0],
) => Promise<ScrubCalls[Topic][1] | undefined>

interface RangeRequest {
  readonly range: ScrubRange
  /**
   * A node must sort its memtable before it can scan the range. If this is true, it may sort only a part, and ask for
   * the request to be repeated instead of returning a result.
   */
  readonly canWait: boolean
}

/** A response with the time that the node spent on it (`ms`). If `answer` is absent, the request must be repeated. */
export interface TimedResponse<Result> {
  readonly ms: number
  readonly answer?: Result
}

export interface HealingStatus {
  /** Number of partitions that the node is refetching after corruption. */
  readonly healing: number
  readonly hasLastingDamage: boolean
  /** Whether the node has reported possible write loss since it started. */
  readonly hasLosses?: boolean
  /** Whether the cluster has multi-master buckets. */
  readonly hasBuckets?: boolean
  readonly records: number
}

/** Allowance for clock skew. Records that expire within this time are not compared. */
export const expiryMarginMs = 60_000
/**
 * If the scrub's coordinator sends no poll for this long, the node aborts its checksum verification. It also closes the
 * separate store in which it backs up the records that the scrub overwrites.
 */
const idleTimeoutMs = 300_000

type Handlers = { [Topic in ScrubTopic]: (request: ScrubCalls[Topic][0]) => ScrubCalls[Topic][1] | undefined }

/**
 * The participant side of a scrub, on every node. `Scrub` passes it the coordinator's requests (`ScrubCalls`).
 *
 * It owns the running checksum verifications, and the separate stores that back up records before a repair overwrites
 * them. Long operations run in the background and are polled, so no handler waits for them.
 */
export class ScrubHandlers implements Omit<Handlers, 'ended'> {
  readonly #store: Store
  readonly #localMember: LocalMember | undefined
  readonly #checks = new Map<string, { check: FileCheck; stopping: AbortController; cancelTimer?: Cancel }>()
  readonly #tasks: Tasks
  readonly #encryption: EncryptionOptions | undefined
  readonly #replacedRecords = new Map<number, { records: ReplacedRecords; cancelTimer: Cancel }>()

  constructor(store: Store, localMember: LocalMember | undefined, tasks: Tasks, encryption?: EncryptionOptions) {
    this.#encryption = encryption
    this.#tasks = tasks
    this.#store = store
    this.#localMember = localMember
  }

  files({ id, isPaced }: ScrubCalls['files'][0]): FileProgress {
    let entry = this.#checks.get(id)
    if (entry === undefined) {
      const stopping = new AbortController()
      const files = this.#localMember?.node.files ?? filesOf(this.#store)
      entry = { check: new FileCheck(files, this.#tasks, isPaced ? 'slow' : 'full', stopping.signal), stopping }
      this.#checks.set(id, entry)
    }
    entry.cancelTimer?.()
    entry.cancelTimer = this.#tasks.runtime.after(idleTimeoutMs, () => this.#forget(id))
    return entry.check
  }

  health(): HealingStatus {
    const damage = this.#localMember?.node.files?.damage
    return {
      healing: damage?.partitions ?? 0,
      hasLastingDamage: damage?.lasting !== undefined,
      hasLosses: (damage?.partitionsWithLosses ?? 0) > 0,
      hasBuckets: (this.#localMember?.node.topology?.buckets.length ?? 0) > 0,
      records: this.#store.stats().keysEstimate,
    }
  }

  digests({ range, canWait, recordsMax }: ScrubCalls['digests'][0]): ScrubCalls['digests'][1] | undefined {
    return this.#read(canWait, (strong, { partitionCount: count }) => ({
      ...digestRange(strong.store, range, recordsMax),
      unreadable: [...Array(count).keys()].filter((partition) => strong.appliedEntry(partition) === undefined),
    }))
  }

  marks({ range, canWait, partitions }: ScrubCalls['marks'][0]): ScrubCalls['marks'][1] | undefined {
    return this.#read(canWait, (strong, { clock }) => {
      const marks = markRange(strong.store, range, partitions)
      // The store decides expiry by the highest clock reading that it has seen (`latestMs`). That is ahead of the
      // current time if the clock was set back, so use the later of the two.
      const livesUntilMs = Math.max(clock(), this.#store.clock?.latestMs ?? 0) + expiryMarginMs
      const readings = partitions.flatMap((partition): [number, CopyReading][] => {
        const applied = strong.appliedEntry(partition)
        const partitionMarks = marks.filter((mark) => mark.partition === partition)
        return applied === undefined ? [] : [[partition, { applied, livesUntilMs, marks: partitionMarks }]]
      })
      return { readings }
    })
  }

  buckets({ id }: ScrubCalls['buckets'][0]): ReplicaScrubProgress | undefined {
    return this.#localMember?.node.files?.compareBuckets(id)
  }

  keep({ beganAt, step, keys }: ScrubCalls['keep'][0]): SaveProgress {
    const store = this.#store
    const entry = this.#replacedRecords.get(beganAt)
    const name = `scrub-${new Date(beganAt).toISOString().replace(/[-:.]/g, '')}`
    const records = entry?.records ?? new ReplacedRecords(join(store.directory, 'lost', name), this.#encryption)
    entry?.cancelTimer()
    const cancelTimer: Cancel = this.#tasks.runtime.after(idleTimeoutMs, async () => {
      await records.close()
      // Forget this scrub's `records`, unless another request has started a new idle timer while they were closing.
      if (this.#replacedRecords.get(beganAt)?.cancelTimer === cancelTimer) this.#replacedRecords.delete(beganAt)
    })
    this.#replacedRecords.set(beganAt, { records, cancelTimer })
    return records.save(step, keys && (() => keys.flatMap((key) => store.getEntry(Buffer.from(key, 'latin1')) ?? [])))
  }

  distrust({ partitions, areKept }: ScrubCalls['distrust'][0]): boolean {
    return areKept === true && this.#localMember?.node.files?.distrust(partitions) === true
  }

  #read<Result>(
    canWait: boolean,
    read: (strong: NonNullable<LocalMember['node']['strong']>, localMember: LocalMember) => Result,
  ): TimedResponse<Result> | undefined {
    const localMember = this.#localMember
    const strong = localMember?.node.strong
    if (localMember === undefined || strong === undefined) return undefined
    const beganMs = this.#tasks.runtime.nowMs()
    if (canWait && !this.#store.prepareScan()) return { ms: this.#tasks.runtime.nowMs() - beganMs }
    const answer = localMember.unlessDamaged(() => read(strong, localMember))
    return answer && { answer, ms: this.#tasks.runtime.nowMs() - beganMs }
  }

  #forget(id: string): void {
    const { stopping, cancelTimer } = this.#checks.get(id)!
    stopping.abort()
    cancelTimer?.()
    this.#checks.delete(id)
  }

  async close(): Promise<void> {
    for (const id of this.#checks.keys()) this.#forget(id)
    for (const { records, cancelTimer } of this.#replacedRecords.values()) {
      cancelTimer()
      await records.close()
    }
  }
}
