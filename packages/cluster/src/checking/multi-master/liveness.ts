import { type Checker, describeOperation, keysBeyondRepair } from './history.js'

/** Checks that every operation succeeds after the faults have ended and the recovery period has passed. */
export const liveness: Checker = (history) => {
  const beyondRepair = keysBeyondRepair(history)
  const violations = [...history.probes, ...history.finalReads]
    .filter(({ outcome, bucket, key }) => outcome !== 'ok' && !beyondRepair.has(`${bucket.name}/${key}`))
    .map((operation) => ({
      checker: 'liveness',
      message: `failed although all faults had ended: ${describeOperation(operation)}`,
      operations: [operation.id],
    }))
  return { violations }
}
