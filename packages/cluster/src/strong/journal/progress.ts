import { invariant } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import type { ResumePoint } from './resume-point.js'
import type { SnapshotSender } from './snapshot-sender.js'

/**
 * Column offsets within a partition's row of `PeerWindow.numbers`. `blockBefore` is `PeerWindow.newestBlock` at the
 * time when the `Progress` was created.
 */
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

/** A leader's flow control state for one peer, shared by all partitions that this node leads. */
export class PeerWindow {
  /** When the peer last acknowledged a chunk of any snapshot, or had no chunk outstanding. */
  chunkAckedAtMs = 0
  /** Current allowance for the peer's response time: twice the last heartbeat round trip. */
  responseTimeMs = 0
  /** When the peer last acknowledged a heartbeat. */
  heartbeatAckedAtMs: number = Number.NEGATIVE_INFINITY
  /** Bytes of unacknowledged entries, across all partitions. */
  inFlightBytes = 0
  /** Number of the last replication batch (`Block`) to which an entry was added, whether or not it has been sent. */
  newestBlock = 0
  /** Snapshots with a chunk in flight. */
  readonly sending: Set<SnapshotSender> = new Set()
  /** Snapshots whose next chunk must wait because too many chunks are in flight to this peer, oldest first. */
  readonly queued: Set<SnapshotSender> = new Set()
  /**
   * The counters of this peer's `Progress` objects, with one row per partition. They are stored only here, in one
   * array, to avoid cache misses, as in `PartitionTable`.
   */
  numbers: Float64Array = new Float64Array(0)

  /** Subtracts acknowledged or abandoned entries from `inFlightBytes`. */
  release(bytes: number): void {
    invariant(
      bytes <= this.inFlightBytes,
      'the %s bytes released for a peer must not exceed the %s bytes in flight to it',
      bytes,
      this.inFlightBytes,
    )
    this.inFlightBytes -= bytes
  }

  /** Resets the partition's row of counters, and returns its offset in `numbers`. */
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

  /**
   * Whether entry `number` may go into the peer's next multi-partition batch (`Block`): the peer is responsive, has the
   * entry at `termStartIndex`, and has been sent all entries before `number`.
   */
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

  /**
   * Whether replication batch number `block` was built after the partition's current `Progress` was created. If not,
   * its acknowledgement must be ignored, because it refers to an earlier `Progress`, for example from an earlier time
   * as leader.
   */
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
    this.release(Math.trunc(numbers[line + column.inFlightBytes]!))
    numbers[line + column.inFlightBytes] = 0
  }
}

/**
 * The leader's view of one follower or learner in one partition, like etcd's `Progress`. It carries over into the next
 * term only if this node leads without interruption.
 */
export class Progress {
  readonly member: MemberNumber
  readonly partition: number
  readonly window: PeerWindow
  /** The commit index last sent to the follower. */
  commit = 0
  /** The follower's boot number (its restart counter), as echoed in the last append sent to it. */
  boot = 0
  /** How much of an unfinished snapshot the follower already has, so that the next snapshot can skip that part. */
  resume: ResumePoint | undefined
  /** The `prevIndex` of the follower's last `AppendReject`. */
  rejectedIndex = 0
  /**
   * Whether the follower can catch up only by a snapshot, which the leader cannot send until its own repair is done.
   */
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

  /** Last entry known to be in the follower's log, or -1 if unknown. */
  get matchIndex(): number {
    return Math.trunc(this.window.numbers[this.#line + column.matchIndex]!)
  }

  set matchIndex(value: number) {
    this.window.numbers[this.#line + column.matchIndex] = value
  }

  /** Last entry that the follower is known to have applied. */
  get applied(): number {
    return Math.trunc(this.window.numbers[this.#line + column.applied]!)
  }

  set applied(value: number) {
    this.window.numbers[this.#line + column.applied] = value
  }

  /** Index of the next entry to send. */
  get nextIndex(): number {
    return Math.trunc(this.window.numbers[this.#line + column.nextIndex]!)
  }

  set nextIndex(value: number) {
    this.window.numbers[this.#line + column.nextIndex] = value
  }

  /** Number of consecutive timeouts without a response. */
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

  /**
   * Bytes of entries sent since the follower last acknowledged everything. They are included in
   * `PeerWindow.inFlightBytes`.
   */
  get inFlightBytes(): number {
    return Math.trunc(this.window.numbers[this.#line + column.inFlightBytes]!)
  }

  set inFlightBytes(value: number) {
    this.window.release(this.inFlightBytes)
    this.window.inFlightBytes += value
    this.window.numbers[this.#line + column.inFlightBytes] = value
  }

  /** The snapshot being sent, if the follower cannot catch up from the journal. */
  get snapshot(): SnapshotSender | undefined {
    return this.#snapshot
  }

  set snapshot(sender: SnapshotSender | undefined) {
    this.#snapshot = sender
    this.window.numbers[this.#line + column.hasSnapshot] = sender === undefined ? 0 : 1
  }
}
