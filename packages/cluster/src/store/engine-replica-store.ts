import type { BorrowedEntry, KeyRange, OpenOptions, Scan, Store } from '@caskade/engine'
import { copyBytes, ownedCopy } from '@caskade/engine'
import { keysPerPrefetch, PutRun } from '@caskade/engine/internal'
import { LossWitness, type LossWitnessOptions } from './loss-witness.js'
import {
  type DiscardedPage,
  entriesPartition,
  type KeyedRecord,
  keyEntryByte,
  type NamedBytes,
  type RecordBatch,
  type RecordLoad,
  type RecordVisitor,
  type ReplicaStore,
  replicaKeyBytesMax,
  type SkipBudget,
  type VisitedRange,
} from './replica-store.js'
import { StoreError, storeErrorOf } from './store-error.js'
import { treatmentOf } from './store-error-policy.js'
import { WritePause } from './write-pause.js'

/**
 * Two reserved partition numbers: one for the node's metadata, and one for the clean-shutdown marker. Real partition
 * numbers are below 2^14.
 */
const metaPartition = 0xffff
const ownPartition = 0xfffe
/** Length of the partition number with which each key of the engine store begins. */
export const prefixBytes = 2
const prefetchedKeyBytesMax = 512
const noBytes = new Uint8Array(0)
const closedMark = Buffer.from('closed')
const witnessKey = Buffer.from('witness')

const entryKeyOf = (byte: number): Uint8Array => Uint8Array.of(entriesPartition >>> 8, entriesPartition & 0xff, byte)

/**
 * Engine options that a node needs, in addition to those that the operator chooses. They make a compaction quarantine
 * corrupt tables, whose records the node then refetches from other replicas (docs/internals/cluster/repair.md). Without
 * them, the engine would become read-only. Key entries leave the memory to the records.
 */
export const replicaEngineOptions: Pick<OpenOptions, 'damagedTables' | 'coldKeys'> = {
  damagedTables: 'set-aside',
  coldKeys: { gte: entryKeyOf(keyEntryByte), lt: entryKeyOf(keyEntryByte + 1) },
}

/** The engine keys of all records are below this key. */
export const recordKeysEnd: Uint8Array = Uint8Array.of(entriesPartition >>> 8, entriesPartition & 0xff)

/** Returns the engine key of a metadata entry. */
export const metaKey = (name: string): Uint8Array =>
  Uint8Array.of(metaPartition >>> 8, metaPartition & 0xff, ...latin1(name))

/** Reads the metadata of an `EngineReplicaStore` directly from its engine store, which may be read-only. */
export const metaOf = (store: Store): Pick<ReplicaStore, 'getMeta'> => ({
  getMeta: (name) => store.getEntry(metaKey(name))?.value,
})

export interface EngineReplicaStoreOptions {
  /**
   * Called when background work has finished: when a `sync` that did not complete immediately has raised
   * `durableTicket`, when a `load` has completed, and when a write pause has ended.
   */
  onDurable: () => void
  /** Called after a failed sync. No further write becomes durable, and the engine refuses all writes. */
  onSyncFailed: (error: unknown) => void
  /**
   * Selects the metadata that counts as durable only after an fsync, regardless of the engine's `durability` option.
   */
  mustReachDisk?: (name: string) => boolean
  /** Without it, `forgotWrites` is false. */
  witness?: LossWitnessOptions
}

/**
 * Stores a node's multi-master records and metadata in an ordered engine store. Each key begins with its partition
 * (u16, big-endian); metadata uses partition 0xFFFF. The engine store must be opened with `replicaEngineOptions`, and
 * nothing else may use it.
 *
 * `markClosed` writes a clean-shutdown marker as the very last write, and the constructor removes it. If the
 * constructor finds no marker, writes may have been lost. After opening, the caller must await the engine's `sync()`
 * before the node acknowledges anything. Otherwise a power loss could restore the marker, and the next open would
 * assume a clean shutdown.
 */
export class EngineReplicaStore implements ReplicaStore {
  /** Called after each write of a client's record, whose stored key is `source[start, end)`. */
  onRecord: ((source: Uint8Array, start: number, end: number, record: Uint8Array) => void) | undefined
  readonly lostUnsynced: boolean
  readonly forgotWrites: boolean | undefined
  readonly #witness: LossWitness | undefined
  readonly #store: Store
  readonly #options: EngineReplicaStoreOptions
  readonly #fullError: ((checksNow?: boolean) => Error | undefined) | undefined
  readonly #pause: WritePause
  /** Scratch space for a key with its prefix. */
  readonly #key = Buffer.allocUnsafe(prefixBytes + replicaKeyBytesMax)
  /** The keys for the next `prefetch`, with their prefixes. */
  readonly #announced = Buffer.allocUnsafeSlow(keysPerPrefetch * prefetchedKeyBytesMax)
  readonly #announcedBounds = new Int32Array(2 * keysPerPrefetch)
  #announcedCount = 0
  readonly #run = new PutRun()
  #lsn = 0
  #durableLsn = 0
  #syncingLsn = 0
  /** LSN of the latest write that must be fsynced. See `mustReachDisk`. */
  #diskLsn = 0
  #markedClosed = false
  /**
   * The latest value of each fsynced metadata entry (see `mustReachDisk`) that this process has written, or `undefined`
   * for one that it has removed. `rewriteMeta` writes them again.
   */
  readonly #criticalMeta = new Map<string, Uint8Array | undefined>()

  constructor(store: Store, options: EngineReplicaStoreOptions) {
    if (!store.capabilities.ordered) throw new RangeError('a cluster node needs the LSM store')
    this.#store = store
    this.#options = options
    this.#pause = new WritePause(store, () => options.onDurable())
    this.#fullError = store.keepMargin?.()
    this.lostUnsynced = this.get(ownPartition, closedMark) === undefined
    this.#witness = options.witness && this.#openWitness(options.witness)
    this.forgotWrites = this.#witness === undefined ? false : this.#witness.forgotWrites
    this.remove(ownPartition, closedMark)
  }

  #openWitness(options: LossWitnessOptions): LossWitness {
    const stored = this.get(ownPartition, witnessKey)
    const text = stored && Buffer.from(stored).toString('latin1')
    return new LossWitness(options, text, !this.lostUnsynced, this.#store.logged!.sequence, (entry) => {
      return storeErrorOf(() => this.putReserved(ownPartition, witnessKey, latin1(entry))) === undefined
    })
  }

  get ticket(): number {
    return this.#lsn
  }

  get durableTicket(): number {
    return this.#durableLsn
  }

  get(partition: number, key: Uint8Array): Uint8Array | undefined {
    const found = this.#store.borrow(this.#key, 0, this.#compose(partition, key))
    return found && ownedCopy(found.bytes, found.valueStart, found.valueEnd)
  }

  borrow(partition: number, key: Uint8Array): Uint8Array | undefined {
    const found = this.#store.borrow(this.#key, 0, this.#compose(partition, key))
    return found?.bytes.subarray(found.valueStart, found.valueEnd)
  }

  isThrottled(): boolean {
    return this.#pause.isThrottled()
  }

  get needsLoads(): boolean {
    return this.#store.loader?.isNeeded === true
  }

  load(partition: number, key: Uint8Array): RecordLoad | undefined {
    if (!this.needsLoads || key.length > replicaKeyBytesMax) return undefined
    const loading = this.#store.loader!.load(this.#key, 0, this.#compose(partition, key))
    if (loading === undefined) return undefined
    const load: RecordLoad = {}
    void loading.then(() => {
      load.onEnd?.()
      this.#options.onDurable()
    })
    return load
  }

  announce(partition: number, source: Uint8Array, start: number, end: number): boolean {
    if (prefixBytes + end - start > prefetchedKeyBytesMax) return true
    const index = this.#announcedCount++
    const at = index * prefetchedKeyBytesMax
    this.#announced[at] = partition >>> 8
    this.#announced[at + 1] = partition
    this.#announcedBounds[2 * index] = at
    this.#announcedBounds[2 * index + 1] = copyBytes(source, start, end, this.#announced, at + prefixBytes)
    return this.#announcedCount < keysPerPrefetch
  }

  prefetch(isForWrites = false): void {
    const count = this.#announcedCount
    this.#announcedCount = 0
    if (count > 1) this.#store.prefetch(this.#announced, this.#announcedBounds, count, isForWrites)
  }

  put(partition: number, key: Uint8Array, record: Uint8Array): void {
    this.#checkOpen()
    try {
      this.#store.putFrom(this.#key, 0, this.#compose(partition, key), record, 0, record.length, 0, 0, 0)
    } catch (error) {
      // Make the engine measure the free disk space again, so that `refusesValues` is up to date. Another store or
      // program may have filled the disk since the last measurement.
      if (treatmentOf(error) === 'full') this.#fullError?.(true)
      throw error
    }
    this.#lsn++
    if (partition < entriesPartition) this.onRecord?.(key, 0, key.length, record)
  }

  putAll(batch: RecordBatch): void {
    this.#checkOpen()
    this.atomic(() => {
      for (let next = 0; next < batch.count;) next = this.#putRun(batch, next)
    })
    this.#lsn += batch.count
    for (let i = 0; this.onRecord !== undefined && i < batch.count; i++)
      this.onRecord(batch.source, batch.keyStarts[i]!, batch.keyEnds[i]!, batch.records[i]!)
  }

  /** Writes records from index `first` on, as many as fit into one run and their keys into `#key`. Returns the next index. */
  #putRun({ source, count, partitions, keyStarts, keyEnds, records }: RecordBatch, first: number): number {
    const run = this.#run.begin(this.#key)
    let next = first
    for (let at = 0; next < count && !run.isFull; next++) {
      const start = keyStarts[next]!
      const end = keyEnds[next]!
      if (next > first && at + prefixBytes + end - start > this.#key.length) break
      const keyEnd = this.#composeAt(at, partitions[next]!, source, start, end)
      run.addValue(at, keyEnd, records[next]!)
      at = keyEnd
    }
    run.writeTo(this.#store)
    return next
  }

  putReserved(partition: number, key: Uint8Array, record: Uint8Array): void {
    this.#checkOpen()
    const end = this.#compose(partition, key)
    if (this.#store.putReserved === undefined) this.#store.putFrom(this.#key, 0, end, record, 0, record.length, 0, 0, 0)
    else this.#store.putReserved(this.#key, 0, end, record)
    this.#lsn++
    if (partition < entriesPartition) this.onRecord?.(key, 0, key.length, record)
  }

  get refusesValues(): boolean {
    return this.#fullError?.() !== undefined
  }

  remove(partition: number, key: Uint8Array): void {
    this.#checkOpen()
    const end = this.#compose(partition, key)
    if (this.#store.borrow(this.#key, 0, end) === undefined) return
    this.#store.deleteFrom(this.#key, 0, end)
    this.#lsn++
  }

  removeBlindly(partition: number, key: Uint8Array): void {
    this.#checkOpen()
    this.#store.deleteFrom(this.#key, 0, this.#compose(partition, key))
    this.#lsn++
  }

  atomic(apply: () => void): void {
    try {
      this.#store.atomic(apply)
    } catch (error) {
      // As in `put`. The engine does not measure inside a batch.
      if (treatmentOf(error) === 'full') this.#fullError?.(true)
      throw error
    }
  }

  scan(partition: number, after: Uint8Array | undefined, limit: number, prefix: Uint8Array = noBytes): KeyedRecord[] {
    const range = {
      prefix: this.#ownedKey(partition, prefix),
      limit,
      ...(after && { gt: this.#ownedKey(partition, after) }),
    }
    return Array.from(this.#store.scan(range), ({ key, value }) => ({ key: key.subarray(prefixBytes), record: value }))
  }

  visit(
    partition: number,
    after: Uint8Array | undefined,
    prefix: Uint8Array,
    visitor: RecordVisitor,
    skips: SkipBudget,
  ): Uint8Array | undefined {
    const range = { prefix: this.#ownedKey(partition, prefix), ...(after && { gt: this.#ownedKey(partition, after) }) }
    return this.#visit(range, visitor, skips)
  }

  visitRange(
    partition: number,
    range: VisitedRange,
    visitor: RecordVisitor,
    skips: SkipBudget,
  ): Uint8Array | undefined {
    const [gte, lt] = [this.#ownedKey(partition, range.gte), this.#ownedKey(partition, range.lt)]
    return this.#visit({ gte, lt, reverse: range.reverse }, visitor, skips)
  }

  #visit(range: KeyRange & { reverse?: boolean }, visitor: RecordVisitor, skips: SkipBudget): Uint8Array | undefined {
    const scan: Iterator<BorrowedEntry> & Pick<Scan, 'prepareStep' | 'passedKey'> = this.#store
      .borrowRange(range)
      [Symbol.iterator]()
    try {
      for (;;) {
        while (scan.prepareStep?.() === false) {
          const passedKey = --skips.stepsLeft < 0 ? scan.passedKey?.() : undefined
          if (passedKey !== undefined) return passedKey.subarray(prefixBytes)
        }
        const { done, value } = scan.next()
        if (done) return undefined
        const key = value.keyBytes.subarray(value.keyStart + prefixBytes, value.keyEnd)
        if (!visitor(key, value.bytes.subarray(value.valueStart, value.valueEnd))) return ownedCopy(key, 0, key.length)
      }
    } finally {
      scan.return?.()
    }
  }

  prepareScan(): boolean {
    try {
      return this.#store.prepareScan()
    } catch (error) {
      if (treatmentOf(error) === 'stop') throw error
      // The engine found corruption in its log while sorting recent writes for the scan. Report the sorting as done:
      // the scan will fail too, and its caller handles the error.
      return true
    }
  }

  discardDamaged(partition: number, after: Uint8Array | undefined, limit: number): DiscardedPage {
    this.#checkOpen()
    const prefix = this.#ownedKey(partition, noBytes)
    const damaged: KeyRange[] = []
    const page = { prefix, limit, ...(after && { gt: this.#ownedKey(partition, after) }) }
    const keys = Array.from(this.#store.scan({ ...page, onDamage: (range) => damaged.push(range) }), ({ key }) => key)
    const last = keys.length < limit ? undefined : keys.at(-1)!
    // In a small SSTable, the key range of one corrupt block may span the entire partition. So limit each corrupt range
    // to the keys that this call has scanned, and leave the rest to later calls.
    const ranges = damaged
      .filter(({ gte }) => last === undefined || Buffer.compare(gte!, last) <= 0)
      .map(({ gte, lt }) => {
        const endsLater = last !== undefined && (lt === undefined || Buffer.compare(lt, last) > 0)
        return { prefix, gte: gte!, ...(endsLater ? { lte: last } : lt && { lt }) }
      })
    for (const range of ranges) {
      // In a corrupt key range, a scan may return an outdated version of a key, whereas `get` never does. So take only
      // the keys from the scan, and read their records with `get`.
      const survivors = Array.from(this.#store.scan({ ...range, onDamage: () => {} }), ({ key }) =>
        key.subarray(prefixBytes),
      ).map((key) => ({ key, record: this.#readable(partition, key) }))
      this.#store.atomic(() => {
        this.#store.deleteRangeSync(range)
        for (const { key, record } of survivors) if (record !== undefined) this.putReserved(partition, key, record)
      })
      this.#lsn++
    }
    return { ranges: ranges.length, last: last?.subarray(prefixBytes) }
  }

  dropPartition(partition: number, prefix: Uint8Array = noBytes): void {
    this.#checkOpen()
    this.#store.deleteRangeSync({ prefix: this.#ownedKey(partition, prefix) })
    this.#lsn++
  }

  getMeta(name: string): Uint8Array | undefined {
    return this.get(metaPartition, latin1(name))
  }

  putMeta(name: string, bytes: Uint8Array): void {
    this.putReserved(metaPartition, latin1(name), bytes)
    if (this.#options.mustReachDisk?.(name) !== true) return
    this.#diskLsn = this.#lsn
    this.#criticalMeta.set(name, Uint8Array.from(bytes))
  }

  removeMeta(name: string): void {
    this.remove(metaPartition, latin1(name))
    if (this.#options.mustReachDisk?.(name) === true) this.#criticalMeta.set(name, undefined)
  }

  /**
   * Writes the fsynced metadata (see `mustReachDisk`) again. Call it before the corrupt part of the engine's
   * write-ahead log is discarded. Records and hints may be lost with that part, but the node's Paxos votes must not be.
   */
  rewriteMeta(): void {
    for (const [name, bytes] of this.#criticalMeta)
      if (bytes === undefined) this.#store.deleteFrom(this.#key, 0, this.#compose(metaPartition, latin1(name)))
      else this.putReserved(metaPartition, latin1(name), bytes)
  }

  scanMeta(prefix: string, after: string | undefined, limit: number): NamedBytes[] {
    const page = this.scan(metaPartition, after === undefined ? undefined : latin1(after), limit, latin1(prefix))
    return page.map(({ key, record }) => ({ name: Buffer.from(key).toString('latin1'), bytes: record }))
  }

  sync(): void {
    this.#witness?.beforeSync()
    const lsn = this.#lsn
    if (lsn === this.#durableLsn || lsn === this.#syncingLsn) return
    const { sequence } = this.#store.logged!
    const durable = this.#diskLsn > this.#durableLsn ? this.#store.sync() : this.#store.durable()
    if (durable === undefined) {
      this.#onDurable(lsn, sequence)
      return
    }
    this.#syncingLsn = lsn
    durable.then(
      () => {
        this.#onDurable(lsn, sequence)
        this.#options.onDurable()
      },
      (error: unknown) => this.#options.onSyncFailed(error),
    )
  }

  #onDurable(lsn: number, sequence: number): void {
    if (lsn <= this.#durableLsn) return
    this.#witness?.onDurable(sequence)
    this.#durableLsn = lsn
  }

  /**
   * Marks a clean shutdown. This must be the last write: later writes throw CASKADE_READ_ONLY. The caller then awaits
   * the engine's `sync()` and closes the engine.
   */
  markClosed(): void {
    this.#witness?.close()
    this.putReserved(ownPartition, closedMark, new Uint8Array())
    this.#markedClosed = true
  }

  #checkOpen(): void {
    if (this.#markedClosed)
      throw new StoreError('CASKADE_READ_ONLY', 'the store cannot be used, because its node has stopped')
  }

  #readable(partition: number, key: Uint8Array): Uint8Array | undefined {
    try {
      return this.get(partition, key)
    } catch (error) {
      if (treatmentOf(error) !== 'heal') throw error
      return undefined
    }
  }

  /** Writes the prefix and the key into the scratch buffer, and returns the end offset. */
  #compose(partition: number, key: Uint8Array): number {
    return this.#composeAt(0, partition, key, 0, key.length)
  }

  #composeAt(at: number, partition: number, source: Uint8Array, start: number, end: number): number {
    if (end - start > replicaKeyBytesMax)
      throw new RangeError(`a key must have at most ${replicaKeyBytesMax} bytes, got ${end - start}`)
    this.#key[at] = partition >>> 8
    this.#key[at + 1] = partition
    return copyBytes(source, start, end, this.#key, at + prefixBytes)
  }

  #ownedKey(partition: number, key: Uint8Array): Uint8Array {
    return new Uint8Array(this.#key.subarray(0, this.#compose(partition, key)))
  }
}

const latin1 = (name: string) => Buffer.from(name, 'latin1')
