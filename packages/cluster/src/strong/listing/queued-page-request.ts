import type { MemberNumber } from '../../port/identity.js'
import type { PageRequest, PageResponse } from './page-format.js'

/** A request for a page of range scan results that waits at a leader. */
export interface QueuedPageRequest {
  readonly from: MemberNumber
  readonly request: PageRequest
  readonly receivedAtMs: number
  deadlineMs: number
}

/** Sends a leader's messages about page requests. Both methods return false if the message cannot be sent now. */
export interface PageReplies {
  respond(to: MemberNumber, response: PageResponse): boolean
  /** Reports that the leader is still working on the request `id`. See `Listing.onPending`. */
  pending(to: MemberNumber, id: number): boolean
}

/**
 * Extends the deadline of each queued range scan request that has used half of its timeout, and tells its requester to
 * keep waiting. Call it while the store sorts its memtables, because after a bulk load the sorting can take longer than
 * a request timeout.
 */
export function extendDeadlines(queue: readonly QueuedPageRequest[], replies: PageReplies, nowMs: number): void {
  for (const queued of queue) {
    const { id, remainingMs } = queued.request
    const isDue = queued.deadlineMs > nowMs && queued.deadlineMs - nowMs < remainingMs / 2
    if (isDue && replies.pending(queued.from, id)) queued.deadlineMs = nowMs + remainingMs
  }
}
