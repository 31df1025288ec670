import { WriteCursor } from '@caskade/cluster/internal'
import type { Entry } from '@caskade/cluster/testing'
import { type HistoryChange, isIndexKey, readHistoryRecord, valueTag } from '@caskade/engine'

type Value = string | null

interface State {
  /** Of the entry that wrote it. */
  readonly time: number
  readonly value: Value
}

/** What the strong partitions have committed: the entries that any node has applied. */
export class StrongLog {
  /** Two nodes have applied different entries under the same number. */
  readonly conflicts: string[] = []
  /** The partitions with conflicts. One that was given up begins its numbers again. */
  readonly diverged = new Set<number>()
  readonly #entries = new Map<string, Entry>()
  readonly #states = new Map<string, State[]>()
  /** The time of each partition's last entry. */
  readonly lastTime: number[] = []
  /** Partitions of which too few owners remembered everything: writes may be lost. */
  readonly lost = new Set<number>()
  /** Those of them whose next leader has reported it. */
  readonly uncertain = new Set<number>()
  /** The changes in the history records, in no order. */
  readonly history: HistoryChange[] = []
  /** Those of clients, after the last entries. */
  readonly records = new Map<string, { value: string; version: number }>()
  /** By key: the time of the last entry that has deleted it. */
  readonly deletedAt = new Map<string, number>()
  /** Entries with writes. */
  writes = 0
  writtenBytes = 0
  /** Called once with each entry, when the first node applies it. */
  onCommit: ((partition: number, entry: Entry) => void) | undefined

  applied(partition: number, number: number, entry: Entry): void {
    if (this.lost.has(partition)) return
    const name = `${partition}/${number}`
    const known = this.#entries.get(name)
    if (known !== undefined) {
      if (known.time === entry.time && Buffer.compare(known.writes, entry.writes) === 0) return
      this.conflicts.push(`strong partition ${partition} has two entries ${number}`)
      this.diverged.add(partition)
      return
    }
    this.#entries.set(name, entry)
    this.lastTime[partition] = entry.time
    if (entry.writes.length > 0) this.writes++
    this.writtenBytes += entry.writes.length
    this.onCommit?.(partition, entry)
    const cursor = new WriteCursor().begin(entry.writes)
    while (cursor.next()) {
      const { bytes, isDelete, keyStart, keyEnd, valueStart, valueEnd, tag, stamp } = cursor
      if (isIndexKey(bytes, keyStart, keyEnd)) continue
      if (tag === valueTag.derived) {
        readHistoryRecord(bytes, keyStart, bytes, valueStart, valueEnd, this.history)
        continue
      }
      const key = Buffer.from(bytes.subarray(keyStart, keyEnd)).toString('latin1')
      const value = isDelete ? null : Buffer.from(bytes.subarray(valueStart, valueEnd)).toString('latin1')
      this.#statesOf(key).push({ time: entry.time, value })
      if (value === null) {
        this.records.delete(key)
        this.deletedAt.set(key, entry.time)
      } else if (tag !== valueTag.hidden) this.records.set(key, { value, version: stamp || entry.time })
    }
  }

  #statesOf(key: string): State[] {
    let states = this.#states.get(key)
    if (states === undefined) {
      states = [{ time: 0, value: null }]
      this.#states.set(key, states)
    }
    return states
  }

  last(key: string): Value {
    return this.#statesOf(key).at(-1)!.value
  }

  /** The earliest time from `since` on at which the key had such a value. `undefined`: there was none. */
  timeOf(key: string, since: number, isWanted: (value: Value) => boolean): number | undefined {
    const states = this.#statesOf(key)
    const first = states.findLastIndex(({ time }) => time <= since)
    const found = states.slice(first).find(({ value }) => isWanted(value))
    return found && Math.max(since, found.time)
  }
}
