import type { Cancel, Runtime } from '@caskade/engine/internal'
import type { EventRow, Fields } from './event-row.js'

const firstWaitMs = 1000
const waitMsMax = 60_000
/** The longest wait of a warning that names partitions, for which an operator may already be looking. */
const warningWaitMsMax = 4000
/** A burst ends if no event follows for this long after a wait. */
const quietMs = 60_000
/** Keeps a line below the 16 KiB at which Docker splits it. */
const partitionCharsMax = 12_000

interface Burst {
  readonly row: EventRow
  /** The fields of the latest event, including its name, but without those of its partition. */
  common: Fields
  readonly write: (fields: Fields) => void
  /** The number of events since the last line. */
  count: number
  /** The partitions of those events, each with the values of `row.perPartition`, keyed by their JSON text. */
  readonly partitions: Map<string, readonly [partition: number, ...values: unknown[]]>
  chars: number
  /** The time between the next line and the one after it. */
  waitMs: number
  /** Whether the last line is too recent for another. */
  isWaiting: boolean
  cancel?: Cancel
}

const newBurst = (row: EventRow, write: Burst['write']): Burst => ({
  row,
  write,
  common: {},
  count: 0,
  partitions: new Map(),
  chars: 0,
  waitMs: firstWaitMs,
  isWaiting: false,
})

/**
 * Combines events that are equal, or differ only in their partition, into few lines. A line names its `partitions`,
 * and has a `count` if it stands for more events than it names.
 *
 * The first line is not delayed beyond the current turn of the event loop, so that a crash does not hide the burst.
 * The next one waits for a second, and the wait then doubles for as long as the burst lasts.
 */
export class Bursts {
  readonly #runtime: Runtime
  readonly #bursts = new Map<string, Burst>()

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  add(row: EventRow, { partition, ...fields }: Fields, write: Burst['write']): void {
    const perPartition = (partition !== undefined && row.perPartition) || []
    const common = Object.fromEntries(Object.entries(fields).filter(([name]) => !perPartition.includes(name)))
    const key = row.repeats === 'retried' ? JSON.stringify(common).replace(/\d+/g, '') : JSON.stringify(common)
    const burst = this.#bursts.getOrInsertComputed(key, () => newBurst(row, write))
    if (typeof partition === 'number') {
      const entry = [partition, ...perPartition.map((name) => fields[name])] as const
      const text = JSON.stringify(entry)
      if (burst.chars + text.length > partitionCharsMax) this.#write(burst)
      if (!burst.partitions.has(text)) burst.chars += text.length
      burst.partitions.set(text, entry)
    }
    burst.common = common
    burst.count++
    if (burst.isWaiting) return
    this.#wait(key, burst)
    if (partition === undefined) this.#write(burst)
    else this.#runtime.soon(() => this.#write(burst))
  }

  /** Writes all events that are waiting, and ends their bursts. */
  close(): void {
    for (const burst of this.#bursts.values()) {
      burst.cancel?.()
      this.#write(burst)
    }
    this.#bursts.clear()
  }

  /** Starts the wait that follows a line. Call it before the line is written. */
  #wait(key: string, burst: Burst): void {
    const isUrgent = burst.partitions.size > 0 && burst.row.level !== 'info'
    burst.isWaiting = true
    burst.cancel?.()
    burst.cancel = this.#runtime.after(burst.waitMs, () => {
      if (burst.count > 0) {
        this.#wait(key, burst)
        this.#write(burst)
      } else {
        burst.isWaiting = false
        burst.cancel = this.#runtime.after(quietMs, () => this.#bursts.delete(key))
      }
    })
    burst.waitMs = Math.min(2 * burst.waitMs, isUrgent ? warningWaitMsMax : waitMsMax)
  }

  #write(burst: Burst): void {
    const { row, common, count } = burst
    if (count === 0) return
    const entries = [...burst.partitions.values()].sort(([a], [b]) => a - b)
    burst.count = 0
    burst.chars = 0
    burst.partitions.clear()
    const fields: Record<string, unknown> = { ...common }
    if (entries.length === 1) fields.partition = entries[0]![0]
    if (entries.length > 0) fields.partitions = entries.map(([partition]) => partition)
    for (const [index, name] of (row.perPartition ?? []).entries()) {
      const values = entries.map((entry) => entry[index + 1])
      if (values.some((value) => value !== undefined)) fields[name] = entries.length === 1 ? values[0] : values
    }
    if (count > Math.max(1, entries.length)) fields.count = count
    burst.write(fields)
  }
}
