import { queryStep, type StepSink } from '../../query-step.js'
import type { IndexQuery } from '../../store-indexes.js'
import { type Ground, pageBytesMax } from '../ground.js'
import { indexNamed } from './index-policy.js'
import { IndexRange } from './index-query.js'

/**
 * One page of a checked query, without a promise or a copy of a record. `ground` is that of a directory. The result makes the
 * cursor of the page, which many callers do not need.
 *
 * `undefined`: drop what the sink has got, and ask `StoreIndexes.query`.
 */
export function queryDirectly(
  ground: Ground,
  name: string,
  query: IndexQuery,
  sink: StepSink,
): (() => string | undefined) | undefined {
  const { limit = Number.POSITIVE_INFINITY, reverse = false, cursor } = query
  const index = indexNamed(ground.catalog, name)
  if (index === undefined || index.building !== undefined || limit === 0) return undefined
  ground.admit()
  const range = new IndexRange(index, query)
  if (range.isInexact) return undefined
  const after = cursor === undefined ? undefined : range.keyOf(cursor)
  const step = queryStep(
    ground.store,
    { gte: range.gte, lt: range.lt, after, reverse, limit, bytesMax: pageBytesMax },
    sink,
  )
  return step && (() => step.last && range.cursorAfter(step.last))
}
