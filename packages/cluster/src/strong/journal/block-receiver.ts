import type { MemberNumber } from '../../port/identity.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { BlockCursor } from './block-format.js'
import { column, lineLength } from './partition-table.js'
import type { Replica } from './replica.js'
import type { ReplicaData } from './replica-data.js'
import type { StrongDeps } from './strong-deps.js'
import type { Block } from './strong-message.js'

interface AcceptedBlock {
  readonly number: number
  readonly entries: Uint8Array
  /** The log has them before this place. */
  readonly lsn: number
}

/** What one process of a leader has sent. */
interface SenderState {
  readonly boot: number
  /** The number of its last block. */
  last: number
  /** Those that it has not yet named as committed, oldest first. */
  readonly blocks: AcceptedBlock[]
}

const none: readonly number[] = []

/**
 * The short way for writes, at a follower (rules 35 to 37). It takes only entries that go on where a sound journal ends, and
 * refuses all others: their leader then sends what `FollowerRole` needs. Usually it looks at nothing but the `PartitionTable`.
 */
export class BlockReceiver {
  /** So many entries it has taken. */
  acceptedEntries = 0
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #replicas: readonly (Replica | undefined)[]
  readonly #senders = new Map<MemberNumber, SenderState>()
  readonly #cursor = new BlockCursor()
  /** For `#rollBack`, which is called while the other one is in use. */
  readonly #undoCursor = new BlockCursor()
  /** Results of `#advance`. */
  #refused = none
  #latestTime = 0

  constructor(deps: StrongDeps, data: ReplicaData, replicas: readonly (Replica | undefined)[]) {
    this.#deps = deps
    this.#data = data
    this.#replicas = replicas
  }

  /** If the storage throws, the leader gets no answer. */
  onBlock(from: MemberNumber, block: Block): void {
    const { boot, number } = block
    const { storage, config } = this.#deps
    const sender = this.#senderOf(from, block)
    const applied = this.#applyCommitted(sender, block)
    this.#cursor.begin(block.entries).check()
    const entries = this.#advance(from, block.entries)
    let lsn = entries.length > 0 ? this.#append(entries) : 0
    if (entries.length > 0) sender.blocks.push({ number, entries, lsn: storage.lsn })
    if (config.durability === 'machine') lsn = storage.lsn
    this.#deps.sendToNode(from, { kind: 'blockAck', boot, number, refused: this.#refused, applied }, lsn)
  }

  /** Forgetting blocks is always safe: the leader then tells each partition what is committed. */
  #senderOf(from: MemberNumber, { boot, number }: Block): SenderState {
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
    const { numbers } = this.#deps.table
    const cursor = this.#cursor
    let refused: Set<number> | undefined
    let accepted: ByteWriter | undefined
    let latestTime = 0
    for (cursor.begin(entries); cursor.next(); ) {
      const { partition, term, number } = cursor
      const line = partition * lineLength
      const follows = numbers[line + column.blockTerm] === term || this.#tryFollowTerm(partition, from, term)
      if (follows && numbers[line + column.last] === number - 1) {
        numbers[line + column.last] = number
        cursor.setLag(number - 1 - numbers[line + column.commit]!)
        latestTime = Math.max(latestTime, cursor.time)
        accepted?.slice(entries, cursor.from, cursor.to)
        continue
      }
      refused ??= new Set()
      refused.add(partition)
      if (accepted !== undefined) continue
      accepted = new ByteWriter()
      accepted.slice(entries, 0, cursor.from)
    }
    this.#refused = refused === undefined ? none : [...refused]
    this.#latestTime = latestTime
    return accepted?.copy() ?? entries
  }

  /**
   * Whether the owner may take blocks of this term. If so, the table notes that. One that is catching up takes none: only the
   * other messages tell it when it has done so.
   */
  #tryFollowTerm(partition: number, leader: MemberNumber, term: number): boolean {
    const replica = this.#replicas[partition]
    const { storage } = this.#deps
    if (replica === undefined || storage.version === 1 || replica.waiters.length > 0) return false
    const isSynced = Math.max(replica.promiseLsn, replica.termLsn) <= storage.syncedLsn
    const isCaughtUp =
      replica.hasIntactLog && replica.wasCaughtUp && hasIntactRecords(replica) && replica.journal.lastTerm === term
    const follows = isSynced && isCaughtUp && replica.promisedTerm === term && replica.leader === leader
    if (follows) replica.blockTerm = term
    return follows
  }

  /** Returns what must be synced before the entries count. */
  #append(entries: Uint8Array): number {
    const { storage, table } = this.#deps
    const { numbers } = table
    const cursor = this.#cursor
    let lsn: number
    let offset: number
    try {
      lsn = this.#data.reserveTime(this.#latestTime)
      offset = storage.appendBlock(entries, 0, entries.length)
    } catch (error) {
      this.#rollBack(column.last, entries, 0, entries.length)
      throw error
    }
    for (cursor.begin(entries); cursor.next(); this.acceptedEntries++) {
      const { partition } = cursor
      const line = partition * lineLength
      table.addOffset(partition, offset)
      offset = storage.offsetAfter(offset, cursor.to - cursor.from)
      numbers[line + column.time] = Math.max(numbers[line + column.time]!, cursor.time)
      numbers[line + column.acknowledged] = Math.max(numbers[line + column.acknowledged]!, cursor.number)
      if (lsn > 0) this.#replicas[partition]!.termLsn = Math.max(this.#replicas[partition]!.termLsn, lsn)
    }
    return lsn
  }

  /** The disk has refused these entries, so the numbers in this column go back before them. */
  #rollBack(at: number, entries: Uint8Array, start: number, end: number): void {
    const { numbers } = this.#deps.table
    for (const cursor = this.#undoCursor.begin(entries, start, end); cursor.next(); ) {
      const line = cursor.partition * lineLength
      numbers[line + at] = Math.min(numbers[line + at]!, cursor.number - 1)
      if (at === column.commit) numbers[line + column.appliedTime] = 0
    }
  }

  // Applying entries

  /** Rule 37. Returns how many entries of these blocks are applied now. */
  #applyCommitted({ blocks }: SenderState, { committedAfter, committedUpTo, uncommitted }: Block): number {
    const { storage } = this.#deps
    const exceptions = uncommitted.length === 0 ? undefined : new Set(uncommitted)
    let applied = 0
    while (blocks.length > 0 && blocks[0]!.number <= committedUpTo) {
      const { number, entries, lsn } = blocks.shift()!
      // The message that named it is lost, and with it the exceptions.
      if (number <= committedAfter) continue
      // The store keeps at once what is applied. The journal must not lack it if the process ends now.
      if (lsn > storage.committedLsn) storage.commit()
      applied += this.#apply(entries, exceptions)
    }
    return applied
  }

  /** Entries that are next in their partitions, and follow each other in the block, are one write of the store. */
  #apply(entries: Uint8Array, exceptions: ReadonlySet<number> | undefined): number {
    const { numbers } = this.#deps.table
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
      const replica = this.#replicas[partition]!
      if (
        !isCommitted ||
        replica.promisedTerm !== term ||
        replica.journal.termAt(number) !== term ||
        !hasIntactRecords(replica)
      )
        continue
      this.#data.apply(replica, number)
      applied++
    }
    this.#write(entries, start, entries.length)
    return applied
  }

  #write(entries: Uint8Array, start: number, end: number): void {
    try {
      if (start < end) this.#deps.store.applyBlock(entries, start, end)
    } catch (error) {
      this.#rollBack(column.commit, entries, start, end)
      throw error
    }
  }
}

const hasIntactRecords = ({ partial, damaged }: Replica): boolean => !partial && !damaged
