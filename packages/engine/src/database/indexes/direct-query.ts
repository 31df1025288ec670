import { type QueryStepSink, queryStep } from '../../query-step.js'
import type { IndexQuery } from '../../store-indexes.js'
import { type DatabaseEnv, pageBytesMax } from '../database-env.js'
import { indexNamed } from './index-policy.js'
import { IndexRange } from './index-query.js'

/**
 * One page of a checked query, without a promise or a copy of a record. `env` is that of a directory. The result makes the
 * cursor of the page, which many callers do not need.
 *
 * `undefined`: drop what the sink has got, and ask `StoreIndexes.query`.
 */
export function queryDirectly(
  env: DatabaseEnv,
  name: string,
  query: IndexQuery,
  sink: QueryStepSink,
): (() => string | undefined) | undefined {
  const { limit = Number.POSITIVE_INFINITY, reverse = false, cursor } = query
  const index = indexNamed(env.catalog, name)
  if (index === undefined || index.building !== undefined || limit === 0) return undefined
  env.admit()
  const range = new IndexRange(index, query)
  if (range.isInexact) return undefined
  const after = cursor === undefined ? undefined : range.keyOf(cursor)
  const step = queryStep(
    env.store,
    { gte: range.gte, lt: range.lt, after, reverse, limit, bytesMax: pageBytesMax },
    sink,
  )
  return step && (() => step.last && range.cursorAfter(step.last))
}
