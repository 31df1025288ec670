import { type QueryStepSink, queryStep } from '../../interface/query-step.js'
import type { IndexQuery } from '../../interface/store-indexes.js'
import { type DatabaseEnv, pageBytesMax } from '../database-env.js'
import { indexNamed } from './index-policy.js'
import { IndexRange } from './index-query.js'

/**
 * Runs one page of a validated query synchronously, passing the records to `sink` without copying them. `env` must
 * belong to a standalone store. Returns a function that builds the page's cursor on demand, since many callers do not
 * need one.
 *
 * Returns `undefined` if this fast path does not apply. The caller must then discard what the sink has received, and
 * use `StoreIndexes.query`.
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
