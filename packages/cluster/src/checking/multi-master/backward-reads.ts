import {
  byKey,
  type Checker,
  describeOperation,
  disksWithLoss,
  type Operation,
  quorumsMeet,
  type Violation,
} from './history.js'
import { KeyHistory } from './key-history.js'

/**
 * Checks that reads are monotonic: a later read reflects every write that an earlier read returned, if it queries at
 * least as many replicas. This holds because a read completes read repair before it responds. Reads with r = 1 are
 * exempt, as are reads of a minority in a bucket whose quorums do not overlap.
 */
export const backwardReads: Checker = (history) => {
  const violations: Violation[] = []
  if (disksWithLoss(history) > 0) return { violations }
  for (const operations of byKey([...history.operations, ...history.finalReads]).values()) {
    const key = new KeyHistory(operations, history)
    const reads = operations.filter(isStrictQuorumRead)
    for (const later of reads)
      for (const earlier of reads) {
        if (earlier.endedAtMs >= later.beganAtMs || earlier.r > later.r) continue
        const lost = earlier.values.find((value) => {
          const write = key.writeOf(value)
          return write !== undefined && !key.accountsFor(later, asShown(write, earlier))
        })
        if (lost === undefined) continue
        violations.push({
          checker: 'backward-reads',
          message: `${describeOperation(later)} misses ${lost}, which ${describeOperation(earlier)} had returned`,
          operations: [earlier.id, later.id],
        })
      }
  }
  return { violations }
}

const isStrictQuorumRead = ({ kind, outcome, strict, r, bucket }: Operation): boolean =>
  kind === 'get' && outcome === 'ok' && strict && r > 1 && (2 * r > bucket.n || bucket.r + bucket.w > bucket.n)

/**
 * Returns `write` with the lowest timestamp that it may have in any read that follows `read`.
 *
 * Under last-write-wins, one write can get a second timestamp, if its client retries it or its coordinating replica
 * reissues it. If `read` was guaranteed to see the acknowledged write, the result keeps the timestamp from the
 * acknowledgement. Otherwise it has the timestamp that `read` returned.
 */
function asShown(write: Operation, read: Operation): Operation {
  const isSettled = !write.contested && write.endedAtMs < read.beganAtMs && quorumsMeet(read, write)
  return write.bucket.rule === 'lww' && !isSettled ? { ...write, timestampMs: read.timestampMs } : write
}
