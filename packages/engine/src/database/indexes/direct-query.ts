import { type QueryStepSink, queryStep } from '../../interface/query-step.js'
import type { IndexQuery } from '../../interface/store-indexes.js'
import { type DatabaseEnv, pageBytesMax } from '../database-env.js'
import { stringBytesMax } from './index-key-format.js'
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
  const position = cursor === undefined ? undefined : range.positionOf(cursor)
  if (range.isInexact || position?.group !== undefined) return undefined
  // Markers and truncated values need the records that `QueryRun` reads and sorts.
  const found = { isSpecial: false }
  const markerSink: QueryStepSink = {
    wants() {
      found.isSpecial = true
      return false
    },
    take() {},
  }
  const { markers, isExact } = range.shape
  const markerRange = { gte: markers.gte, lt: markers.lt, after: undefined, reverse: false, limit: 1, bytesMax: 1 }
  if (isExact && (queryStep(env.store, markerRange, markerSink) === undefined || found.isSpecial)) return undefined
  const after = position && range.keyOf(position.rank)
  const step = queryStep(
    env.store,
    { gte: range.gte, lt: range.lt, after, reverse, limit, bytesMax: pageBytesMax },
    {
      take(keys, entryStart, keyStart, end, record) {
        if (keyStart - entryStart > stringBytesMax)
          found.isSpecial ||= range.groupOf(range.rankOf(keys.subarray(entryStart, keyStart))) !== undefined
        if (!found.isSpecial) sink.take(keys, entryStart, keyStart, end, record)
      },
    },
  )
  if (step === undefined || found.isSpecial) return undefined
  return () => step.last && range.cursorAt(range.rankOf(step.last))
}
