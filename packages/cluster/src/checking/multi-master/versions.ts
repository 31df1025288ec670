import { type Checker, describeOperation, type Operation, type Violation } from './history.js'

/**
 * Checks that reads with the same version return the same values, so that `ifVersion` matches only what its client has
 * seen.
 */
export const versions: Checker = ({ operations, finalReads }) => {
  const violations: Violation[] = []
  const firsts = new Map<string, Operation>()
  for (const read of [...operations, ...finalReads]) {
    if (read.kind !== 'get' || read.version === undefined) continue
    const name = `${read.bucket.name}/${read.key} ${read.version}`
    const first = firsts.getOrInsert(name, read)
    if (first.values.join() === read.values.join()) continue
    violations.push({
      checker: 'versions',
      message: `${describeOperation(read)} has the same version as ${describeOperation(first)}`,
      operations: [first.id, read.id],
    })
  }
  return { violations }
}
