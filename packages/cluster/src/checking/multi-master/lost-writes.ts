import {
  byKey,
  type Checker,
  describeOperation,
  disksWithLoss,
  isWrite,
  type Operation,
  type Violation,
} from './history.js'
import { KeyHistory } from './key-history.js'

/** Counts acknowledged `lww` writes that lost to a concurrent write. Last-write-wins allows such losses. */
function discarded(operations: readonly Operation[]): number {
  const writes = operations.filter((each) => isWrite(each) && each.outcome === 'ok' && each.timestampMs !== undefined)
  return writes.filter((write) =>
    writes.some((other) => other.beganAtMs <= write.endedAtMs && write.timestampMs! < other.timestampMs!),
  ).length
}

/**
 * Checks that no acknowledged write is lost, except in `lww` buckets to a write with a later timestamp. It uses the
 * final reads, which query every replica.
 */
export const lostWrites: Checker = (history) => {
  const violations: Violation[] = []
  const keys = byKey(history.operations)
  let lwwDiscarded = 0
  for (const final of history.finalReads) {
    if (final.outcome !== 'ok') continue // The `liveness` checker reports failed final reads.
    const operations = keys.get(`${final.bucket.name}/${final.key}`) ?? []
    const key = new KeyHistory(operations, history)
    if (final.bucket.rule === 'lww') lwwDiscarded += discarded(operations)
    for (const write of operations) {
      if (write.kind !== 'put' || write.outcome !== 'ok' || write.w <= disksWithLoss(history)) continue
      if (key.accountsFor(final, write)) continue
      violations.push({
        checker: 'lost-writes',
        message: `acknowledged, but lost: ${describeOperation(write)}; final read: ${describeOperation(final)}`,
        operations: [write.id, final.id],
      })
    }
  }
  return { violations, counts: { lwwDiscarded } }
}
