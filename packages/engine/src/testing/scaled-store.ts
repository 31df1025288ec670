import { setImmediate } from 'node:timers/promises'
import type { Store, StoreEvent, StoreKind } from '../interface/store.js'
import type { Job, JobCallback } from '../jobs/job-runner.js'
import { policyFor } from '../lsm/compaction/growth-policy.js'
import { openInlineBitcask } from './inline-bitcask.js'
import { InlineJobs, inlineRunners } from './inline-jobs.js'
import { openInline, storeDirectory } from './inline-store.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { SeededRandom } from './seeded-random.js'

/** The size that stands for 1 MiB. All default sizes are scaled by it. */
export const unit: number = 32 << 10
const recordBytes = 2000
const scale = unit / (1 << 20)

export interface ScaledOptions {
  garbageRatio?: number
  isSegmentSizeSet?: boolean
  changesBytes?: number
}

/** A job runner whose jobs take simulated time in proportion to their input. */
class SlowJobs extends InlineJobs {
  msPerUnit = 0
  readonly #nowMs: () => number
  #endMs = 0

  constructor(storage: PowerCutStorage, nowMs: () => number) {
    super(storage)
    this.#nowMs = nowMs
  }

  override run<R>(job: Job<R>, callback: JobCallback<R>): void {
    this.#endMs = this.#nowMs() + (this.msPerUnit * ((job as { bytes?: number }).bytes ?? 0)) / unit
    super.run(job, callback)
  }

  override pump(): void {
    if (this.#nowMs() >= this.#endMs) super.pump()
  }
}

/**
 * A store with the default sizes at a smaller scale, on a simulated disk and in simulated time. Amounts are in `unit`s.
 * It records the peak of its disk use.
 */
export class ScaledStore {
  readonly disk: PowerCutStorage = new PowerCutStorage({ mapped: true, onChange: () => this.#notePeak() })
  store!: Store
  compactor!: SlowJobs
  readonly events: string[] = []
  peak = 0
  nowMs = 0
  readonly #kind: StoreKind
  readonly #random = new SeededRandom(1)
  readonly #noise = new Uint8Array(1 << 20).map(() => this.#random.below(256))
  #pausedMs = 0

  constructor(kind: StoreKind) {
    this.#kind = kind
  }

  async open(options: ScaledOptions = {}): Promise<this> {
    const now = (): number => Math.floor(this.nowMs)
    const onEvent = ({ name }: StoreEvent): void => void this.events.push(name)
    const common = {
      isSegmentSizeSet: false,
      segmentGarbageMin: 4 * unit,
      onEvent,
      clock: now,
      monotonicMs: now,
      ...options,
    }
    this.compactor = new SlowJobs(this.disk, now)
    this.#pausedMs = 0
    const rest = [undefined, storeDirectory, { ...inlineRunners(this.disk), compactor: this.compactor }] as const
    const sizes = { memtableBytes: 64 * unit, memtableBytesMax: 256 * unit, tableBytes: 32 * unit }
    const lsm = { ...common, ...sizes, policy: policyFor(64 * unit), garbageBytesMin: 4 * unit }
    this.store = await (this.#kind === 'lsm'
      ? openInline(this.disk, lsm, ...rest)
      : openInlineBitcask(this.disk, { ...common, dataFileBytes: 128 * unit, policy: {} }, ...rest))
    return this
  }

  /** The disk use, without the reserve file, which is not scaled. */
  get used(): number {
    return (this.disk.usedBytes - (this.disk.size(`${storeDirectory}/RESERVE`) ?? 0)) / unit
  }

  get live(): number {
    return this.store.liveBytes / unit
  }

  /** The bytes that background jobs have written. */
  get rewritten(): number {
    return (this.stat('bytesFlushed') + this.stat('bytesCompacted') + this.stat('bytesMerged')) / unit
  }

  stat(name: string): number {
    return this.store.stats().details[`${this.#kind}.${name}`] ?? 0
  }

  #notePeak(): void {
    if (this.store !== undefined) this.peak = Math.max(this.peak, this.used)
  }

  /** Returns the key of record `i`. Consecutive records have scattered keys. */
  keyOf(i: number): Uint8Array {
    return Buffer.from((Math.imul(i + 1, 0x9e3779b1) >>> 0).toString(16).padStart(8, '0'))
  }

  put(key: Uint8Array, valueBytes: number = recordBytes - 50, expiresAt = 0): void {
    const start = this.#random.below(this.#noise.length - recordBytes)
    this.store.putSync(key, this.#noise.subarray(start, start + valueBytes), { expiresAt })
  }

  recordsIn(units: number): number {
    return Math.round((units * unit) / recordBytes)
  }

  /** Calls `write` for each record of `units`, at `perSecond` units a second, or more slowly if it is throttled. */
  async run(units: number, perSecond: number, write: (i: number) => void): Promise<void> {
    for (let i = 0; i < this.recordsIn(units); i++) {
      write(i)
      const pausedMs = i % 8 === 0 ? this.stat('pausedMs') : this.#pausedMs
      await this.#pass((1000 * recordBytes) / unit / perSecond + (pausedMs - this.#pausedMs) / scale)
      this.#pausedMs = pausedMs
    }
  }

  load(units: number, perSecond = 200): Promise<void> {
    return this.run(units, perSecond, (i) => this.put(this.keyOf(i)))
  }

  /** Overwrites random records of a store that was loaded with `live` units. */
  overwrite(live: number, units: number, perSecond: number): Promise<void> {
    return this.run(units, perSecond, () => this.put(this.keyOf(this.#random.below(this.recordsIn(live)))))
  }

  async rest(seconds: number): Promise<void> {
    for (let tenths = 0; tenths < 10 * seconds; tenths++) {
      await this.#pass(100)
      for (let turns = 0; turns < 10; turns++) await setImmediate()
    }
  }

  async #pass(ms: number): Promise<void> {
    const second = Math.floor(this.nowMs / 1000)
    this.nowMs += ms
    this.compactor.pump()
    if (Math.floor(this.nowMs / 1000) === second) return
    this.disk.passSecond()
    await setImmediate()
  }
}
