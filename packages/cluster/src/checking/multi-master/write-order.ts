import {
  byKey,
  type Checker,
  describeOperation,
  disksWithLoss,
  isWrite,
  quorumsMeet,
  type Violation,
} from './history.js'

/**
 * Checks real-time order under `lww`: a write overwrites every write that was acknowledged before it began, if their
 * quorums overlap. Unlike the other checkers, this one ignores timestamps, because the order must hold despite clock
 * skew.
 */
export const writeOrder: Checker = (history) => {
  const violations: Violation[] = []
  const lost = disksWithLoss(history)
  for (const operations of byKey([...history.operations, ...history.finalReads]).values()) {
    const writes = operations.filter(
      (each) => isWrite(each) && each.bucket.rule === 'lww' && each.outcome === 'ok' && each.strict,
    )
    const byValue = new Map(writes.map((write) => [write.value, write]))
    for (const read of operations) {
      const first = byValue.get(read.values[0]!)
      if (first === undefined || first.contested || first.bucket.isAltered) continue
      const second = writes.find(
        (each) =>
          first.endedAtMs < each.beganAtMs &&
          each.endedAtMs < read.beganAtMs &&
          quorumsMeet(read, each) &&
          Math.min(first.w, read.r) + each.w > each.bucket.n + lost,
      )
      if (second === undefined) continue
      violations.push({
        checker: 'write-order',
        message: `${describeOperation(read)} returns a value from before ${describeOperation(second)}`,
        operations: [first.id, second.id, read.id],
      })
    }
  }
  return { violations }
}
