import type { MemberNumber } from '../../port/identity.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { BlockCursor } from './block-format.js'
import type { Owner } from './owner.js'
import type { OwnerData } from './owner-data.js'
import { column, lineLength } from './partition-table.js'
import type { Block } from './strong-message.js'
import type { StrongParts } from './strong-parts.js'

interface TakenBlock {
  readonly number: number
  readonly entries: Uint8Array
  /** The log has them before this place. */
  readonly ticket: number
}

/** What one process of a leader has sent. */
interface Sender {
  readonly boot: number
  /** The number of its last block. */
  last: number
  /** Those that it has not yet named as committed, oldest first. */
  readonly blocks: TakenBlock[]
}

const none: readonly number[] = []

/**
 * The short way for writes, at a follower (rules 35 to 37). It takes only entries that go on where a sound journal ends, and
 * refuses all others: their leader then sends what `Following` needs. Usually it looks at nothing but the `PartitionTable`.
 */
export class FollowingBlocks {
  /** So many entries it has taken. */
  taken = 0
  readonly #parts: StrongParts
  readonly #data: OwnerData
  readonly #owners: readonly (Owner | undefined)[]
  readonly #senders = new Map<MemberNumber, Sender>()
  readonly #cursor = new BlockCursor()
  /** For `#takeBack`, which is called while the other one is in use. */
  readonly #undoCursor = new BlockCursor()
  /** Results of `#advance`. */
  #refused = none
  #latestTime = 0

  constructor(parts: StrongParts, data: OwnerData, owners: readonly (Owner | undefined)[]) {
    this.#parts = parts
    this.#data = data
    this.#owners = owners
  }

  /** If the storage throws, the leader gets no answer. */
  onBlock(from: MemberNumber, block: Block): void {
    const { boot, number } = block
    const { storage, config } = this.#parts
    const sender = this.#senderOf(from, block)
    const applied = this.#applyCommitted(sender, block)
    this.#cursor.begin(block.entries).check()
    const entries = this.#advance(from, block.entries)
    let lsn = entries.length > 0 ? this.#append(entries) : 0
    if (entries.length > 0) sender.blocks.push({ number, entries, ticket: storage.lsn })
    if (config.durability === 'machine') lsn = storage.lsn
    this.#parts.sendToNode(from, { kind: 'took', boot, number, refused: this.#refused, applied }, lsn)
  }

  /** Forgetting blocks is always safe: the leader then tells each partition what is committed. */
  #senderOf(from: MemberNumber, { boot, number }: Block): Sender {
    let sender = this.#senders.get(from)
    if (sender === undefined || sender.boot !== boot || sender.last >= number) {
      sender = { boot, last: 0, blocks: [] }
      this.#senders.set(from, sender)
    }
    sender.last = number
    return sender
  }

  // Taking entries

  /** Rule 35. Moves the ends of the journals over the entries that they take, and returns these. `#append` must follow. */
  #advance(from: MemberNumber, entries: Uint8Array): Uint8Array {
    const { numbers } = this.#parts.table
    const cursor = this.#cursor
    let refused: Set<number> | undefined
    let taken: ByteWriter | undefined
    let latestTime = 0
    for (cursor.begin(entries); cursor.next(); ) {
      const { partition, term, number } = cursor
      const line = partition * lineLength
      const follows = numbers[line + column.blockTerm] === term || this.#beginsToFollow(partition, from, term)
      if (follows && numbers[line + column.last] === number - 1) {
        numbers[line + column.last] = number
        cursor.setLag(number - 1 - numbers[line + column.commit]!)
        latestTime = Math.max(latestTime, cursor.time)
        taken?.slice(entries, cursor.from, cursor.to)
        continue
      }
      refused ??= new Set()
      refused.add(partition)
      if (taken !== undefined) continue
      taken = new ByteWriter()
      taken.slice(entries, 0, cursor.from)
    }
    this.#refused = refused === undefined ? none : [...refused]
    this.#latestTime = latestTime
    return taken?.copy() ?? entries
  }

  /**
   * Whether the owner may take blocks of this term. If so, the table notes that. One that is catching up takes none: only the
   * other messages tell it when it has done so.
   */
  #beginsToFollow(partition: number, leader: MemberNumber, term: number): boolean {
    const owner = this.#owners[partition]
    const { storage } = this.#parts
    if (owner === undefined || storage.version === 1 || owner.waits.length > 0) return false
    const isSynced = Math.max(owner.promiseLsn, owner.termLsn) <= storage.syncedLsn
    const isLevel = owner.whole && owner.wasLevel && isSound(owner) && owner.journal.lastTerm === term
    const follows = isSynced && isLevel && owner.promised === term && owner.leader === leader
    if (follows) owner.blockTerm = term
    return follows
  }

  /** Returns what must be synced before the entries count. */
  #append(entries: Uint8Array): number {
    const { storage, table } = this.#parts
    const { numbers } = table
    const cursor = this.#cursor
    let lsn: number
    let place: number
    try {
      lsn = this.#data.reserveTime(this.#latestTime)
      place = storage.appendBlock(entries, 0, entries.length)
    } catch (error) {
      this.#takeBack(column.last, entries, 0, entries.length)
      throw error
    }
    for (cursor.begin(entries); cursor.next(); this.taken++) {
      const { partition } = cursor
      const line = partition * lineLength
      table.addPlace(partition, place)
      place = storage.placeAfter(place, cursor.to - cursor.from)
      numbers[line + column.time] = Math.max(numbers[line + column.time]!, cursor.time)
      numbers[line + column.acknowledged] = Math.max(numbers[line + column.acknowledged]!, cursor.number)
      if (lsn > 0) this.#owners[partition]!.termLsn = Math.max(this.#owners[partition]!.termLsn, lsn)
    }
    return lsn
  }

  /** The disk has refused these entries, so the numbers in this column go back before them. */
  #takeBack(at: number, entries: Uint8Array, start: number, end: number): void {
    const { numbers } = this.#parts.table
    for (const cursor = this.#undoCursor.begin(entries, start, end); cursor.next(); ) {
      const line = cursor.partition * lineLength
      numbers[line + at] = Math.min(numbers[line + at]!, cursor.number - 1)
      if (at === column.commit) numbers[line + column.appliedTime] = 0
    }
  }

  // Applying entries

  /** Rule 37. Returns how many entries of these blocks are applied now. */
  #applyCommitted({ blocks }: Sender, { after, upTo, uncommitted }: Block): number {
    const { storage } = this.#parts
    const exceptions = uncommitted.length === 0 ? undefined : new Set(uncommitted)
    let applied = 0
    while (blocks.length > 0 && blocks[0]!.number <= upTo) {
      const { number, entries, ticket: lsn } = blocks.shift()!
      // The message that named it is lost, and with it the exceptions.
      if (number <= after) continue
      // The store keeps at once what is applied. The journal must not lack it if the process ends now.
      if (lsn > storage.committedLsn) storage.commit()
      applied += this.#apply(entries, exceptions)
    }
    return applied
  }

  /** Entries that are next in their partitions, and follow each other in the block, are one write of the store. */
  #apply(entries: Uint8Array, exceptions: ReadonlySet<number> | undefined): number {
    const { numbers } = this.#parts.table
    const cursor = this.#cursor
    let applied = 0
    let start = 0
    for (cursor.begin(entries); cursor.next(); ) {
      const { partition, term, number } = cursor
      const line = partition * lineLength
      const isCommitted = exceptions === undefined || !exceptions.has(partition)
      const isNext = numbers[line + column.blockTerm] === term && numbers[line + column.commit] === number - 1
      if (isCommitted && isNext && number <= numbers[line + column.last]! && !cursor.hasHidden) {
        numbers[line + column.commit] = number
        numbers[line + column.appliedTime] = cursor.time
        applied++
        continue
      }
      this.#write(entries, start, cursor.from)
      start = cursor.to
      const owner = this.#owners[partition]!
      if (!isCommitted || owner.promised !== term || owner.journal.termAt(number) !== term || !isSound(owner)) continue
      this.#data.apply(owner, number)
      applied++
    }
    this.#write(entries, start, entries.length)
    return applied
  }

  #write(entries: Uint8Array, start: number, end: number): void {
    try {
      if (start < end) this.#parts.store.applyBlock(entries, start, end)
    } catch (error) {
      this.#takeBack(column.commit, entries, start, end)
      throw error
    }
  }
}

const isSound = ({ partial, damaged }: Owner): boolean => !partial && !damaged
