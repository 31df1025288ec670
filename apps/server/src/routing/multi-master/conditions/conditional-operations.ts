import type { MultiMasterBucket } from '../../../keyspace/bucket-table.js'
import { encodeOperations } from '../../../keyspace/forwarded-command-format.js'
import type { Operation } from '../../../keyspace/operations.js'
import { RequestError } from '../../../keyspace/request-error.js'
import { checkValueBytes, restoredValues } from '../multi-master.js'
import type { ConditionalWrite } from './conditional-write-format.js'

const noValue = Buffer.alloc(0)

/** Returns the conditions of an operation, including those of its siblings. */
export const conditionsOf = ({ conditions, siblings }: Operation): Operation['conditions'] =>
  siblings === undefined ? conditions : [...conditions, ...siblings.flatMap((each) => each.conditions)]

/**
 * Whether the operation is a deletion whose only condition is that the key exists. It needs no leader if its caller
 * or its bucket has chosen availability.
 */
export const onlyMustExist = ({ type, conditions }: Operation): boolean =>
  type === 'delete' && conditions.length === 1 && conditions[0]!.kind === 'exists'

/** For `decidesAtLeader`, see `MultiMaster`. */
export const needsLeader = (operation: Operation, decidesAtLeader: boolean): boolean =>
  conditionsOf(operation).length > 0 && (decidesAtLeader || !onlyMustExist(operation))

/**
 * Turns the operations of a request on one key into one conditional write. As in a strong bucket, all conditions see
 * the key as it was before the request, and the last operation decides its value. Throws if a value is too large, or if
 * several operations would replace different siblings.
 */
export function conditionalWriteOf(
  bucket: MultiMasterBucket,
  operations: readonly Operation[],
  w: number,
  now: number,
): ConditionalWrite {
  const keepsSiblings = bucket.replication.resolution.rule !== 'lww'
  if (keepsSiblings && operations.length > 1 && operations.some(({ context }) => context?.length))
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      'a batch must not combine a condition and a causal context in several operations on the same key: ' +
        'send them in separate requests',
    )
  const checked = operations.map((operation) => {
    const { key, siblings } = operation
    // Under `lww`, only the latest sibling remains. Otherwise an empty value stands in for the siblings.
    const source = siblings === undefined ? operation : keepsSiblings ? { ...operation, value: noValue } : siblings[0]!
    checkValueBytes(bucket, source.value.length)
    return { ...source, key, conditions: conditionsOf(operation) }
  })
  const { key, context, siblings } = operations.at(-1)!
  const isHeadOnly = operations.every(({ type }) => type === 'delete') || undefined
  const write = { key, command: encodeOperations(checked), modifies: false, isHeadOnly, w }
  if (!keepsSiblings) return write
  return {
    ...write,
    context: context?.length ? context : undefined,
    siblings: siblings && restoredValues(siblings, now),
  }
}
