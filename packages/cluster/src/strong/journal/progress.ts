import type { MemberNumber } from '../../port/identity.js'
import type { ResumePoint } from './resume-point.js'
import type { SnapshotSender } from './snapshot-sender.js'

/** The numbers in a line of a `Flow`. `blockBefore`: its `newestBlock` when the `Progress` began. */
const column = {
  has: 0,
  applied: 1,
  next: 2,
  losses: 3,
  sentAtMs: 4,
  unanswered: 5,
  hasSnapshot: 6,
  blockBefore: 7,
} as const
const lineLength = 8

/** What is under way to another node, for all partitions that this node leads. */
export class Flow {
  /** When the node last took a piece of any snapshot, or had none to take. */
  takenAtMs = 0
  /** An answer of the node may take so long at present. */
  answerMs = 0
  /** When the node last answered a heartbeat. */
  heardAtMs: number = Number.NEGATIVE_INFINITY
  /** Of entries. */
  bytes = 0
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

  /** Whether the entry may go into a block: the node has the entry `first`, and was sent all others before this one. */
  isLevel(partition: number, number: number, first: number): boolean {
    const { numbers } = this
    const line = partition * lineLength
    const isWell = numbers[line + column.losses] === 0 && numbers[line + column.hasSnapshot] === 0
    return isWell && numbers[line + column.next] === number && numbers[line + column.has]! >= first
  }

  noteSent(partition: number, nowMs: number): void {
    this.numbers[partition * lineLength + column.next]!++
    this.numbers[partition * lineLength + column.sentAtMs] = nowMs
  }

  /** False: the block is from an earlier leadership, or from before the node began to learn again. Its answer says nothing. */
  counts(partition: number, block: number): boolean {
    return block > this.numbers[partition * lineLength + column.blockBefore]!
  }

  has(partition: number, number: number): boolean {
    return this.numbers[partition * lineLength + column.has]! >= number
  }

  hasSnapshot(partition: number): boolean {
    return this.numbers[partition * lineLength + column.hasSnapshot] === 1
  }

  noteHas(partition: number, has: number, applied: number): void {
    const { numbers } = this
    const line = partition * lineLength
    if (has > numbers[line + column.has]!) numbers[line + column.has] = has
    if (applied > numbers[line + column.applied]!) numbers[line + column.applied] = applied
    numbers[line + column.losses] = 0
    if (has + 1 < numbers[line + column.next]!) return
    numbers[line + column.next] = has + 1
    this.bytes -= Math.trunc(numbers[line + column.unanswered]!)
    numbers[line + column.unanswered] = 0
  }
}

/** How far the leader is with another owner, or a learner. A later term has the same one only if this node has led without a pause. */
export class Progress {
  readonly member: MemberNumber
  readonly partition: number
  readonly flow: Flow
  /** The commit number that was sent last. */
  commit = 0
  /** The boot of the owner that was named last. */
  boot = 0
  /** What it has of an earlier snapshot, for the next one. */
  resume: ResumePoint | undefined
  /** The entry that it has last reported as missing. */
  lacked = 0
  /** It can only catch up by a snapshot, which the leader cannot send before its own repair. */
  needsSnapshot = false
  #snapshot: SnapshotSender | undefined
  readonly #line: number

  constructor(member: MemberNumber, partition: number, flow: Flow, next: number) {
    this.member = member
    this.partition = partition
    this.flow = flow
    this.#line = flow.beginLine(partition)
    this.has = -1
    this.next = next
    this.sentAtMs = Number.NEGATIVE_INFINITY
  }

  /** The owner has the leader's entries up to this one. -1: not known. */
  get has(): number {
    return Math.trunc(this.flow.numbers[this.#line + column.has]!)
  }

  set has(value: number) {
    this.flow.numbers[this.#line + column.has] = value
  }

  /** The owner has applied the entries up to this one. */
  get applied(): number {
    return Math.trunc(this.flow.numbers[this.#line + column.applied]!)
  }

  set applied(value: number) {
    this.flow.numbers[this.#line + column.applied] = value
  }

  /** The next entry to send. */
  get next(): number {
    return Math.trunc(this.flow.numbers[this.#line + column.next]!)
  }

  set next(value: number) {
    this.flow.numbers[this.#line + column.next] = value
  }

  /** How often in succession no answer came. */
  get losses(): number {
    return Math.trunc(this.flow.numbers[this.#line + column.losses]!)
  }

  set losses(value: number) {
    this.flow.numbers[this.#line + column.losses] = value
  }

  get sentAtMs(): number {
    return this.flow.numbers[this.#line + column.sentAtMs]!
  }

  set sentAtMs(value: number) {
    this.flow.numbers[this.#line + column.sentAtMs] = value
  }

  /** Bytes of entries that were sent since the owner had all before. They count in `Flow.bytes`. */
  get unanswered(): number {
    return Math.trunc(this.flow.numbers[this.#line + column.unanswered]!)
  }

  set unanswered(value: number) {
    this.flow.bytes += value - this.unanswered
    this.flow.numbers[this.#line + column.unanswered] = value
  }

  /** The owner gets all records, because it lacks entries that the journal no longer has. */
  get snapshot(): SnapshotSender | undefined {
    return this.#snapshot
  }

  set snapshot(sender: SnapshotSender | undefined) {
    this.#snapshot = sender
    this.flow.numbers[this.#line + column.hasSnapshot] = sender === undefined ? 0 : 1
  }
}
