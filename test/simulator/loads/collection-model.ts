import { WriteCursor } from '@caskade/cluster/internal'
import type { Entry } from '@caskade/cluster/testing'
import {
  type BorrowedRecord,
  collectionTypeOf,
  damagedCollections,
  hasRedoMark,
  hiddenSpace,
  inSpace,
  isOfCollection,
  pageKey,
  redoKey,
  type Store,
  storedCollection,
  valueTag,
} from '@caskade/engine'
import { bytesOf, textOf } from './index-commands.js'
import { hasExpired } from './index-model.js'

/** The heads, pages, redo records and owner records of one partition. */
export class CollectionRecords {
  readonly #records = new Map<string, BorrowedRecord>()

  /** A deletion has no record. Returns whether that has changed anything here. */
  write(keyBytes: Uint8Array, record: BorrowedRecord | undefined): boolean {
    const key = textOf(keyBytes)
    if (record !== undefined && isOfCollection(record.tag)) {
      this.#records.set(key, record)
      return true
    }
    return this.#records.delete(key)
  }

  /** Returns whether the entry has changed anything here. */
  apply({ writes }: Entry): boolean {
    let hasChanged = false
    for (const cursor = new WriteCursor().begin(writes); cursor.next();) {
      const { bytes, keyStart, keyEnd, valueStart, valueEnd, isDelete, expiresAt, tag, stamp } = cursor
      const value = Buffer.from(bytes.subarray(valueStart, valueEnd))
      const record = { bytes: value, valueStart: 0, valueEnd: value.length, expiresAt, tag, stamp, sequence: 0 }
      if (this.write(bytes.subarray(keyStart, keyEnd), isDelete ? undefined : record)) hasChanged = true
    }
    return hasChanged
  }

  equals(other: CollectionRecords): boolean {
    const isSame = ([key, { bytes, tag }]: [string, BorrowedRecord]) => {
      const record = other.#records.get(key)
      return record?.tag === tag && Buffer.compare(record.bytes, bytes) === 0
    }
    return this.#records.size === other.#records.size && [...this.#records].every(isSame)
  }

  readonly #store = {
    borrow: (source: Uint8Array, start: number, end: number) => this.#records.get(textOf(source.subarray(start, end))),
    getEntry: (key: Uint8Array) => ({ value: this.#records.get(textOf(key))?.bytes }),
    scan: () => this.#heads.map(([key, { tag }]) => ({ key: bytesOf(key), tag })),
  } as unknown as Store

  get #heads(): [string, BorrowedRecord][] {
    return [...this.#records].filter(([, { tag }]) => collectionTypeOf(tag) !== undefined)
  }

  /** What must hold after each commit, also for heads that have expired. */
  get problem(): string | undefined {
    for (const { key, message } of damagedCollections(this.#store)) return `${textOf(key)}: ${message}`
    const { reached, unreached } = this.#pages(0)
    for (const key of unreached) {
      const owner = textOf(inSpace(bytesOf(key), hiddenSpace.owner))
      if (reached.has(owner) || !this.#records.has(owner)) return 'a page stays behind that the collector cannot find'
    }
    return undefined
  }

  /** How many pages and owner records are left to the collector. Call it only without a `problem`. */
  garbage(nowMs: number): number {
    return this.#pages(nowMs).unreached.length
  }

  #pages(nowMs: number): { reached: Set<string>; unreached: string[] } {
    const reached = new Set<string>()
    for (const [key, head] of this.#heads) {
      const collection = storedCollection(this.#store, bytesOf(key), head)!
      const prefix = collection.pagesPrefix
      if (prefix === undefined || hasExpired(head, nowMs)) continue
      reached.add(textOf(inSpace(prefix, hiddenSpace.owner)))
      for (const page of collection.pageNumbers()) {
        const name = textOf(pageKey(prefix, page))
        const { bytes, valueStart, valueEnd } = this.#records.get(name)!
        reached.add(name)
        if (hasRedoMark(bytes, valueStart, valueEnd)) reached.add(textOf(redoKey(prefix, page)))
      }
    }
    const unreached: string[] = []
    for (const [key, { tag }] of this.#records) if (tag === valueTag.page && !reached.has(key)) unreached.push(key)
    return { reached, unreached }
  }
}
