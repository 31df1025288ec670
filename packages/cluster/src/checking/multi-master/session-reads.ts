import { byKey, type Checker, describeOperation, disksWithLoss, isWrite, type Violation } from './history.js'
import { KeyHistory } from './key-history.js'

/**
 * Checks read-your-writes: a `session` read reflects all earlier writes of its session, whatever their consistency
 * level.
 */
export const sessionReads: Checker = (history) => {
  const violations: Violation[] = []
  for (const operations of byKey(history.operations).values()) {
    const key = new KeyHistory(operations, history)
    for (const read of operations) {
      if (read.kind !== 'get' || read.level !== 'session' || read.outcome !== 'ok') continue
      for (const write of operations) {
        if (!isWrite(write) || write.client !== read.client || write.outcome !== 'ok') continue
        if (write.endedAtMs >= read.beganAtMs || write.w <= disksWithLoss(history)) continue
        if (key.accountsFor(read, write)) continue
        violations.push({
          checker: 'session-reads',
          message: `${describeOperation(read)} misses the write of its own session ${describeOperation(write)}`,
          operations: [write.id, read.id],
        })
      }
    }
  }
  return { violations }
}
