import type { MemberNumber } from '../../port/identity.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { entryBytes, type NumberedEntry } from './entry.js'
import type { Leading } from './leading.js'
import type { Flow, Office, Progress } from './office.js'
import type { Owner } from './owner.js'
import type { OwnerData } from './owner-data.js'
import { prefetchForEntries } from './owner-prefetch.js'
import type { Block, Took } from './strong-message.js'
import type { StrongParts } from './strong-parts.js'

/** After so many times `retryMs`, an answer to a block is of no use any more. */
const answerPatience = 20

interface SentBlock {
  readonly number: number
  readonly sentAtMs: number
  readonly entries: readonly NumberedEntry[]
  /** Of the follower, for each entry. A later term has the same one only if this node has led without a pause. */
  readonly progress: readonly Progress[]
}

interface UnansweredBlock extends SentBlock {
  readonly bytes: number
  /** It says that these are committed, but for the partitions in `uncommitted`. */
  readonly told: readonly SentBlock[]
  readonly uncommitted: readonly number[]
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
  entries: NumberedEntry[] = []
  progress: Progress[] = []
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
 * enough to touch the partition: `Leading` goes on from there.
 */
export class LeadingBlocks {
  /** All members understand blocks. */
  isOn = false
  readonly #parts: StrongParts
  readonly #data: OwnerData
  readonly #leading: Leading
  readonly #owners: readonly (Owner | undefined)[]
  /** The partition is looked at when the turn ends. */
  readonly #touch: (owner: Owner) => void
  readonly #lanes: Lane[] = []
  readonly #writer = new ByteWriter()
  /** Followers have taken these in this turn, and they were not committed yet. */
  #taken: NumberedEntry[] = []

  constructor(
    parts: StrongParts,
    data: OwnerData,
    leading: Leading,
    owners: readonly (Owner | undefined)[],
    touch: (owner: Owner) => void,
  ) {
    this.#parts = parts
    this.#data = data
    this.#leading = leading
    this.#owners = owners
    this.#touch = touch
  }

  /** Adds the newest entry of a partition to the blocks of its followers. False: the partition must be looked at too. */
  add(owner: Owner, entry: NumberedEntry): boolean {
    const office = owner.office!
    if (!this.isOn || owner.commit < office.first) return false
    const { config, storage, now } = this.#parts
    const { progress, first, row } = office
    const bytes = entryBytes(entry)
    let added = 0
    for (let i = 0; i < progress.length; i++) {
      const each = progress[i]!
      const { flow } = each
      const isLevel = each.next === entry.number && each.has >= first && each.losses === 0
      if (!isLevel || each.snapshot !== undefined || flow.bytes >= config.messageBytes) continue
      const lane = this.#laneOf(each.member) ?? this.#addLane(each)
      lane.entries.push(entry)
      lane.progress.push(each)
      lane.bytes += bytes
      flow.bytes += bytes
      each.next++
      each.sentAtMs = now.monotonicMs
      added++
    }
    const needsSync = config.durability === 'machine' || owner.termTicket > storage.syncedTicket
    return added > 0 && added === progress.length && row.owners.length > 1 && !needsSync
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

  #ownerOf({ partition }: NumberedEntry): Owner {
    return this.#owners[partition]!
  }

  /** `undefined`: the leadership in which the entry was made has ended. */
  #officeOf(entry: NumberedEntry): Office | undefined {
    const { office } = this.#ownerOf(entry)
    return office?.term === entry.term ? office : undefined
  }

  // Answers

  /** Rule 36. */
  onTook(from: MemberNumber, { boot, number, refused, applied }: Took): void {
    const lane = this.#laneOf(from)
    if (lane === undefined || boot !== this.#parts.boot) return
    const block = takeOut(lane, number)
    if (block === undefined) return
    const isRefused = refused.length === 0 ? undefined : new Set(refused)
    const { entries, progress } = block
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i]!
      if (isRefused?.has(entry.partition)) {
        this.#leading.onRefused(progress[i]!, entry.number)
        this.#touch(this.#ownerOf(entry))
        continue
      }
      this.#leading.noteHas(progress[i]!, entry.number, 0)
      if (!entry.isCommitted) this.#taken.push(entry)
    }
    this.#noteApplied(block, applied)
  }

  /** The follower has applied only entries of which it was told. So if it has applied as many, it has applied them all. */
  #noteApplied({ told, uncommitted }: UnansweredBlock, applied: number): void {
    let count = 0
    for (const { entries } of told) count += entries.length
    if (uncommitted.length > 0 || applied !== count) this.#touchAll(told)
    else
      for (const { entries, progress } of told)
        for (let i = 0; i < entries.length; i++)
          this.#leading.noteHas(progress[i]!, entries[i]!.number, entries[i]!.number)
  }

  #touchAll(blocks: readonly SentBlock[]): void {
    for (const { entries } of blocks) for (const entry of entries) this.#touch(this.#ownerOf(entry))
  }

  // Turns

  /** Applies what the answers of this turn have committed. */
  commit(): void {
    const taken = this.#taken
    if (taken.length === 0) return
    this.#taken = []
    prefetchForEntries(this.#owners, taken)
    try {
      this.#data.applyEntries(taken.filter(this.#hasMajority))
    } finally {
      for (const entry of taken) {
        const owner = this.#ownerOf(entry)
        if (owner.commit < entry.number || owner.isOpen) this.#touch(owner)
      }
    }
  }

  readonly #hasMajority = (entry: NumberedEntry): boolean => {
    // Two followers may have taken it in the same turn.
    if (entry.isCommitted) return false
    const office = this.#officeOf(entry)
    entry.isCommitted = office !== undefined && this.#leading.reachedEnd(this.#ownerOf(entry), office) >= entry.number
    return entry.isCommitted
  }

  /** Sends the blocks of this turn. Call it before the touched partitions are looked at: their messages must come later. */
  send(): void {
    const { now, config } = this.#parts
    // Blocks that were sent until then have waited too long.
    const overdueMs = now.monotonicMs - config.retryMs
    for (const lane of this.#lanes) {
      this.#noteOverdue(lane, overdueMs)
      const hasWaited = lane.untold.length > 0 && lane.untold[0]!.sentAtMs <= overdueMs
      if (lane.entries.length > 0 || hasWaited) this.#parts.sendToNode(lane.member, this.#nextBlock(lane, overdueMs))
    }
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
    const { entries, progress, bytes, untold, lastTold: after } = lane
    let uncommitted: readonly number[] = none
    let count = 0
    for (; count < untold.length; count++) {
      const block = untold[count]!
      while (block.committed < block.entries.length && this.#isCommitted(block.entries[block.committed]!))
        block.committed++
      if (block.committed === block.entries.length) continue
      if (block.sentAtMs > overdueMs) break
      const partitions = block.entries.filter((entry) => !this.#isCommitted(entry)).map(({ partition }) => partition)
      uncommitted = [...new Set([...uncommitted, ...partitions])]
    }
    const told = count === 0 ? none : untold.splice(0, count)
    const number = ++lane.last
    const { boot, now } = this.#parts
    const sentAtMs = now.monotonicMs
    if (entries.length > 0) untold.push({ number, sentAtMs, entries, progress, committed: 0 })
    lane.unanswered.push({ number, sentAtMs, entries, progress, bytes, told, uncommitted, isOverdue: false })
    lane.lastTold = told.at(-1)?.number ?? after
    lane.entries = []
    lane.progress = []
    lane.bytes = 0
    return { kind: 'block', boot, number, after, upTo: lane.lastTold, uncommitted, entries: this.#bytesOf(entries) }
  }

  #bytesOf(entries: readonly NumberedEntry[]): Uint8Array {
    const writer = this.#writer
    writer.clear()
    for (let first = 0, end = 1; first < entries.length; first = end++) {
      while (end < entries.length && entries[end]!.follows(entries[end - 1]!)) end++
      const { bytes, from } = entries[first]!
      const { to } = entries[end - 1]!
      if (end - first === entries.length) return bytes.subarray(from, to)
      writer.slice(bytes, from, to)
    }
    return writer.copy()
  }

  #isCommitted(entry: NumberedEntry): boolean {
    return entry.isCommitted || (this.#officeOf(entry) !== undefined && this.#ownerOf(entry).commit >= entry.number)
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

const isInTime = ({ isOverdue }: UnansweredBlock) => !isOverdue

/** Nobody waits any more for the answer to this block. */
function takeOut({ unanswered, flow }: Lane, number: number): UnansweredBlock | undefined {
  let at = 0
  while (at < unanswered.length && unanswered[at]!.number !== number) at++
  const block = at === 0 ? unanswered.shift() : unanswered.splice(at, 1)[0]
  if (block !== undefined) flow.bytes -= block.bytes
  return block
}
