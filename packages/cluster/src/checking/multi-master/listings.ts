import { answersNeeded } from './answers-needed.js'
import { expiredReads } from './expired-reads.js'
import { type Checker, isWrite, type Listing, type Operation, type Violation } from './history.js'
import { inventedValues } from './invented-values.js'
import { resurrections } from './resurrections.js'
import { staleReads } from './stale-reads.js'

/**
 * Checks that a listing has each key once, and says about every key what a quorum read may have said. So it contains
 * each value that was acknowledged before it began, unless that value was overwritten or has expired.
 */
export const listings: Checker = (history) => {
  const all = history.listings ?? []
  const writes = history.operations.filter(isWrite)
  const operations = [...writes, ...all.flatMap((listing) => readsOf(listing, writes))]
  const asReads = { ...history, operations, finalReads: [], probes: [] }
  const violations = [staleReads, resurrections, inventedValues, expiredReads]
    .flatMap((checker) => checker(asReads).violations)
    .map((each) => ({ ...each, checker: 'listings', message: `as a listing, ${each.message}` }))
  return { violations: [...all.flatMap(repeatedKeys), ...violations], counts: { listings: all.length } }
}

/** Returns one read for each key that was listed or written. It finds nothing if the listing lacks the key. */
function readsOf(listing: Listing, writes: readonly Operation[]): Operation[] {
  const { id, bucket, beganAtMs, endedAtMs, entries, hadAllReplicas } = listing
  const written = writes.filter((each) => each.bucket.name === bucket.name)
  return [...new Set([...written, ...entries].map(({ key }) => key))].map((key) => ({
    id,
    client: -1,
    kind: 'get',
    bucket,
    key,
    level: 'quorum',
    ...answersNeeded(bucket, 'quorum'),
    r: Math.max(bucket.r, hadAllReplicas ? bucket.n - bucket.w + 1 : 1),
    value: '',
    seen: [],
    expiresAtMs: Number.POSITIVE_INFINITY,
    beganAtMs,
    endedAtMs,
    outcome: 'ok',
    code: '',
    values: [],
    timestampMs: undefined,
    contested: false,
    unanswered: false,
    ...entries.find((entry) => entry.key === key),
  }))
}

const repeatedKeys = ({ id, bucket, entries }: Listing): Violation[] =>
  entries
    .filter(({ key }, index) => entries.findIndex((each) => each.key === key) < index)
    .map(({ key }) => ({ checker: 'listings', message: `#${id} lists ${bucket.name}/${key} twice`, operations: [id] }))
