import type { MemberNumber } from '../port/identity.js'
import type { Bucket } from '../port/topology.js'
import type { NewWrite } from '../record/mint-record.js'
import { type ReplyStatus, replyStatus } from './reply-status.js'
import { PendingRequest } from './request-table.js'
import type { Route } from './route.js'

/**
 * - `forwarding`: an owner has been asked to mint the write.
 * - `replicating`: this node has minted the write and counts acknowledgements.
 * - `draining`: the client has its answer. The last owners may still acknowledge; for the others hints are kept.
 */
export type PutPhase = 'forwarding' | 'replicating' | 'draining'

const nothing = new Uint8Array(0)

/** An open write. Bit i of each mask stands for `route.members[i]`. */
export class PendingPut extends PendingRequest {
  phase: PutPhase = 'forwarding'
  id = 0
  /**
   * The member that forwarded the write, and its identification of the request. 0: the request is from a client of this
   * node.
   */
  origin: MemberNumber = 0
  originIndex = 0
  originGeneration = 0
  originAttempt = 0
  bucket!: Bucket
  key: Uint8Array = nothing
  partition = 0
  route!: Route
  w = 0
  /** Hints on fallbacks count as acknowledgements. */
  sloppy = false
  context: Uint8Array | undefined
  readonly write: NewWrite = { value: nothing, tombstone: false, expiresAt: 0, requestHigh: 0, requestLow: 0 }
  ifAbsent = false
  /** The expected version. -1: no condition. */
  ifVersion = -1
  deadlineMs = 0
  resendMs = 0

  /** The minted record. */
  record: Uint8Array = nothing
  /**
   * The place in `route.members` for which this node has stored the record: its own, or that of an unreachable owner if
   * this node is a fallback that minted. -1: this node is no longer an owner.
   */
  ownPlace = -1
  /** This node's write counts once this ticket is durable. 0: it does not wait. */
  localTicket = 0
  acks = 0
  /** Those that cannot store the record at present. */
  failed = 0
  /** Those for which a hint is kept, here or on a fallback. */
  hinted = 0
  /** Those that the record was sent to and that have not answered. */
  sent = 0
  nextFallback = 0
  startedAtMs = 0

  /** Those that were asked to mint the write. */
  tried = 0
  /** The place that was asked last. */
  askedPlace = 0
  attempts = 0
  /** The attempts whose outcome is unknown, as a mask of their numbers (up to 30). */
  open = 0
  /** Why the last attempt was refused. */
  refusal: ReplyStatus = replyStatus.unavailable

  /** Drops references, so that the memory can be freed. */
  clear(): void {
    this.key = nothing
    this.context = undefined
    this.record = nothing
    this.write.value = nothing
  }
}
