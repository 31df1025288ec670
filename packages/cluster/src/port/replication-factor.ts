/**
 * Validates a replication factor for a new cluster or an operator's change. Returns the reason for rejecting it, or
 * `undefined` if it is valid.
 */
export function replicationFactorRefusal(replicas: number): string | undefined {
  if (replicas === 1 || replicas === 3 || replicas === 5) return undefined
  const refusal = `the replication factor must be 1, 3 or 5, got ${replicas}`
  if (!Number.isInteger(replicas) || replicas < 1) return refusal
  return replicas > 5
    ? `${refusal}: a cluster has at most five voters, so more replicas tolerate no more failures`
    : `${refusal}: a write needs a majority, so ${replicas} replicas tolerate no more failures than ${replicas - 1}`
}
