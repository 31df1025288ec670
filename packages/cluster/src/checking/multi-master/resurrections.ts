import {
  byKey,
  type Checker,
  describeOperation,
  disksWithLoss,
  isWrite,
  type Operation,
  quorumsMeet,
  type Violation,
} from './history.js'
import { KeyHistory } from './key-history.js'

/** Whether the acknowledged write has overwritten this value. */
function replaced(write: Operation, value: string, key: KeyHistory): boolean {
  if (write.bucket.rule === 'union') return false
  const old = key.writeOf(value)
  if (old === undefined || old.contested) return false
  if (write.bucket.rule === 'siblings') return write.seen.includes(value)
  return old.timestampMs !== undefined && write.timestampMs !== undefined && old.timestampMs < write.timestampMs
}

/**
 * Checks that an overwritten or deleted value does not reappear. After an acknowledged write, the old value must be
 * absent from the final reads, and from later reads whose quorum overlaps the write's.
 */
export const resurrections: Checker = (history) => {
  const violations: Violation[] = []
  const all = [...history.operations, ...history.finalReads]
  for (const operations of byKey(all).values()) {
    const key = new KeyHistory(operations, history)
    const writes = operations.filter(
      (each) => isWrite(each) && each.outcome === 'ok' && each.w > disksWithLoss(history),
    )
    for (const read of operations) {
      if (read.kind !== 'get' || read.outcome !== 'ok') continue
      for (const write of writes) {
        if (write.endedAtMs >= read.beganAtMs || !quorumsMeet(read, write)) continue
        if (read.r + write.w - read.bucket.n <= history.damagedNodes && !history.finalReads.includes(read)) continue
        const resurrected = read.values.filter((value) => value !== write.value && replaced(write, value, key))
        if (resurrected.length === 0) continue
        violations.push({
          checker: 'resurrections',
          message: `${resurrected.join(', ')} reappeared: ${describeOperation(read)} after ${describeOperation(write)}`,
          operations: [...resurrected.map((value) => key.writeOf(value)!.id), write.id, read.id],
        })
      }
    }
  }
  return { violations }
}
