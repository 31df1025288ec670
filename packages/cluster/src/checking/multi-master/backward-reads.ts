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
 * A later read knows everything that an earlier read has shown, if it asks at least as many owners: a read that finds
 * different records writes their merge back before it answers. Does not apply to reads of a single owner.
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
          message: `${describeOperation(later)} does not know ${lost} of ${describeOperation(earlier)}`,
          operations: [earlier.id, later.id],
        })
      }
  }
  return { violations }
}

const isStrictQuorumRead = ({ kind, outcome, strict, r }: Operation): boolean =>
  kind === 'get' && outcome === 'ok' && strict && r > 1

/**
 * An `lww` write may have two stamps, because its client retried it or its minter minted it again. Unless the earlier
 * read had to find the acknowledged stamp, the one that it showed counts.
 */
function asShown(write: Operation, read: Operation): Operation {
  const isSettled = !write.contested && write.endedAtMs < read.beganAtMs && quorumsMeet(read, write)
  return write.bucket.rule === 'lww' && !isSettled ? { ...write, timestampMs: read.timestampMs } : write
}
