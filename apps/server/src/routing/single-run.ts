import { keysPerPrefetch, prefetchAt, withPlainReads } from '@caskade/engine/internal'
import { Arrival } from './request/request-timeouts.js'
import type { Router } from './router.js'

/** A request for one key that waits for the end of the event loop turn. */
export interface SingleRequest {
  readonly key: Buffer
  readonly isRead: boolean
  /** Checks and submits the request. Never throws. `arrival` is `undefined` on a standalone node. */
  start(arrival: Arrival | undefined): void
}

/**
 * Starts the single requests that many connections have sent during one event loop turn, as a pipeline starts its
 * commands: the clocks are read once, and the store looks up the keys in batches. Each request completes by itself.
 *
 * They are concurrent, so any order is valid. Reads go first, because a write would make them wait for its commit.
 */
export function runSingles(router: Router, requests: readonly SingleRequest[]): void {
  const { localMember, store } = router
  const arrival = localMember?.isClustered === true ? new Arrival(localMember) : undefined
  const reads = requests.filter(({ isRead }) => isRead)
  for (let first = 0; first < reads.length; first += keysPerPrefetch) {
    const end = Math.min(first + keysPerPrefetch, reads.length)
    if (end - first > 1) {
      const keys: Buffer[] = []
      for (let i = first; i < end; i++)
        if (arrival === undefined || isLedHere(router, reads[i]!.key)) keys.push(reads[i]!.key)
      withPlainReads(true, () => prefetchAt(store, keys, 0))
    }
    for (let i = first; i < end; i++) reads[i]!.start(arrival)
  }
  for (const request of requests) if (!request.isRead) request.start(arrival)
}

function isLedHere(router: Router, key: Buffer): boolean {
  const localMember = router.localMember!
  return (
    router.multiMasterOf(key) === undefined &&
    localMember.node.strong?.isLeader(localMember.partitionOf(key, 0, key.length)) === true
  )
}
