import { pairOf } from '../coordination/two-nodes.js'
import { awaitsCopies, copyAllowance, type DiskSpace, gainsBucket } from '../placement/space-policy.js'
import type { ColdReceiver, SendCold } from '../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import type { Bucket, Topology } from '../port/topology.js'
import { copyPauseType, decodeCopyPauseReport, encodeCopyPauseReport } from './copy-pause-format.js'

/** While copies arrive, the disk is measured at least this often, because other writers fill it too. */
const measureEveryMs = 100
/** The disk is also measured once copies have used this share of the allowance. Other nodes may share the disk. */
const unmeasuredShare = 1 / 8
/** During a pause, the disk is measured and the other members are told at this interval. */
const reportEveryMs = 1000
const reportTtlMs = 3500

/** A member whose disk takes no copies of partitions until it has `headroomBytes` free. */
export interface PausedMember {
  readonly node: MemberNumber
  readonly freeBytes: number
  readonly headroomBytes: number
}

export interface CopyPauseDeps {
  readonly self: MemberNumber
  readonly topology: () => Topology
  /** Measures the disk. Returns `undefined` if its size is unknown, in which case copies never pause. */
  readonly space: () => DiskSpace | undefined
  readonly send: SendCold
  readonly event: NodeSink['event']
}

/**
 * Pauses the copies of partitions that this node receives, before they fill its disk. The strong learners and the
 * multi-master moves ask it before they store a part of a copy. Replicas that already have a partition never ask.
 *
 * `CoordinatedNode` owns it. The receiver alone decides, from its own disk, so the pause also works against senders of
 * earlier releases, and nothing is stored for it. The reports to the other members only serve their status and their
 * scheduling. See docs/internals/cluster/placement.md#disk-space.
 */
export class CopyPause implements ColdReceiver {
  readonly #deps: CopyPauseDeps
  /** The paused members, including this one, and when that knowledge expires. */
  readonly #paused = new Map<MemberNumber, PausedMember & { readonly untilMs: number }>()
  /** Bytes of copies that may be stored before the disk is measured again. */
  #unmeasuredBytes = 0
  #measuresAtMs = 0
  #checksAtMs = 0

  constructor(deps: CopyPauseDeps) {
    this.#deps = deps
  }

  get wakeAtMs(): number {
    return this.#paused.size > 0 ? this.#checksAtMs : Number.POSITIVE_INFINITY
  }

  get members(): PausedMember[] {
    return Array.from(this.#paused.values(), ({ untilMs: _, ...member }) => member).sort((a, b) => a.node - b.node)
  }

  readonly isPaused = (member: MemberNumber): boolean => this.#paused.has(member)

  /** Whether a learner may store `bytes` of a strong partition. `hasRecords`: it has a complete earlier state. */
  readonly admitsStrong = (bytes: number, hasRecords: boolean, now: Now): boolean =>
    // The second node of two stays a learner, and must catch up after a restart as a voting replica does.
    (hasRecords && pairOf(this.#deps.topology())?.copy === this.#deps.self) || this.#admits(bytes, now)

  /** Whether a move may store `bytes` of the bucket's records. */
  readonly admitsBucket = (partition: number, bucket: Bucket, bytes: number, now: Now): boolean =>
    !gainsBucket(this.#deps.topology(), bucket, partition, this.#deps.self) || this.#admits(bytes, now)

  #admits(bytes: number, now: Now): boolean {
    if (this.isPaused(this.#deps.self)) return false
    this.#unmeasuredBytes -= bytes
    if (bytes === 0 || (this.#unmeasuredBytes >= 0 && now.monotonicMs < this.#measuresAtMs)) return true
    const space = this.#deps.space()
    const allowance = space === undefined ? Number.POSITIVE_INFINITY : copyAllowance(space, false)
    this.#unmeasuredBytes = unmeasuredShare * allowance - bytes
    this.#measuresAtMs = now.monotonicMs + measureEveryMs
    if (allowance >= 0) return true
    const { freeBytes, headroomBytes } = space!
    this.#deps.event('copies-paused', { freeBytes, headroomBytes })
    this.#checksAtMs = now.monotonicMs + reportEveryMs
    this.#report(true, space!)
    return false
  }

  receive(_from: NodeId, _type: number, body: Uint8Array, now: Now, node: MemberNumber): void {
    const { isPaused, ...space } = decodeCopyPauseReport(body)
    if (node === 0 || node === this.#deps.self) return
    if (isPaused) this.#paused.set(node, { node, ...space, untilMs: now.monotonicMs + reportTtlMs })
    else this.#paused.delete(node)
  }

  onTimer({ monotonicMs }: Now): void {
    if (monotonicMs < this.wakeAtMs) return
    this.#checksAtMs = monotonicMs + reportEveryMs
    for (const { node, untilMs } of this.#paused.values()) if (untilMs <= monotonicMs) this.#paused.delete(node)
    const { self, topology, event } = this.#deps
    const before = this.#paused.get(self)
    if (before === undefined) return
    const space = this.#deps.space()
    const isAwaited = awaitsCopies(topology(), self)
    const isPaused = isAwaited && space !== undefined && copyAllowance(space, true) < 0
    if (!isPaused) event(isAwaited ? 'copies-resumed' : 'copies-cancelled', {})
    this.#report(isPaused, space ?? before)
  }

  #report(isPaused: boolean, { freeBytes, headroomBytes }: Omit<DiskSpace, 'device'>): void {
    const { self, topology, send } = this.#deps
    if (isPaused) this.#paused.set(self, { node: self, freeBytes, headroomBytes, untilMs: Number.POSITIVE_INFINITY })
    else this.#paused.delete(self)
    const body = encodeCopyPauseReport({ isPaused, freeBytes, headroomBytes })
    for (const { number, id, state } of topology().members)
      if (number !== self && state !== 'removed') send(id, copyPauseType.report, body)
  }
}
