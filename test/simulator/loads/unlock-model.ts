import { WriteCursor } from '@caskade/cluster/internal'
import { type Entry, hiddenKind, readPartitionWrites } from '@caskade/cluster/testing'
import { valueTag, wallMsOf } from '@caskade/engine'
import { textOf } from './index-commands.js'
import { hasExpired, type ModelRecords } from './index-model.js'

/** In the key of a hidden record of the model store. The id of the attempt follows. */
const kindAt = 2

/** Rule 5 of docs/internals/cluster/transactions.md: when a lock ends, its partition has all writes of the attempt, however many entries they took. */
export class UnlockModel {
  /** The first one. */
  failure: string | undefined
  /** By partition and attempt. */
  readonly #owed = new Map<string, Uint8Array>()

  /** `records`: of the partition, after the entry. */
  committed(partition: number, { writes, time }: Entry, records: ModelRecords): void {
    for (const cursor = new WriteCursor().begin(writes); cursor.next();) {
      const { bytes, keyStart, keyEnd, valueStart, valueEnd, isDelete, tag } = cursor
      const kind = bytes[keyStart + kindAt]
      const id = textOf(bytes.subarray(keyStart + kindAt + 1, keyEnd))
      if (!isDelete && tag === valueTag.hidden && kind === hiddenKind.outcome)
        for (const partitionWrites of readPartitionWrites(bytes.subarray(valueStart, valueEnd)))
          this.#owed.set(`${partitionWrites.partition} ${id}`, Uint8Array.from(partitionWrites.writes))
      const owed = isDelete && kind === hiddenKind.lock ? this.#owed.get(`${partition} ${id}`) : undefined
      if (owed === undefined) continue
      this.#owed.delete(`${partition} ${id}`)
      if (!hasAll(records, owed, wallMsOf(time)))
        this.failure ??= `a lock ends at ${time} in partition ${partition}, which lacks a write of its transaction`
    }
  }
}

function hasAll(records: ModelRecords, writes: Uint8Array, nowMs: number): boolean {
  for (const cursor = new WriteCursor().begin(writes); cursor.next();) {
    const { bytes, keyStart, keyEnd, valueStart, valueEnd, isDelete } = cursor
    const record = records.get(textOf(bytes.subarray(keyStart, keyEnd)))
    const found = record === undefined || hasExpired(record, nowMs) ? undefined : record.value
    const wanted = isDelete || hasExpired(cursor, nowMs) ? undefined : textOf(bytes.subarray(valueStart, valueEnd))
    if (found !== wanted) return false
  }
  return true
}
