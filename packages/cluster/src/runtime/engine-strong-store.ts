import { type LostKeys, type Store, slotOfKey, wallMsOf } from '@caskade/engine'
import { kindOf, PutRun } from '@caskade/engine/internal'
import { partitionOfSlot } from '../placement/partition.js'
import { storeErrorOf } from '../store/store-error.js'
import { WritePause } from '../store/write-pause.js'
import { BlockCursor } from '../strong/journal/block-format.js'
import type { Entry } from '../strong/journal/entry.js'
import type { SaveResult, StrongStore } from '../strong/journal/journal-storage.js'
import { hiddenKey, hiddenKind } from '../strong/journal/locks.js'
import { WriteCursor } from '../strong/journal/write-list.js'
import { KeptRecords } from './kept-records.js'

/** The key prefix of the cluster's internal (hidden) records, such as locks and idempotency tokens. */
export const hiddenKeys = Buffer.from('\0caskade\0{')

/** Whether the key `bytes[start, end)` has the prefix of the cluster's internal records, which clients must not use. */
export const isReservedKey = (bytes: Uint8Array, start: number, end: number): boolean =>
  bytes[start] === 0 && hiddenKeys.compare(bytes, start, Math.min(end, start + hiddenKeys.length)) === 0

export type KeyListener = (source: Uint8Array, start: number, end: number) => void

/**
 * Called for each write to the key `source[start, end)`. `expiresAt` is 0 for a deletion. `writtenAt` is the write's
 * time in milliseconds since 1970, or 0 if the write comes from copying or dropping a partition rather than from a
 * journal entry.
 */
export type RecordListener = (
  source: Uint8Array,
  start: number,
  end: number,
  expiresAt: number,
  writtenAt: number,
) => void

export interface EngineStrongStoreOptions {
  readonly partitions: number
  /** Called when the durable LSN (`durableTicket`) has advanced, `damage` has changed, or a write pause has ended. */
  readonly onDurable: () => void
  readonly onSyncFailed: (error: unknown) => void
  readonly onDiscardFailed?: ((error: unknown) => void) | undefined
}

const keyBounds = new Int32Array(2 * 32)

const partitionOf = (key: Uint8Array, start: number, end: number, partitions: number): number =>
  partitionOfSlot(slotOfKey(key, start, end), partitions)

/**
 * Returns a function that gives the key prefix of each partition's internal records. The prefix contains a hash tag
 * that maps to the partition.
 */
function hiddenPrefixes(partitions: number): (partition: number) => Uint8Array {
  const found: Uint8Array[] = []
  const tried = Buffer.concat([hiddenKeys, Buffer.alloc(16)])
  let hashTag = 0
  return (partition) => {
    for (; found[partition] === undefined; hashTag++) {
      const end = hiddenKeys.length + tried.write(`${hashTag}}`, hiddenKeys.length, 'latin1')
      found[partitionOf(tried, hiddenKeys.length - 1, end, partitions)] ??= Buffer.from(tried.subarray(0, end))
    }
    return found[partition]
  }
}

/**
 * Returns a function that maps an idempotency token to the internal key that stores its transaction's reply. A
 * standalone node uses the same key, so stored replies are still found after that node has grown into a cluster.
 */
export function tokenKeys(partitions: number): (token: Uint8Array, partition?: number) => Uint8Array {
  const prefixOf = hiddenPrefixes(partitions)
  return (token, partition = partitionOf(token, 0, token.length, partitions)) =>
    hiddenKey(prefixOf(partition), hiddenKind.token, token)
}

/** Whether an internal record may belong to an unfinished transaction. Its kind follows the hash tag's closing brace. */
const mayBeLock = (key: Uint8Array, start: number, expiresAt: number): boolean =>
  expiresAt === 0 && key[key.indexOf(0x7d, start) + 1] !== hiddenKind.reservation

/** Returns a function that gives the key of each partition's `hiddenKind.reservation` record. */
export function reservationKeys(partitions: number): (partition: number) => Uint8Array {
  const prefixOf = hiddenPrefixes(partitions)
  return (partition) => hiddenKey(prefixOf(partition), hiddenKind.reservation, new Uint8Array())
}

/**
 * The `StrongStore` on top of an engine `Store`: holds the records of all strong partitions on this node, under the
 * clients' own keys. `openStrongDisk` creates it, and the replication code applies committed entries and snapshots to
 * it.
 *
 * Each entry is applied atomically. Each write or batch increments the LSN (`ticket`), and `durableTicket` follows
 * after an fsync. Corruption that the engine finds is reported through `damage`.
 */
export class EngineStrongStore implements StrongStore {
  readonly records: Store
  readonly kept: KeptRecords
  /** The engine's sequence number of the newest write. */
  sequence: number
  /** Sequence number up to which writes are fsynced, and survive a power loss. */
  syncedSequence = 0
  ticket = 0
  durableTicket = 0
  /** Bytes of derived records (history and index entries) that this process has written. */
  derivedBytes = 0
  damage: string | undefined
  willHeal = true
  #isDiscarding = false
  onRecord: RecordListener | undefined
  /** Called with the key of each collection (such as a hash, list or set) that is written, except for deletions. */
  onCollection: KeyListener | undefined
  readonly #options: EngineStrongStoreOptions
  readonly #pause: WritePause
  readonly #cursor = new WriteCursor()
  readonly #entries = new BlockCursor()
  readonly #run = new PutRun()
  /**
   * For each partition, whether it may contain transaction lock records. Without this flag, a node that becomes leader
   * of hundreds of partitions would stall while scanning each for locks.
   */
  readonly #mayHaveLocks: boolean[]
  readonly hiddenPrefix: StrongStore['hiddenPrefix']
  readonly fullError: StrongStore['fullError']

  constructor(store: Store, options: EngineStrongStoreOptions) {
    this.records = store
    this.kept = new KeptRecords(store)
    store.catalog?.handOver()
    this.sequence = store.stats().sequence
    this.#options = options
    this.#pause = new WritePause(store, options.onDurable)
    this.fullError = store.keepMargin?.() ?? (() => undefined)
    this.hiddenPrefix = hiddenPrefixes(options.partitions)
    this.#mayHaveLocks = new Array(options.partitions).fill(false)
    store.healing?.verifyLogReads()
    if (store.healing !== undefined)
      store.healing.onDamage = ({ message }) => {
        if (this.damage === undefined) options.onDurable()
        this.damage ??= message
        return this.willHeal
      }
    if (storeErrorOf(() => this.#findLocks()) !== undefined) this.#mayHaveLocks.fill(true)
  }

  #findLocks(): void {
    for (const { keyBytes, keyStart, keyEnd, expiresAt } of this.records.borrowRange({ prefix: hiddenKeys }))
      if (mayBeLock(keyBytes, keyStart, expiresAt))
        this.#mayHaveLocks[this.partitionOf(keyBytes, keyStart, keyEnd)] = true
  }

  get liveBytes(): number {
    return this.records.liveBytes
  }

  isThrottled(): boolean {
    return this.#pause.isThrottled()
  }

  mayHaveLocks(partition: number): boolean {
    return this.#mayHaveLocks[partition]!
  }

  partitionOf(key: Uint8Array, start: number, end: number): number {
    return partitionOf(key, start, end, this.#options.partitions)
  }

  apply(_partition: number, _number: number, entry: Entry): void {
    this.#applyWrites(this.#cursor.beginEntry(entry), entry.time)
  }

  #applyWrites(cursor: WriteCursor, time: number): void {
    if (!cursor.next()) return
    if (cursor.isLast) {
      this.ticket++
      this.#write(cursor, time)
    } else this.#atomic(() => this.#writeAll(cursor, time))
  }

  applyBlock(bytes: Uint8Array, start: number, end: number): void {
    const entry = this.#entries.begin(bytes, start, end)
    entry.next()
    if (entry.to === end) this.#applyWrites(this.#cursor.begin(bytes, entry.start, entry.end), entry.time)
    else this.#atomic(() => this.#writeBlock(bytes, start, end))
  }

  #writeBlock(bytes: Uint8Array, start: number, end: number): void {
    const entry = this.#entries
    const cursor = this.#cursor
    for (let at = start; at < end;) {
      const runEnd = this.onRecord === undefined ? this.#putRun(bytes, at, end) : at
      if (runEnd > at) {
        at = runEnd
        continue
      }
      for (entry.begin(bytes, at, this.#prefetch(bytes, at, end)); entry.next();)
        for (cursor.begin(bytes, entry.start, entry.end); cursor.next();) this.#write(cursor, entry.time)
      at = entry.to
    }
  }

  /**
   * Writes the leading entries that each put one plain value as one `PutRun`. Returns the offset at which those entries
   * end.
   */
  #putRun(bytes: Uint8Array, start: number, end: number): number {
    const entry = this.#entries.begin(bytes, start, end)
    const cursor = this.#cursor
    const run = this.#run
    let at = start
    for (run.begin(bytes); !run.isFull && entry.next(); at = entry.to) {
      if (!cursor.begin(bytes, entry.start, entry.end).next()) break
      const { keyStart, keyEnd, valueEnd, expiresAt, tag, stamp } = cursor
      if (!cursor.isLast || cursor.isDelete || kindOf(tag) !== 'value') break
      run.add(keyStart, keyEnd, valueEnd, expiresAt, tag, stamp || entry.time)
    }
    if (at > start) this.sequence = run.writeTo(this.records)
    return at
  }

  /**
   * Prefetches the first key of each journal entry in `bytes`, for up to 32 entries. Returns the offset at which those
   * entries end.
   */
  #prefetch(bytes: Uint8Array, start: number, end: number): number {
    const entry = this.#entries.begin(bytes, start, end)
    const cursor = this.#cursor
    let count = 0
    for (; 2 * count < keyBounds.length && entry.next(); count++) {
      cursor.begin(bytes, entry.start, entry.end).next()
      keyBounds[2 * count] = cursor.keyStart
      keyBounds[2 * count + 1] = cursor.keyEnd
    }
    this.records.prefetch(bytes, keyBounds, count, true)
    return entry.to
  }

  #atomic(write: () => void): void {
    const { sequence } = this
    this.ticket++
    try {
      this.records.atomic(write)
    } catch (error) {
      this.sequence = sequence
      throw error
    }
  }

  restore(writes: Uint8Array): void {
    const cursor = this.#cursor.begin(writes)
    if (cursor.next()) this.#atomic(() => this.#writeAll(cursor, 0))
  }

  #writeAll(cursor: WriteCursor, time: number): void {
    do this.#write(cursor, time)
    while (cursor.next())
  }

  #write(
    { bytes, isDelete, keyStart, keyEnd, valueStart, valueEnd, expiresAt, tag, stamp }: WriteCursor,
    time: number,
  ) {
    const kind = kindOf(tag)
    if (kind === 'note' && mayBeLock(bytes, keyStart, expiresAt))
      this.#mayHaveLocks[this.partitionOf(bytes, keyStart, keyEnd)] = true
    this.sequence = isDelete
      ? this.records.deleteFrom(bytes, keyStart, keyEnd)
      : this.records.putFrom(bytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, stamp || time)
    if (kind === 'head' && !isDelete) this.onCollection?.(bytes, keyStart, keyEnd)
    if (kind === 'derived') this.derivedBytes += valueEnd - keyStart
    else if (this.onRecord !== undefined && (isDelete || kind !== 'note'))
      this.onRecord(bytes, keyStart, keyEnd, isDelete ? 0 : expiresAt, time && wallMsOf(time))
  }

  remove(key: Uint8Array, start: number, end: number): void {
    this.ticket++
    this.sequence = this.records.deleteFrom(key, start, end)
    this.onRecord?.(key, start, end, 0, 0)
  }

  /**
   * Deletes a range of history or index records that no replica needs any more. The deletion is not replicated: each
   * node makes it independently.
   */
  removeRange(gte: Uint8Array, lt: Uint8Array): void {
    this.ticket++
    this.sequence = this.records.deleteRangeSync({ gte, lt })
  }

  sync(): void {
    this.syncNow().then(this.#options.onDurable, this.#options.onSyncFailed)
  }

  async syncNow(): Promise<void> {
    const { ticket: lsn, sequence } = this
    await this.records.sync()
    this.durableTicket = Math.max(this.durableTicket, lsn)
    this.syncedSequence = Math.max(this.syncedSequence, sequence)
  }

  keep(wallMs: number, done: (result: SaveResult) => void): void {
    this.kept.add(wallMs).then(
      (directory) => done({ directory }),
      ({ message }: Error) => done({ failure: message }),
    )
  }

  discardDamaged(done: (lost: LostKeys | undefined) => void): void {
    if (this.#isDiscarding) return
    this.#isDiscarding = true
    const discarded = (lost: LostKeys | undefined): void => {
      this.damage = undefined
      this.records.writeListener?.onRange(new Uint8Array())
      done(lost)
    }
    this.#discard()
      .then(discarded, this.#options.onDiscardFailed ?? (() => {}))
      .finally(() => {
        this.#isDiscarding = false
        this.#options.onDurable()
      })
  }

  async #discard(): Promise<LostKeys | undefined> {
    const healing = this.records.healing!
    const lost = await healing.discardDamagedBlocks()
    if (lost === undefined) await healing.discardDamaged()
    return lost
  }
}
