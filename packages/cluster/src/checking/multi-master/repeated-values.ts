import { type Checker, describeOperation, type Violation } from './history.js'

/** Checks that no read returns a value twice: a write must yield one sibling, however often it was retried. */
export const repeatedValues: Checker = ({ operations, finalReads }) => {
  const violations: Violation[] = []
  for (const read of [...operations, ...finalReads]) {
    if (read.kind !== 'get' || read.bucket.rule !== 'siblings') continue
    if (new Set(read.values).size === read.values.length) continue
    violations.push({
      checker: 'repeated-values',
      message: `a value is returned more than once: ${describeOperation(read)}`,
      operations: [read.id],
    })
  }
  return { violations }
}
