import { describeOperation, type History, type Operation, type Violation } from '@caskade/cluster/internal/checking'
import { decodeRecord } from '@caskade/cluster/testing'
import type { Plan } from '../plans/plan.js'

// Checks of what multi-master requests cost. Unlike the checkers of histories, they need to know the plan.

const violation = (checker: string, message: string, operation?: Operation): Violation => ({
  checker,
  message: operation === undefined ? message : `${message}: ${describeOperation(operation)}`,
  operations: operation === undefined ? [] : [operation.id],
})

/** No answer takes so long that a node would ask again. */
const isFast = ({ latencyMs, syncMs }: Plan) => latencyMs[1] <= 3 && syncMs[1] <= 20

/**
 * Without faults a write needs a request and a reply for each owner, and so does a read at most. A quarter more is
 * allowed for write-backs and for writes that are minted again.
 */
export function messagesPerOperation(plan: Plan, { operations }: History, messages: number): Violation[] {
  if (plan.faults.length > 0 || !isFast(plan)) return []
  const allowed = operations.reduce((sum, { bucket }) => sum + 2.5 * bucket.n, 0)
  return messages <= allowed ? [] : [violation('messages', `${messages} messages, of which ${allowed} are allowed`)]
}

/** Less than any timeout after which a node would try another way. */
const operationMsMax = 150

/**
 * Without faults each operation is answered soon, and no error is the cluster's fault. The same holds from the moment
 * at which a single node crashes and its connections end, for operations that can do without one owner.
 */
export function failoverTime(plan: Plan, { operations }: History): Violation[] {
  const [fault, ...others] = plan.faults
  if (!isFast(plan) || others.length > 0 || (fault && !(fault.kind === 'crash' && plan.reportsDisconnects))) return []
  const isExcused = ({ kind, level, r, w, bucket, beganAtMs }: Operation) =>
    fault !== undefined &&
    (beganAtMs <= fault.atMs || (kind === 'get' ? r === bucket.n || level === 'session' : w === bucket.n))
  const isAnswered = ({ outcome, code, beganAtMs, endedAtMs }: Operation) =>
    (outcome === 'ok' || /CONDITION|SIBLINGS/.test(code)) && endedAtMs - beganAtMs <= operationMsMax
  return operations
    .filter((each) => !isExcused(each) && !isAnswered(each))
    .map((each) => violation('failover', `no result within ${operationMsMax} ms`, each))
}

/**
 * A record does not grow with the number of writes. Its history has an entry for each owner, or under faults for each
 * actor: a node is a new one when it starts or loses records. Each has at most `siblingsMax` siblings.
 */
export function recordBytes(plan: Plan, { copies }: History, actors: number): Violation[] {
  return copies.flatMap(({ key, record }) => {
    if (record === undefined) return []
    const { n, rule } = (plan.conditions ?? plan).buckets.find(({ name }) => key.startsWith(`${name}/`))!
    const { history, siblings } = decodeRecord(Buffer.from(record, 'hex'))
    const entries = history.length / 2
    const siblingsMax = rule === 'lww' ? 1 : entries * plan.siblingsMax
    if (entries <= (plan.faults.length === 0 ? n : actors) && siblings.length <= siblingsMax) return []
    return [
      violation(
        'record-bytes',
        `${key} has ${record.length / 2} bytes: ${entries} entries, ${siblings.length} siblings`,
      ),
    ]
  })
}
