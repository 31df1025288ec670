import { type Checker, describeOperation, type Violation } from './history.js'

/** A write is one sibling, however often it was sent. So no answer contains a value twice. */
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
