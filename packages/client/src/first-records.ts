import type { Buffer } from 'node:buffer'
import { compareBytes, ownedCopy } from '@caskade/engine'
import type { Sibling, StoredRecord } from './records.js'

const copyOfBytes = (bytes: Uint8Array): Buffer => ownedCopy(bytes, 0, bytes.length) as Buffer

const copyOfSibling = ({ value, tag }: Sibling): Sibling => ({ value: copyOfBytes(value), tag })

/** Copies a record's bytes, so that it does not keep its page's buffer in memory. */
const copyOf = (record: StoredRecord): StoredRecord => ({
  ...record,
  ...copyOfSibling(record),
  key: copyOfBytes(record.key),
  context: record.context && copyOfBytes(record.context),
  siblings: record.siblings?.map(copyOfSibling),
})

/** Keeps the first `limit` records in key order, of records that arrive in any order. It holds at most a quarter more. */
export class FirstRecords {
  /** Once `limit` records are known: the key at and beyond which no further record can be among the first. */
  cutoff: Uint8Array | undefined
  readonly #limit: number
  readonly #direction: number
  readonly #records: StoredRecord[] = []

  constructor(limit: number, reverse: boolean) {
    this.#limit = limit
    this.#direction = reverse ? -1 : 1
  }

  add(record: StoredRecord): void {
    if (this.cutoff !== undefined && this.#direction * compareBytes(record.key, this.cutoff) >= 0) return
    const spare = this.cutoff === undefined ? 0 : this.#limit / 4
    if (this.#records.push(copyOf(record)) >= this.#limit + spare) this.cutoff = this.sorted().at(-1)!.key
  }

  sorted(): StoredRecord[] {
    this.#records.sort((a, b) => this.#direction * compareBytes(a.key, b.key)).splice(this.#limit)
    return this.#records
  }
}
