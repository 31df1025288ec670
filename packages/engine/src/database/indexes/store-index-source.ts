import { ownedCopy } from '../../bytes/copy-bytes.js'
import { versionOf, writtenAtOf } from '../../bytes/hybrid-time.js'
import type { Catalog } from '../../catalog.js'
import { CaskadeError } from '../../errors.js'
import { nextTurn, sleep } from '../../real-timers.js'
import type { BorrowedEntry, BorrowedRecord, Entry, Scan, Store } from '../../store.js'
import { recordKeyOf } from './index-key-format.js'
import type { IndexPageRange, IndexSource, IndexSourcePage } from './index-source.js'
import { type IndexTarget, type IndexWork, type RangeTarget, workOnIndex } from './index-writes.js'

export interface IndexHost {
  readonly store: Pick<Store, 'borrow' | 'borrowRange' | 'sync' | 'backpressure' | 'loader'>
  readonly plain: IndexTarget & Pick<RangeTarget, 'deleteRange'> & Pick<Store, 'atomic'>
  catalog(): Catalog | undefined
  /** Changes with each write of a user. */
  latest(): number
  change(edit: (catalog: Catalog) => Catalog): Promise<void>
  /** Throws unless the store has all records of its database. */
  admit(): void
  /** Throws unless the store takes writes now. */
  admitWrite(): void
  isDiskFull(): boolean
}

/** A step of the background takes a millisecond or two. */
const keysPerStep = 256
const pageBytesMax = 1 << 20
/** While others write, a build takes at most this part of the time. */
const busyShare = 0.25

/** The records of a store alone, for its indexes. */
export class StoreIndexSource implements IndexSource {
  readonly #host: IndexHost
  #latest = 0

  constructor(host: IndexHost) {
    this.#host = host
  }

  get catalog(): Catalog | undefined {
    return this.#host.catalog()
  }

  admit(): void {
    this.#host.admit()
  }

  change(edit: (catalog: Catalog) => Catalog): Promise<void> {
    return this.#host.change(edit)
  }

  async list({ gte, lt, after, reverse, limit = keysPerStep, withRecords }: IndexPageRange): Promise<IndexSourcePage> {
    const { store } = this.#host
    const range = store.borrowRange({ gte, lt, after, reverse, limit, keysOnly: true })
    const scan: Iterator<BorrowedEntry> & Pick<Scan, 'prepareStep'> = range[Symbol.iterator]()
    const entries: Entry[] = []
    let isOfOneMoment = true
    try {
      for (let seen = 1, bytes = 0; ; seen++) {
        while (scan.prepareStep?.() === false) {
          isOfOneMoment = false
          await nextTurn()
          this.admit()
        }
        const { done, value: found } = scan.next()
        if (done) return { entries, last: undefined, isOfOneMoment }
        const key = ownedCopy(found.keyBytes, found.keyStart, found.keyEnd)
        if (withRecords === true) {
          const recordKey = recordKeyOf(key)
          for (let loading = this.#load(recordKey); loading !== undefined; loading = this.#load(recordKey)) {
            isOfOneMoment = false
            await loading
            this.admit()
          }
          const record = store.borrow(recordKey, 0, recordKey.length)
          if (record !== undefined)
            entries.push(entryOf(record, key, ownedCopy(record.bytes, record.valueStart, record.valueEnd)))
          bytes += record === undefined ? 0 : record.valueEnd - record.valueStart
        } else entries.push(entryOf(found, key, key.subarray(0, 0)))
        if (seen === limit || bytes >= pageBytesMax) return { entries, last: key, isOfOneMoment }
      }
    } finally {
      scan.return?.()
    }
  }

  #load(key: Uint8Array): Promise<void> | undefined {
    return this.#host.store.loader?.load(key, 0, key.length)
  }

  async work(work: IndexWork): Promise<Uint8Array[]> {
    const { plain } = this.#host
    const found: Uint8Array[] = []
    for (let { keys } = work; keys.length > 0; ) {
      this.admit()
      const step = () => workOnIndex(plain, { ...work, keys })
      if (work.action === 'add') this.#admitEntries()
      const done = work.action === 'add' ? plain.atomic(step) : step()
      found.push(...done.found)
      keys = keys.slice(done.count)
      await nextTurn()
    }
    return found
  }

  #admitEntries(): void {
    this.#host.admitWrite()
    if (this.#host.isDiskFull())
      throw new CaskadeError(
        'CASKADE_DISK_FULL',
        'an index cannot be built while the disk is nearly full: free space, or drop the index',
      )
  }

  async remove({ gte, lt }: { readonly gte: Uint8Array; readonly lt: Uint8Array }): Promise<void> {
    if ((await this.list({ gte, lt, limit: 1 })).entries.length === 0) return
    this.admit()
    this.#host.admitWrite()
    this.#host.plain.deleteRange(gte, lt)
  }

  /** Writes follow a catalog at once, if the store takes any. */
  async announce(): Promise<void> {
    this.#host.admitWrite()
  }

  sync(): Promise<void> {
    return this.#host.store.sync()
  }

  async pause(workedMs: number): Promise<void> {
    const isBusy = this.#latest !== this.#host.latest()
    this.#latest = this.#host.latest()
    await this.#host.store.backpressure()
    await (isBusy && workedMs > 0 ? sleep(Math.min(workedMs / busyShare - workedMs, 100)) : nextTurn())
  }
}

function entryOf(record: BorrowedRecord, key: Uint8Array, value: Uint8Array): Entry {
  const { sequence, expiresAt, tag } = record
  return { key, value, sequence, expiresAt, tag, writtenAt: writtenAtOf(record), version: versionOf(record) }
}
