import { agreement } from './agreement.js'
import { backwardReads } from './backward-reads.js'
import { convergence } from './convergence.js'
import { expiredReads } from './expired-reads.js'
import type { Finding, History } from './history.js'
import { inventedValues } from './invented-values.js'
import { listings } from './listings.js'
import { liveness } from './liveness.js'
import { lostWrites } from './lost-writes.js'
import { repeatedValues } from './repeated-values.js'
import { resurrections } from './resurrections.js'
import { sessionReads } from './session-reads.js'
import { staleReads } from './stale-reads.js'
import { topologies } from './topologies.js'
import { unanswered } from './unanswered.js'
import { versions } from './versions.js'
import { writeOrder } from './write-order.js'

const checkers = [
  lostWrites,
  staleReads,
  backwardReads,
  writeOrder,
  versions,
  sessionReads,
  inventedValues,
  repeatedValues,
  resurrections,
  expiredReads,
  listings,
  convergence,
  topologies,
  agreement,
  unanswered,
  liveness,
]

/** Runs all checkers on a history. */
export function check(history: History): Required<Finding> {
  const operations = history.operations.map((each) => {
    const usesOneReplica = each.level === 'one' || (each.level === 'session' && each.kind === 'get')
    return history.wasAnyOut && usesOneReplica ? { ...each, strict: false } : each
  })
  const findings = checkers.map((checker) => checker({ ...history, operations }))
  return {
    violations: findings.flatMap(({ violations }) => violations),
    counts: Object.assign({}, ...findings.map(({ counts }) => counts)),
  }
}
