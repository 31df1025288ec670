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

const isSettledBefore = (write: Operation, later: Operation): boolean =>
  write.outcome === 'ok' && write.strict && write.endedAtMs < later.beganAtMs

/**
 * A write with `replacesAll` may be minted twice, and a context that covers only the first attempt does not replace the
 * second. Returns whether the context of `write` comes from `old` itself, or from a read that had to see its result.
 */
function hasSeenLastAttempt(write: Operation, old: Operation, key: KeyHistory, lostDisks: number): boolean {
  const source = key.operations.findLast(
    (each) => each.client === write.client && each.outcome === 'ok' && each.id < write.id,
  )
  if (source?.kind !== 'get') return source === old
  return isSettledBefore(old, source) && source.strict && source.r + old.w - old.bucket.n > lostDisks
}

/** Whether the acknowledged write has overwritten this value. */
function replaced(write: Operation, value: string, key: KeyHistory, lostDisks: number): boolean {
  if (write.bucket.rule === 'union') return false
  const old = key.writeOf(value)
  if (old === undefined || old.contested) return false
  if (write.replacesAll)
    return isSettledBefore(old, write) && old.level !== 'one' && old.w + write.w - write.bucket.n > lostDisks
  if (write.bucket.rule === 'siblings')
    return write.seen.includes(value) && (!old.replacesAll || hasSeenLastAttempt(write, old, key, lostDisks))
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
        const resurrected = read.values.filter(
          (value) => value !== write.value && replaced(write, value, key, disksWithLoss(history)),
        )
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
