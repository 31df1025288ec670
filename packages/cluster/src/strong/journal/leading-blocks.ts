import type { MemberNumber } from '../../port/identity.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { entryOverheadBytes, type SealedEntry } from './entry.js'
import type { EntryRing } from './entry-ring.js'
import type { LeaderState } from './leader-state.js'
import type { Leading } from './leading.js'
import type { Owner } from './owner.js'
import type { OwnerData } from './owner-data.js'
import type { OwnerTurns } from './owner-turns.js'
import { column, lineLength } from './partition-table.js'
import type { Flow, Progress } from './progress.js'
import type { Block, Took } from './strong-message.js'
import type { StrongParts } from './strong-parts.js'

/** After so many times `retryMs`, an answer to a block is of no use any more. */
const answerPatience = 20

/** So many lists of lanes are shared. */
const groupsMax = 256

interface SentBlock {
  readonly number: number
  readonly sentAtMs: number
  /** Their serials in the ring. */
  readonly entries: readonly number[]
}

interface UnansweredBlock extends SentBlock {
  readonly bytes: number
  /** It says that these are committed, but for the partitions in `uncommitted`. */
  readonly told: readonly SentBlock[]
  readonly uncommitted: readonly number[]
  /** Neither this block nor a later one needs an entry before this one. */
  readonly oldest: number
  isOverdue: boolean
}

/** The follower has not been told yet to apply it. */
interface UntoldBlock extends SentBlock {
  /** So many of its entries are known to be committed. */
  committed: number
}

/** The blocks for one follower. */
class Lane {
  readonly member: MemberNumber
  readonly flow: Flow
  /** Of the next block. */
  entries: number[] = []
  bytes = 0
  /** The number of the last block, and of the last one that the follower was told to apply. */
  last = 0
  lastTold = 0
  /** Both oldest first. */
  readonly unanswered: UnansweredBlock[] = []
  readonly untold: UntoldBlock[] = []

  constructor({ member, flow }: Progress) {
    this.member = member
    this.flow = flow
  }
}

const none: readonly never[] = []

/**
 * The short way for writes, at the leader (rules 35 to 37). A follower that is level gets the new entries of all partitions
 * in one block for each turn, and answers once. Nobody looks at these partitions one by one.
 *
 * Blocks are never repeated. They keep the same `Progress` as `Leading`, so whenever something is refused or late, it is
 * enough to touch the partition: `Leading` goes on from there. So a block has the only deadline of its packed entries.
 */
export class LeadingBlocks {
  /** All members understand blocks. */
  isOn = false
  readonly #parts: StrongParts
  readonly #data: OwnerData
  readonly #leading: Leading
  readonly #owners: readonly (Owner | undefined)[]
  readonly #turns: Pick<OwnerTurns, 'touch' | 'close'>
  readonly #ring: EntryRing
  readonly #lanes: Lane[] = []
  /** By packed partition: the lanes of its other owners. Partitions with the same owners share a list. */
  readonly #groupOf: (readonly Lane[])[] = []
  readonly #groups: (readonly Lane[])[] = []
  readonly #writer = new ByteWriter()
  /** Entries to commit at the end of this turn: followers have taken them, or their partition has no other owner. */
  #taken: number[] = []

  constructor(
    parts: StrongParts,
    data: OwnerData,
    leading: Leading,
    owners: readonly (Owner | undefined)[],
    turns: Pick<OwnerTurns, 'touch' | 'close'>,
  ) {
    this.#parts = parts
    this.#data = data
    this.#leading = leading
    this.#owners = owners
    this.#turns = turns
    this.#ring = parts.table.ring
  }

  /** Adds the entry of a command to the journal, and to the blocks of the followers. See `Leading.append`. */
  add(owner: Owner, entry: SealedEntry, id: number, deadlineMs: number): void {
    const wasPacked = this.#parts.table.isPacked(entry.partition)
    const isPacked = !this.#leading.view.wroteHidden && (wasPacked || this.#pack(owner))
    if (!isPacked || this.#data.reserveTime(entry.time) > 0) {
      this.#leading.append(entry, id, deadlineMs)
      if (!this.#addUnpacked(owner, entry)) this.#turns.touch(owner)
      return
    }
    const serial = this.#data.appendPacked(entry, id, deadlineMs)
    const lanes = this.#groupOf[entry.partition]!
    if (lanes.length === 0) this.#taken.push(serial)
    let added = 0
    for (let i = 0; i < lanes.length; i++) if (this.#addTo(lanes[i]!, entry, serial, 0)) added++
    if (added < lanes.length) this.#turns.touch(owner)
    else if (!wasPacked) this.#turns.close(owner)
  }

  /** Packs the partition, if nothing waits in it, and the answers to blocks are all that its next entries need. */
  #pack(owner: Owner): boolean {
    const { self, storage, table } = this.#parts
    const { partition, journal, commit } = owner
    if (!this.isOn || owner.isTouched || commit < journal.last || storage.version === 1) return false
    const { progress, first, row, reads, term } = owner.leaderState!
    if (this.#needsSync(owner) || owner.waits.length > 0 || reads.length > 0 || owner.locks!.isAny) return false
    if (progress.length !== row.owners.length - 1 || !row.owners.includes(self)) return false
    // A new learner has no progress before the partition has been looked at, and packing would put that off.
    if (this.#leading.followersOf(owner, owner.leaderState!).length !== progress.length) return false
    for (const { member, flow } of progress)
      if (!row.owners.includes(member) || !flow.isLevel(partition, commit + 1, first)) return false
    while (this.#groupOf.length <= partition) this.#groupOf.push(none)
    if (!areOf(this.#groupOf[partition]!, progress)) this.#groupOf[partition] = this.#groupFor(progress)
    table.numbers[partition * lineLength + column.packedTerm] = term
    return true
  }

  #groupFor(progress: readonly Progress[]): readonly Lane[] {
    const known = this.#groups.find((lanes) => areOf(lanes, progress))
    const group = known ?? progress.map((each) => this.#laneOf(each.member) ?? this.#addLane(each))
    if (known === undefined && this.#groups.length < groupsMax) this.#groups.push(group)
    return group
  }

  #needsSync({ termLsn }: Owner): boolean {
    return this.#parts.config.durability === 'machine' || termLsn > this.#parts.storage.syncedLsn
  }

  /** False: the partition must be looked at too. */
  #addUnpacked(owner: Owner, entry: SealedEntry): boolean {
    const { progress, first, row } = owner.leaderState!
    if (!this.isOn || owner.commit < first || progress.length === 0) return false
    const serial = this.#ring.add(entry)
    let added = 0
    for (const each of progress)
      if (this.#addTo(this.#laneOf(each.member) ?? this.#addLane(each), entry, serial, first)) added++
    return added === progress.length && row.owners.length > 1 && !this.#needsSync(owner)
  }

  /** False: the follower is not level (see `Flow.isLevel`), or too much is under way to it. */
  #addTo(lane: Lane, { partition, number, start, end }: SealedEntry, serial: number, first: number): boolean {
    const { config, now } = this.#parts
    const { flow } = lane
    if (!flow.isLevel(partition, number, first) || flow.bytes >= config.messageBytes) return false
    const bytes = entryOverheadBytes + end - start
    lane.entries.push(serial)
    lane.bytes += bytes
    flow.bytes += bytes
    flow.newestBlock = lane.last + 1
    flow.noteSent(partition, now.monotonicMs)
    return true
  }

  #laneOf(member: MemberNumber): Lane | undefined {
    const lanes = this.#lanes
    for (let i = 0; i < lanes.length; i++) if (lanes[i]!.member === member) return lanes[i]
    return undefined
  }

  #addLane(progress: Progress): Lane {
    const lane = new Lane(progress)
    this.#lanes.push(lane)
    return lane
  }

  #ownerOf(serial: number): Owner {
    return this.#owners[this.#ring.partition(serial)]!
  }

  /** `undefined`: the leadership in which the entry was made has ended. */
  #leaderStateOf(serial: number): LeaderState | undefined {
    const { leaderState } = this.#ownerOf(serial)
    return leaderState?.term === this.#ring.term(serial) ? leaderState : undefined
  }

  // Answers

  /** Rule 36. */
  onTook(from: MemberNumber, { boot, number, refused, applied }: Took): void {
    const lane = this.#laneOf(from)
    if (lane === undefined || boot !== this.#parts.boot) return
    const block = takeOut(lane, number)
    if (block === undefined) return
    const isRefused = refused.length === 0 ? undefined : new Set(refused)
    const ring = this.#ring
    const { entries } = block
    for (let i = 0; i < entries.length; i++) {
      const serial = entries[i]!
      if (isRefused?.has(ring.partition(serial))) this.#noteRefused(lane, number, serial)
      else if (this.#noteHas(lane, number, serial, false) && !ring.isCommitted(serial)) this.#taken.push(serial)
    }
    this.#noteApplied(lane, block, applied)
  }

  #noteRefused({ member, flow }: Lane, block: number, serial: number): void {
    const owner = this.#ownerOf(serial)
    const progress = flow.counts(owner.partition, block) ? owner.leaderState?.progressOf(member) : undefined
    if (progress !== undefined) this.#leading.onRefused(progress, this.#ring.number(serial))
    this.#turns.touch(owner)
  }

  /** Returns whether the answer counts. */
  #noteHas({ member, flow }: Lane, block: number, serial: number, isApplied: boolean): boolean {
    const partition = this.#ring.partition(serial)
    const number = this.#ring.number(serial)
    const applied = isApplied ? number : 0
    const counts = flow.counts(partition, block)
    if (!counts) this.#turns.touch(this.#ownerOf(serial))
    else if (!flow.hasSnapshot(partition)) flow.noteHas(partition, number, applied)
    else this.#leading.noteHas(this.#ownerOf(serial).leaderState!.progressOf(member)!, number, applied)
    return counts
  }

  /** The follower has applied only entries of which it was told. So if it has applied as many, it has applied them all. */
  #noteApplied(lane: Lane, { told, uncommitted }: UnansweredBlock, applied: number): void {
    let count = 0
    for (const { entries } of told) count += entries.length
    if (uncommitted.length > 0 || applied !== count) this.#touchAll(told)
    else
      for (const { number, entries } of told)
        for (let i = 0; i < entries.length; i++) this.#noteHas(lane, number, entries[i]!, true)
  }

  #touchAll(blocks: readonly SentBlock[]): void {
    for (const { entries } of blocks) for (const serial of entries) this.#turns.touch(this.#ownerOf(serial))
  }

  // Turns

  /** Applies what the answers of this turn have committed. */
  commit(): void {
    const taken = this.#taken
    if (taken.length === 0) return
    this.#taken = []
    try {
      this.#data.applyEntries(taken.filter(this.#hasMajority))
    } finally {
      for (let i = 0; i < taken.length; i++) if (this.#needsLook(taken[i]!)) this.#turns.touch(this.#ownerOf(taken[i]!))
    }
  }

  #needsLook(serial: number): boolean {
    const { table } = this.#parts
    const partition = this.#ring.partition(serial)
    const isApplied = table.numbers[partition * lineLength + column.commit]! >= this.#ring.number(serial)
    return !isApplied || (!table.isPacked(partition) && this.#ownerOf(serial).isOpen)
  }

  readonly #hasMajority = (serial: number): boolean => {
    // Two followers may have taken it in the same turn.
    if (this.#ring.isCommitted(serial) || !this.#isReached(serial)) return false
    this.#ring.markCommitted(serial)
    return true
  }

  /** Rule 21. */
  #isReached(serial: number): boolean {
    const partition = this.#ring.partition(serial)
    const number = this.#ring.number(serial)
    if (this.#parts.table.numbers[partition * lineLength + column.packedTerm] !== this.#ring.term(serial)) {
      const leaderState = this.#leaderStateOf(serial)
      return leaderState !== undefined && this.#leading.reachedEnd(this.#ownerOf(serial), leaderState) >= number
    }
    const lanes = this.#groupOf[partition]!
    let copies = 1
    for (let i = 0; i < lanes.length; i++) if (lanes[i]!.flow.has(partition, number)) copies++
    return 2 * copies > lanes.length + 1
  }

  /** Sends the blocks of this turn. Call it after `commit`, and before the touched partitions are looked at: their messages must come later. */
  send(): void {
    const { now, config } = this.#parts
    // Blocks that were sent until then have waited too long.
    const overdueMs = now.monotonicMs - config.retryMs
    // A sole owner may have run commands since `commit`, in reaction to its answers.
    let needed = this.#taken.length > 0 ? this.#ring.countFrom(this.#taken[0]!) : 0
    for (const lane of this.#lanes) {
      this.#noteOverdue(lane, overdueMs)
      const hasWaited = lane.untold.length > 0 && lane.untold[0]!.sentAtMs <= overdueMs
      if (lane.entries.length > 0 || hasWaited) this.#parts.sendToNode(lane.member, this.#nextBlock(lane, overdueMs))
      const oldest = lane.unanswered.length > 0 ? lane.unanswered[0]!.oldest : oldestUntold(lane)
      if (oldest !== undefined) needed = Math.max(needed, this.#ring.countFrom(oldest))
    }
    this.#ring.keepNewest(needed)
  }

  #noteOverdue(lane: Lane, overdueMs: number): void {
    const { unanswered } = lane
    for (let i = 0; i < unanswered.length && unanswered[i]!.sentAtMs <= overdueMs; i++) {
      const block = unanswered[i]!
      if (!block.isOverdue) this.#touchAll([block, ...block.told])
      block.isOverdue = true
    }
    const forgottenMs = overdueMs - answerPatience * this.#parts.config.retryMs
    while (unanswered.length > 0 && unanswered[0]!.sentAtMs <= forgottenMs) takeOut(lane, unanswered[0]!.number)
  }

  /** Rule 37: it also names the earlier blocks that are committed, and those that have waited too long, with exceptions. */
  #nextBlock(lane: Lane, overdueMs: number): Block {
    const { entries, bytes, untold, lastTold: after } = lane
    const oldest = oldestUntold(lane) ?? entries[0]!
    let uncommitted: readonly number[] = none
    let count = 0
    for (; count < untold.length; count++) {
      const block = untold[count]!
      while (block.committed < block.entries.length && this.#isCommitted(block.entries[block.committed]!))
        block.committed++
      if (block.committed === block.entries.length) continue
      if (block.sentAtMs > overdueMs) break
      const partitions = block.entries
        .filter((serial) => !this.#isCommitted(serial))
        .map((serial) => this.#ring.partition(serial))
      uncommitted = [...new Set([...uncommitted, ...partitions])]
    }
    const told = count === 0 ? none : untold.splice(0, count)
    const number = ++lane.last
    const { boot, now } = this.#parts
    const sentAtMs = now.monotonicMs
    if (entries.length > 0) untold.push({ number, sentAtMs, entries, committed: 0 })
    lane.unanswered.push({ number, sentAtMs, entries, bytes, told, uncommitted, oldest, isOverdue: false })
    lane.lastTold = told.at(-1)?.number ?? after
    lane.entries = []
    lane.bytes = 0
    return { kind: 'block', boot, number, after, upTo: lane.lastTold, uncommitted, entries: this.#bytesOf(entries) }
  }

  #bytesOf(entries: readonly number[]): Uint8Array {
    const ring = this.#ring
    const writer = this.#writer
    writer.clear()
    for (let first = 0, end = 1; first < entries.length; first = end++) {
      while (end < entries.length && ring.follows(entries[end]!, entries[end - 1]!)) end++
      const bytes = ring.bytes(entries[first]!)
      const from = ring.from(entries[first]!)
      const to = ring.to(entries[end - 1]!)
      if (end - first === entries.length) return bytes.subarray(from, to)
      writer.slice(bytes, from, to)
    }
    return writer.copy()
  }

  #isCommitted(serial: number): boolean {
    const ring = this.#ring
    if (ring.isCommitted(serial)) return true
    const commit = this.#parts.table.numbers[ring.partition(serial) * lineLength + column.commit]!
    return commit >= ring.number(serial) && this.#leaderStateOf(serial) !== undefined
  }

  /** The monotonic time at which the turn must end even without any input. */
  get wakeAtMs(): number {
    if (this.#taken.length > 0) return 0
    let oldestMs = Number.POSITIVE_INFINITY
    for (const { entries, unanswered, untold } of this.#lanes) {
      if (entries.length > 0) return 0
      const waiting = unanswered.find(isInTime)
      if (waiting !== undefined) oldestMs = Math.min(oldestMs, waiting.sentAtMs)
      if (untold.length > 0) oldestMs = Math.min(oldestMs, untold[0]!.sentAtMs)
    }
    return oldestMs + this.#parts.config.retryMs
  }
}

const oldestUntold = ({ untold }: Lane): number | undefined => (untold.length > 0 ? untold[0]!.entries[0] : undefined)

const areOf = (lanes: readonly Lane[], progress: readonly Progress[]): boolean =>
  lanes.length === progress.length && lanes.every(({ member }, i) => member === progress[i]!.member)

const isInTime = ({ isOverdue }: UnansweredBlock) => !isOverdue

/** Nobody waits any more for the answer to this block. */
function takeOut({ unanswered, flow }: Lane, number: number): UnansweredBlock | undefined {
  let at = 0
  while (at < unanswered.length && unanswered[at]!.number !== number) at++
  const block = at === 0 ? unanswered.shift() : unanswered.splice(at, 1)[0]
  if (block !== undefined) flow.bytes -= block.bytes
  return block
}
