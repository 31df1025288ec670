import { join } from 'node:path'
import {
  type CopyReading,
  digestRange,
  markRange,
  type RangeDigests,
  type ReplicaScrubProgress,
  type ScrubRange,
} from '@caskade/cluster'
import type { EncryptionOptions, Store } from '@caskade/engine'
import type { Cancel, Tasks } from '@caskade/engine/internal'
import type { Partitions } from '../../routing/partitions.js'
import { FileCheck, type FileProgress, filesOf } from './file-check.js'
import { ReplacedRecords, type SaveProgress } from './replaced-records.js'

/** What the node that runs a scrub asks each node, as JSON, and the answers. */
export interface ScrubCalls {
  /** Begins the check with this id, unless it has begun. */
  files: [{ id: string; isPaced: boolean }, FileProgress]
  health: [object, HealingStatus]
  digests: [RangeRequest & { recordsMax: number }, Timed<RangeDigests & { unreadable: number[] }>]
  /** Partitions that the node cannot read now are left out. */
  marks: [RangeRequest & { partitions: number[] }, Timed<{ readings: [partition: number, CopyReading][] }>]
  /** Begins the comparison of the multi-master buckets with this id, unless it has begun. */
  buckets: [{ id: string }, ReplicaScrubProgress]
  /** See `ReplacedRecords.save`. `beganAt` names the scrub. Keys are Latin-1 text; without them, nothing more will come. */
  keep: [{ beganAt: number; step: number; keys: string[] | undefined }, SaveProgress]
  /** Refused without `areKept`: the scrub of an older release keeps nothing of what it replaces. */
  distrust: [{ partitions: number[]; areKept?: true }, boolean]
  ended: [{ endedAt: number }, true]
}
export type ScrubTopic = keyof ScrubCalls

/** `undefined`: the node does not answer. */
export type CallNode = <Topic extends ScrubTopic>(
  node: number,
  topic: Topic,
  request: ScrubCalls[Topic][0],
) => Promise<ScrubCalls[Topic][1] | undefined>

interface RangeRequest {
  readonly range: ScrubRange
  /** The node may sort a part of its memtable instead of answering. */
  readonly canWait: boolean
}

/** `ms`: the time that the node has worked. Without `answer`, it must be asked again. */
export interface Timed<Result> {
  readonly ms: number
  readonly answer?: Result
}

export interface HealingStatus {
  /** Partitions that the node is learning again. */
  readonly healing: number
  readonly hasLastingDamage: boolean
  /** It has reported since its start that writes may be lost. Absent in earlier releases. */
  readonly hasLosses?: boolean
  /** There are multi-master buckets. Absent in earlier releases, which do not compare them. */
  readonly hasBuckets?: boolean
  readonly records: number
}

/** Clocks may differ by so much, and records that expire within that time are not compared. */
export const expiryMarginMs = 60_000
/** A check of files ends if nobody has asked for its progress for so long. */
const idleTimeoutMs = 300_000

type Handlers = { [Topic in ScrubTopic]: (request: ScrubCalls[Topic][0]) => ScrubCalls[Topic][1] | undefined }

/** The part of each node in a scrub. */
export class ScrubHandlers implements Omit<Handlers, 'ended'> {
  readonly #store: Store
  readonly #partitions: Partitions | undefined
  readonly #checks = new Map<string, { check: FileCheck; stopping: AbortController; cancelTimer?: Cancel }>()
  readonly #tasks: Tasks
  readonly #encryption: EncryptionOptions | undefined
  readonly #replacedRecords = new Map<number, { records: ReplacedRecords; cancelTimer: Cancel }>()

  constructor(store: Store, partitions: Partitions | undefined, tasks: Tasks, encryption?: EncryptionOptions) {
    this.#encryption = encryption
    this.#tasks = tasks
    this.#store = store
    this.#partitions = partitions
  }

  files({ id, isPaced }: ScrubCalls['files'][0]): FileProgress {
    let entry = this.#checks.get(id)
    if (entry === undefined) {
      const stopping = new AbortController()
      const files = this.#partitions?.node.files ?? filesOf(this.#store)
      entry = { check: new FileCheck(files, this.#tasks, isPaced ? 'slow' : 'full', stopping.signal), stopping }
      this.#checks.set(id, entry)
    }
    entry.cancelTimer?.()
    entry.cancelTimer = this.#tasks.runtime.after(idleTimeoutMs, () => this.#forget(id))
    return entry.check
  }

  health(): HealingStatus {
    const damage = this.#partitions?.node.files?.damage
    return {
      healing: damage?.partitions ?? 0,
      hasLastingDamage: damage?.lasting !== undefined,
      hasLosses: (damage?.partitionsWithLosses ?? 0) > 0,
      hasBuckets: (this.#partitions?.node.topology?.buckets.length ?? 0) > 0,
      records: this.#store.stats().keysEstimate,
    }
  }

  digests({ range, canWait, recordsMax }: ScrubCalls['digests'][0]): ScrubCalls['digests'][1] | undefined {
    return this.#read(canWait, (strong, { count }) => ({
      ...digestRange(strong.store, range, recordsMax),
      unreadable: [...Array(count).keys()].filter((partition) => strong.appliedEntry(partition) === undefined),
    }))
  }

  marks({ range, canWait, partitions }: ScrubCalls['marks'][0]): ScrubCalls['marks'][1] | undefined {
    return this.#read(canWait, (strong, { clock }) => {
      const marks = markRange(strong.store, range, partitions)
      // After a clock was ahead, records expire by the later time that the store has reached.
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
    return this.#partitions?.node.files?.compareBuckets(id)
  }

  keep({ beganAt, step, keys }: ScrubCalls['keep'][0]): SaveProgress {
    const store = this.#store
    const entry = this.#replacedRecords.get(beganAt)
    const name = `scrub-${new Date(beganAt).toISOString().replace(/[-:.]/g, '')}`
    const records = entry?.records ?? new ReplacedRecords(join(store.directory, 'lost', name), this.#encryption)
    entry?.cancelTimer()
    this.#replacedRecords.set(beganAt, {
      records,
      cancelTimer: this.#tasks.runtime.after(idleTimeoutMs, () => void records.close()),
    })
    return records.save(step, keys && (() => keys.flatMap((key) => store.getEntry(Buffer.from(key, 'latin1')) ?? [])))
  }

  distrust({ partitions, areKept }: ScrubCalls['distrust'][0]): boolean {
    return areKept === true && this.#partitions?.node.files?.distrust(partitions) === true
  }

  #read<Result>(
    canWait: boolean,
    read: (strong: NonNullable<Partitions['node']['strong']>, partitions: Partitions) => Result,
  ): Timed<Result> | undefined {
    const partitions = this.#partitions
    const strong = partitions?.node.strong
    if (partitions === undefined || strong === undefined) return undefined
    const beganMs = this.#tasks.runtime.nowMs()
    if (canWait && !this.#store.prepareScan()) return { ms: this.#tasks.runtime.nowMs() - beganMs }
    const answer = partitions.unlessDamaged(() => read(strong, partitions))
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
