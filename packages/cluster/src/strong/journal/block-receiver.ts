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
  /** The journal's LSN after this batch of entries was appended. */
  readonly lsn: number
}

/** Tracks the batches of entries (blocks) received from one leader since that leader last started. */
interface SenderState {
  readonly boot: number
  /** Sequence number of the last `Block` message (batch of entries) received from this leader. */
  last: number
  /** Accepted batches of entries that the leader has not yet announced as committed, oldest first. */
  readonly blocks: AcceptedBlock[]
}

const none: readonly number[] = []

/**
 * Replication fast path at a follower (strong.md, rules 35 to 37): logs a block with entries of many partitions as one
 * record, acknowledges it once, and applies it when a later block announces the commit. `StrongNode` passes it every
 * `Block`.
 *
 * An entry is accepted only if the replica is intact and caught up, has promised the entry's term, and its journal ends
 * with the preceding entry. For any rejected partition, the leader falls back to appends, which `FollowerRole` handles.
 * The common case touches only the `PartitionTable`, not the `Replica` objects.
 */
export class BlockReceiver {
  /** Total number of entries accepted through batched replication (`Block` messages). */
  acceptedEntries = 0
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #replicas: readonly (Replica | undefined)[]
  readonly #senders = new Map<MemberNumber, SenderState>()
  readonly #cursor = new BlockCursor()
  /** Separate cursor for `#rollBack`, which can run while `#cursor` is in use. */
  readonly #undoCursor = new BlockCursor()
  /** Outputs of `#advance`: the rejected partitions, and the highest time of an accepted entry. */
  #refused = none
  #latestTime = 0

  constructor(deps: StrongDeps, data: ReplicaData, replicas: readonly (Replica | undefined)[]) {
    this.#deps = deps
    this.#data = data
    this.#replicas = replicas
  }

  /**
   * Handles a batch of entries from a leader. First applies the earlier batches that it announces as committed, then
   * logs and acknowledges the new entries. If the storage throws, no acknowledgement is sent.
   */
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

  /**
   * Returns this node's record of the batches received from a leader. The record is cleared if the leader has restarted
   * or a `Block` arrives out of order. Clearing it is always safe, because the leader then sends each partition its
   * commit index in an append.
   */
  #senderOf(from: MemberNumber, { boot, number }: Block): SenderState {
    let sender = this.#senders.get(from)
    if (sender === undefined || sender.boot !== boot || sender.last >= number) {
      sender = { boot, last: 0, blocks: [] }
      this.#senders.set(from, sender)
    }
    sender.last = number
    return sender
  }

  // Accepting entries

  /**
   * Accepts each entry of a batch that has the promised term and directly follows its partition's last entry
   * (strong.md, rule 35). Advances those partitions' last indexes, and returns the accepted entries, which the caller
   * must then log with `#append`.
   */
  #advance(from: MemberNumber, entries: Uint8Array): Uint8Array {
    const { numbers } = this.#deps.table
    const cursor = this.#cursor
    let refused: Set<number> | undefined
    let accepted: ByteWriter | undefined
    let latestTime = 0
    for (cursor.begin(entries); cursor.next();) {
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
   * Checks whether the replica may accept batched entries (blocks) of this term, and caches a positive result in the
   * `PartitionTable`. A replica that is catching up may not, because only appends and snapshots tell it when it has
   * caught up.
   */
  #tryFollowTerm(partition: number, leader: MemberNumber, term: number): boolean {
    const replica = this.#replicas[partition]
    const { storage } = this.#deps
    if (replica === undefined || replica.waiters.length > 0) return false
    const isSynced = Math.max(replica.promiseLsn, replica.termLsn) <= storage.syncedLsn
    const isCaughtUp =
      replica.hasIntactLog && replica.wasCaughtUp && hasIntactRecords(replica) && replica.journal.lastTerm === term
    const follows = isSynced && isCaughtUp && replica.promisedTerm === term && replica.leader === leader
    if (follows) replica.blockTerm = term
    return follows
  }

  /**
   * Logs the accepted entries. Returns the LSN that must be fsynced before they are acknowledged, or 0 if there is
   * none.
   */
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

  /**
   * Undoes the counter updates for `entries[start, end)` after a failed write. `at` is the `PartitionTable` column to
   * rewind: the last index or the commit index. Each partition's counter returns to the index before its first entry in
   * that byte range.
   */
  #rollBack(at: number, entries: Uint8Array, start: number, end: number): void {
    const { numbers } = this.#deps.table
    for (const cursor = this.#undoCursor.begin(entries, start, end); cursor.next();) {
      const line = cursor.partition * lineLength
      numbers[line + at] = Math.min(numbers[line + at]!, cursor.number - 1)
      if (at === column.commit) numbers[line + column.appliedTime] = 0
    }
  }

  // Applying entries

  /**
   * Applies the earlier batches of entries that this `Block` announces as committed (strong.md, rule 37). Returns how
   * many of their entries are now applied. What a throttled store does not take is applied later, when the leader sees
   * that count and sends the commit indexes in appends.
   */
  #applyCommitted({ blocks }: SenderState, { committedAfter, committedUpTo, uncommitted }: Block): number {
    const { storage, store } = this.#deps
    const exceptions = uncommitted.length === 0 ? undefined : new Set(uncommitted)
    let applied = 0
    while (blocks.length > 0 && blocks[0]!.number <= committedUpTo) {
      const { number, entries, lsn } = blocks.shift()!
      // Skip this batch: the message that announced its commit was lost, so it is unknown which partitions that message
      // excepted as uncommitted.
      if (number <= committedAfter) continue
      if (store.isThrottled()) continue
      // Store writes survive a crash immediately, so write out the journal first: the store must never be ahead of it.
      if (lsn > storage.committedLsn) storage.commit()
      applied += this.#apply(entries, exceptions)
    }
    return applied
  }

  /**
   * Applies a batch of entries, except those of the partitions in `exceptions`. Adjacent entries go to the store as one
   * write, provided that each directly follows its partition's last applied entry.
   */
  #apply(entries: Uint8Array, exceptions: ReadonlySet<number> | undefined): number {
    const { numbers } = this.#deps.table
    const cursor = this.#cursor
    let applied = 0
    let start = 0
    for (cursor.begin(entries); cursor.next();) {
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
        !hasIntactRecords(replica) ||
        this.#deps.store.isThrottled()
      )
        continue
      this.#data.apply(replica, number, true)
      if (replica.commit >= number) applied++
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
