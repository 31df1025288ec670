import { type Checker, describeOperation } from './history.js'

/** Checks that a node that is up and not paused responds to every request by its deadline. */
export const unanswered: Checker = ({ operations, probes, finalReads }) => ({
  violations: [...operations, ...probes, ...finalReads]
    .filter((operation) => operation.unanswered)
    .map((operation) => ({
      checker: 'unanswered',
      message: `no answer by the deadline: ${describeOperation(operation)}`,
      operations: [operation.id],
    })),
})
