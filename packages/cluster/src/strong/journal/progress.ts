import type { MemberNumber } from '../../port/identity.js'
import type { ResumePoint } from './resume-point.js'
import type { SnapshotSender } from './snapshot-sender.js'

/** The numbers in a line of a `PeerWindow`. `blockBefore`: its `newestBlock` when the `Progress` began. */
const column = {
  matchIndex: 0,
  applied: 1,
  nextIndex: 2,
  timeouts: 3,
  sentAtMs: 4,
  inFlightBytes: 5,
  hasSnapshot: 6,
  blockBefore: 7,
} as const
const lineLength = 8

/** What is under way to another node, for all partitions that this node leads. */
export class PeerWindow {
  /** When the node last took a piece of any snapshot, or had none to take. */
  chunkAckedAtMs = 0
  /** An answer of the node may take so long at present. */
  responseTimeMs = 0
  /** When the node last answered a heartbeat. */
  heartbeatAckedAtMs: number = Number.NEGATIVE_INFINITY
  /** Of entries. */
  inFlightBytes = 0
  /** The number of the last block that has got an entry, sent or not. */
  newestBlock = 0
  /** Snapshots of which a piece is under way. */
  readonly sending: Set<SnapshotSender> = new Set()
  /** Snapshots whose next piece waits for one of those, oldest first. */
  readonly queued: Set<SnapshotSender> = new Set()
  /** A line for each partition, for the same reason as in `PartitionTable`. `Progress` keeps its numbers here and nowhere else. */
  numbers: Float64Array = new Float64Array(0)

  /** Returns where the empty line begins. */
  beginLine(partition: number): number {
    const line = partition * lineLength
    if (line >= this.numbers.length) {
      const larger = new Float64Array(2 * line + lineLength)
      larger.set(this.numbers)
      this.numbers = larger
    }
    this.numbers.fill(0, line, line + lineLength)
    this.numbers[line + column.blockBefore] = this.newestBlock
    return line
  }

  /** Whether the entry may go into a block: the node has the entry `termStartIndex`, and was sent all others before this one. */
  isCaughtUp(partition: number, number: number, termStartIndex: number): boolean {
    const { numbers } = this
    const line = partition * lineLength
    const isHealthy = numbers[line + column.timeouts] === 0 && numbers[line + column.hasSnapshot] === 0
    return (
      isHealthy && numbers[line + column.nextIndex] === number && numbers[line + column.matchIndex]! >= termStartIndex
    )
  }

  recordSent(partition: number, nowMs: number): void {
    this.numbers[partition * lineLength + column.nextIndex]!++
    this.numbers[partition * lineLength + column.sentAtMs] = nowMs
  }

  /** False: the block is from an earlier leadership, or from before the node began to learn again. Its answer says nothing. */
  isCurrentBlock(partition: number, block: number): boolean {
    return block > this.numbers[partition * lineLength + column.blockBefore]!
  }

  hasMatched(partition: number, number: number): boolean {
    return this.numbers[partition * lineLength + column.matchIndex]! >= number
  }

  hasSnapshot(partition: number): boolean {
    return this.numbers[partition * lineLength + column.hasSnapshot] === 1
  }

  recordMatch(partition: number, matchIndex: number, applied: number): void {
    const { numbers } = this
    const line = partition * lineLength
    if (matchIndex > numbers[line + column.matchIndex]!) numbers[line + column.matchIndex] = matchIndex
    if (applied > numbers[line + column.applied]!) numbers[line + column.applied] = applied
    numbers[line + column.timeouts] = 0
    if (matchIndex + 1 < numbers[line + column.nextIndex]!) return
    numbers[line + column.nextIndex] = matchIndex + 1
    this.inFlightBytes -= Math.trunc(numbers[line + column.inFlightBytes]!)
    numbers[line + column.inFlightBytes] = 0
  }
}

/** How far the leader is with another owner, or a learner. A later term has the same one only if this node has led without a pause. */
export class Progress {
  readonly member: MemberNumber
  readonly partition: number
  readonly window: PeerWindow
  /** The commit number that was sent last. */
  commit = 0
  /** The boot of the owner that was named last. */
  boot = 0
  /** What it has of an earlier snapshot, for the next one. */
  resume: ResumePoint | undefined
  /** The entry that it has last reported as missing. */
  rejectedIndex = 0
  /** It can only catch up by a snapshot, which the leader cannot send before its own repair. */
  needsSnapshot = false
  #snapshot: SnapshotSender | undefined
  readonly #line: number

  constructor(member: MemberNumber, partition: number, window: PeerWindow, next: number) {
    this.member = member
    this.partition = partition
    this.window = window
    this.#line = window.beginLine(partition)
    this.matchIndex = -1
    this.nextIndex = next
    this.sentAtMs = Number.NEGATIVE_INFINITY
  }

  /** The owner has the leader's entries up to this one. -1: not known. */
  get matchIndex(): number {
    return Math.trunc(this.window.numbers[this.#line + column.matchIndex]!)
  }

  set matchIndex(value: number) {
    this.window.numbers[this.#line + column.matchIndex] = value
  }

  /** The owner has applied the entries up to this one. */
  get applied(): number {
    return Math.trunc(this.window.numbers[this.#line + column.applied]!)
  }

  set applied(value: number) {
    this.window.numbers[this.#line + column.applied] = value
  }

  /** The next entry to send. */
  get nextIndex(): number {
    return Math.trunc(this.window.numbers[this.#line + column.nextIndex]!)
  }

  set nextIndex(value: number) {
    this.window.numbers[this.#line + column.nextIndex] = value
  }

  /** How often in succession no answer came. */
  get timeouts(): number {
    return Math.trunc(this.window.numbers[this.#line + column.timeouts]!)
  }

  set timeouts(value: number) {
    this.window.numbers[this.#line + column.timeouts] = value
  }

  get sentAtMs(): number {
    return this.window.numbers[this.#line + column.sentAtMs]!
  }

  set sentAtMs(value: number) {
    this.window.numbers[this.#line + column.sentAtMs] = value
  }

  /** Bytes of entries that were sent since the owner had all before. They count in `PeerWindow.inFlightBytes`. */
  get inFlightBytes(): number {
    return Math.trunc(this.window.numbers[this.#line + column.inFlightBytes]!)
  }

  set inFlightBytes(value: number) {
    this.window.inFlightBytes += value - this.inFlightBytes
    this.window.numbers[this.#line + column.inFlightBytes] = value
  }

  /** The owner gets all records, because it lacks entries that the journal no longer has. */
  get snapshot(): SnapshotSender | undefined {
    return this.#snapshot
  }

  set snapshot(sender: SnapshotSender | undefined) {
    this.#snapshot = sender
    this.window.numbers[this.#line + column.hasSnapshot] = sender === undefined ? 0 : 1
  }
}
