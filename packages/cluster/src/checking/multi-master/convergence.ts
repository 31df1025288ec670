import { type Checker, keysBeyondRepair, type ReplicaCopy, type Violation } from './history.js'

/** Checks that all replicas of a key have identical records after the faults have ended and repair has run. */
export const convergence: Checker = (history) => {
  const { copies } = history
  const beyondRepair = keysBeyondRepair(history)
  const violations: Violation[] = []
  const keys = new Map<string, ReplicaCopy[]>()
  for (const copy of copies) keys.getOrInsert(copy.key, []).push(copy)
  for (const [key, replicas] of keys) {
    if (beyondRepair.has(key)) continue
    const isDamaged = replicas.some(({ damaged }) => damaged)
    if (!isDamaged && new Set(replicas.map(({ record }) => record)).size === 1) continue
    const each = replicas.map(
      ({ node, record, damaged }) => `node ${node} has ${damaged ? 'a damaged one' : (record ?? 'none')}`,
    )
    violations.push({ checker: 'convergence', message: `${key} differs: ${each.join('; ')}`, operations: [] })
  }
  return { violations }
}
