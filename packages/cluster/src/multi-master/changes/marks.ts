import { invariant } from '@caskade/engine/internal'
import { marksPartition, type ReplicaStore } from '../../store/replica-store.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { hashRecord } from '../convergence/hash-tree.js'
import { hash } from '../record/bytes-hash.js'
import { sameBytes } from '../record/merge-records.js'
import { recordTimestampMs } from '../record/read-record.js'
import { bucketOfKey } from '../replication/stored-key.js'
import { Mark } from './mark.js'
import {
  cellOf,
  decodeSlot,
  isResetKey,
  type StoredMark,
  slotKey,
  slotOfKey,
  slotPrefix,
  writeSlot,
} from './mark-format.js'
import { SharedBudget } from './shared-budget.js'
import { type MarkGroup, SpilledMarks } from './spilled-marks.js'

/** A change counts as a new write if its timestamp is at most this old. */
const newWriteMs = 1000
/** A mark with a longer key counts as more than one of `marksInMemoryMax`. */
const keyBytesPerMark = 256
/** The assumed size of a record that only other nodes may have. */
const unknownRecordBytes = 64 << 10
const cleanedPerCall = 1024

const bytesOf = (key: Uint8Array): number => Math.max(keyBytesPerMark, key.length)

/**
 * A node's marks of unpublished changes (docs/internals/cluster/publication.md). A mark is stored ahead of its record,
 * in the same log, so no crash keeps a change and loses its mark. Methods that write throw the store's errors.
 *
 * Most marks are cleared within milliseconds. They stay in a hash table, and are stored in numbered slots that later
 * marks overwrite, so that clearing one writes nothing. The others move to `spilled`.
 */
export class Marks {
  /** The wall clock at the last tick, or 0 before the first. */
  wallMs = 0
  /** Number of marks in memory. */
  size = 0
  readonly spilled: SpilledMarks
  readonly #store: ReplicaStore
  readonly #memory: SharedBudget
  /** The chains of marks, by cell. A `Map` would rehash all the time, because its keys come and go. */
  readonly #chains: (Mark | undefined)[]
  /** The marks by slot. */
  readonly #slots: (Mark | undefined)[] = []
  /** A stack of the unused slots. Those below `#cleaned` are not on disk, and those below `#idle` were not used lately. */
  readonly #free: number[] = []
  #cleaned = 0
  #idle = 0
  #changed: Mark[] = []
  #lastToken = 0
  readonly #slotKey = slotKey(0)
  readonly #writer = new ByteWriter()

  constructor(store: ReplicaStore, sizeMax: number) {
    this.#store = store
    this.#memory = new SharedBudget(sizeMax * keyBytesPerMark)
    this.#chains = new Array(2 ** Math.min(16, Math.ceil(Math.log2(sizeMax)))).fill(undefined)
    this.spilled = new SpilledMarks(store)
  }

  /** Loads the stored marks. A slot may still have a mark that was cleared, which is then checked once more. */
  load(): void {
    this.spilled.load()
    for (const { key, record } of this.#store.scan(marksPartition, undefined, Number.MAX_SAFE_INTEGER, slotPrefix)) {
      const stored = decodeSlot(record)
      const slot = slotOfKey(key)
      while (this.#slots.length < slot) this.#free.push(this.#slots.push(undefined) - 1)
      const known = this.find(stored.partition, stored.key)
      if (known === undefined)
        this.#noteChange(this.#insert(new Mark(stored.partition, stored.key, slot, stored.sinceMs)))
      else {
        known.sinceMs = Math.min(known.sinceMs, stored.sinceMs)
        this.#free.push(this.#slots.push(undefined) - 1)
      }
    }
  }

  /** The first call dates the marks that were added before the time was known. */
  setTime(wallMs: number): void {
    if (this.wallMs === 0) for (const each of [...this.all, ...this.spilled.groups.values()]) each.sinceMs ||= wallMs
    this.wallMs = wallMs
  }

  get all(): Mark[] {
    return this.size === 0 ? [] : this.#slots.filter((mark) => mark !== undefined)
  }

  /** Returns the wall-clock time of the oldest change that may be unpublished, for each bucket that has marks. */
  oldestByBucket(): Map<number, number> {
    const oldest = new Map<number, number>()
    const note = (bucket: number, sinceMs: number): void => {
      if (sinceMs < (oldest.get(bucket) ?? Number.POSITIVE_INFINITY)) oldest.set(bucket, sinceMs)
    }
    for (const { key, sinceMs } of this.all) note(bucketOfKey(key), sinceMs)
    for (const { bucket, sinceMs } of this.spilled.groups.values()) note(bucket, sinceMs)
    return oldest
  }

  /** Returns the first mark of the chain that has all marks of this cell. */
  chainOf(cell: number): Mark | undefined {
    return this.#chains[cell & (this.#chains.length - 1)]
  }

  find(partition: number, key: Uint8Array): Mark | undefined {
    let mark = this.chainOf(cellOf(partition, key))
    while (mark !== undefined && !sameBytes(mark.key, key)) mark = mark.sibling
    return mark
  }

  has(partition: number, key: Uint8Array): boolean {
    return this.find(partition, key) !== undefined || this.spilled.has(partition, key)
  }

  /** Marks a key whose record is about to be `record`. */
  add(
    partition: number,
    key: Uint8Array,
    record: Uint8Array | undefined,
    mayUseReserve: boolean,
    sinceMs: number = this.wallMs || (record === undefined ? 0 : recordTimestampMs(record)),
  ): void {
    let mark = this.find(partition, key)
    if (mark !== undefined) mark.changedMs ||= this.wallMs
    // A reset enters memory even if that is full, because the spilled marks may be about to be discarded.
    else if (this.#memory.hasRoomFor(bucketOfKey(key)) || isResetKey(key))
      mark = this.#create(partition, new Uint8Array(key), sinceMs, mayUseReserve)
    else return void this.spilled.add({ partition, key, sinceMs }, mayUseReserve)
    this.setRecord(mark, record)
    mark.isNewWrite = record !== undefined && recordTimestampMs(record) > this.wallMs - newWriteMs
    this.#noteChange(mark)
  }

  /** Sets the hash by which a confirmation names the mark. Without a record, that is a number that is used only once. */
  setRecord(mark: Mark, record: Uint8Array | undefined): void {
    if (record !== undefined) hashRecord(mark.key, record)
    mark.high = record === undefined ? ++this.#lastToken | 0 : hash[0]!
    mark.low = record === undefined ? this.wallMs | 0 : hash[1]!
    mark.bytes = record?.length ?? unknownRecordBytes
  }

  get hasChanged(): boolean {
    return this.#changed.length > 0
  }

  /** Returns the marks that were added or changed since the last call. Some may have been cleared meanwhile. */
  takeChanged(): readonly Mark[] {
    const changed = this.#changed
    this.#changed = []
    for (const mark of changed) mark.isChanged = false
    return changed
  }

  clear(mark: Mark): void {
    invariant(this.#slots[mark.slot] === mark, 'a mark must have its slot %s until it is cleared', mark.slot)
    const cell = cellOf(mark.partition, mark.key) & (this.#chains.length - 1)
    let before = this.#chains[cell]!
    if (before === mark) this.#chains[cell] = mark.sibling
    else {
      while (before.sibling !== mark) before = before.sibling!
      before.sibling = mark.sibling
    }
    mark.list?.remove(mark)
    this.#slots[mark.slot] = undefined
    this.#free.push(mark.slot)
    mark.slot = -1
    this.size--
    this.#memory.add(bucketOfKey(mark.key), -bytesOf(mark.key))
  }

  /** Moves a mark out of memory, and returns its group. */
  spill(mark: Mark): MarkGroup {
    const group = this.spilled.add(mark, true)
    this.clear(mark)
    return group
  }

  /** Moves up to `limit` spilled marks into memory, even if that is full. */
  unspill(group: MarkGroup, limit: number): void {
    this.spilled.sweep(group, limit, ({ partition, key, sinceMs }) => {
      const mark = this.find(partition, key) ?? this.#create(partition, key, sinceMs, true)
      if (sinceMs < mark.sinceMs) {
        this.#writeSlot(mark.slot, { partition, key, sinceMs }, true)
        mark.sinceMs = sinceMs
      }
      if (mark.list === undefined) this.#noteChange(mark)
    })
  }

  /** Stores the marks in memory again, after the store may have lost them. */
  rewrite(): void {
    for (const mark of this.all) this.#writeSlot(mark.slot, mark, true)
  }

  get hasUnusedSlots(): boolean {
    return this.#cleaned < this.#free.length
  }

  /** Deletes slots that were not used since the last call, so that a restart does not check their keys. */
  cleanSlots(): void {
    const end = Math.min(this.#idle, this.#cleaned + cleanedPerCall)
    this.#idle = this.#free.length
    for (; this.#cleaned < end; this.#cleaned++) this.#store.remove(marksPartition, slotKey(this.#free[this.#cleaned]!))
  }

  #create(partition: number, key: Uint8Array, sinceMs: number, mayUseReserve: boolean): Mark {
    const free = this.#free
    const mark = new Mark(partition, key, free.length > 0 ? free[free.length - 1]! : this.#slots.length, sinceMs)
    this.#writeSlot(mark.slot, mark, mayUseReserve)
    free.pop()
    if (free.length < this.#idle) this.#idle = free.length
    if (free.length < this.#cleaned) this.#cleaned = free.length
    return this.#insert(mark)
  }

  #writeSlot(slot: number, mark: StoredMark, mayUseReserve: boolean): void {
    const key = this.#slotKey
    key[1] = slot >>> 16
    key[2] = slot >>> 8
    key[3] = slot
    const writer = this.#writer
    writer.clear()
    writeSlot(writer, mark)
    const value = writer.buffer.subarray(0, writer.length)
    if (mayUseReserve) this.#store.putReserved(marksPartition, key, value)
    else this.#store.put(marksPartition, key, value)
  }

  #insert(mark: Mark): Mark {
    const cell = cellOf(mark.partition, mark.key) & (this.#chains.length - 1)
    mark.sibling = this.#chains[cell]
    this.#chains[cell] = this.#slots[mark.slot] = mark
    this.size++
    this.#memory.add(bucketOfKey(mark.key), bytesOf(mark.key))
    return mark
  }

  #noteChange(mark: Mark): void {
    if (!mark.isChanged) this.#changed.push(mark)
    mark.isChanged = true
  }
}
