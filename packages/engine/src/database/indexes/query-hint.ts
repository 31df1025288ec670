import type { IndexQuery, IndexValue, StoreIndexes } from '../../interface/store-indexes.js'
import { exactValueOf, isJsonNumber, stringifyJson } from '../../tools/json-numbers.js'

const rangeOfType = {
  nulls: { lte: null },
  booleans: { gte: false, lte: true },
  numbers: { gt: true, lt: '' },
  strings: { gte: '' },
} satisfies Record<string, IndexQuery>

type TypeName = keyof typeof rangeOfType
type HasResults = (query: IndexQuery) => Promise<boolean>

const typeOf = (value: IndexValue): TypeName =>
  value === null ? 'nulls' : typeof value === 'string' ? 'strings' : typeof value === 'boolean' ? 'booleans' : 'numbers'
const describeValue = (value: IndexValue): string =>
  value === null
    ? 'null'
    : `the ${typeOf(value).slice(0, -1)} ${stringifyJson(typeof value === 'string' ? value.slice(0, 80) : value)}`

/**
 * Converts a number, boolean or null to the string with the same spelling, or the reverse: `1` to `'1'`, and `'1'` to
 * `1`. Returns `undefined` for a string that spells no such value.
 */
function lookalikeOf(value: IndexValue): IndexValue | undefined {
  if (typeof value !== 'string') return String(value)
  return [null, true, false, ...(isJsonNumber(value) ? [exactValueOf(value)] : [])].find(
    (other) => String(other) === value,
  )
}

const advice = (lookalike: IndexValue): string =>
  `ask for ${describeValue(lookalike)}, ${typeof lookalike === 'string' ? 'with' : 'without'} quotes`

/**
 * Explains why a query may return nothing or unexpected records: the index is empty, records have no entry, or the
 * values have another type. Returns `undefined` if no such reason is found.
 */
export async function explainQuery(
  indexes: Pick<StoreIndexes, 'query' | 'list'>,
  name: string,
  query: IndexQuery,
  describeUnindexed: () => Promise<string | undefined>,
): Promise<string | undefined> {
  const hasResults: HasResults = async (probe) => {
    const { entries, cursor } = await indexes.query(name, { ...probe, limit: 1 })
    // Treat an empty page with a continuation cursor as having results. Following the cursor to find out could take as
    // long as reading the entire index.
    return entries.length > 0 || cursor !== undefined
  }
  const hasEntries = (await hasResults(query)) || (await hasResults({}))
  const status = (await indexes.list()).find((index) => index.name === name)
  if (status === undefined) return undefined
  if (!hasEntries)
    return (
      status.hint ??
      `the index has no entries: check that there are records under the prefix ${JSON.stringify(status.prefix)}`
    )
  const hints = [await describeUnindexed(), await mismatchHint(hasResults, status.paths, query)]
  return hints.filter((hint) => hint !== undefined).join('. Also, ') || undefined
}

async function mismatchHint(
  hasResults: HasResults,
  paths: readonly string[],
  query: IndexQuery,
): Promise<string | undefined> {
  const { eq = [], gt, gte, lt, lte, startsWith } = query
  for (const [at, value] of eq.entries()) {
    const before = eq.slice(0, at)
    if (await hasResults({ eq: [...before, value] })) continue
    const path = paths[at]!
    const lookalike = lookalikeOf(value)
    if (lookalike !== undefined && (await hasResults({ eq: [...before, lookalike] })))
      return `no record has ${describeValue(value)} at ${path}: ${advice(lookalike)}`
    return typeHint(hasResults, before, path, [value])
  }
  // Ignore bounds that imply no type: `{ gt: null }` is the idiom for excluding nulls, and `{ gt: true }` for excluding
  // booleans too.
  const bounds = [gt === true ? null : gt, gte, lt, lte, startsWith].filter(
    (bound) => bound !== undefined && bound !== null,
  )
  return bounds.length === 0 ? undefined : typeHint(hasResults, eq, paths[eq.length]!, bounds)
}

/**
 * Returns a hint if a query compares the JSON field `path` with `values` of the wrong type. It determines which types
 * that field has in the index entries that match `eq`. The hint is given if none of `values` has one of those types.
 */
async function typeHint(
  hasResults: HasResults,
  eq: readonly IndexValue[],
  path: string,
  values: readonly IndexValue[],
): Promise<string | undefined> {
  const types: TypeName[] = []
  for (const [type, range] of Object.entries(rangeOfType))
    if (await hasResults({ eq, ...range })) types.push(type as TypeName)
  // Ignore the empty string, because `{ lt: '' }` is the idiom for excluding strings.
  const intended = values.filter((value) => value !== '')
  if (types.length === 0 || intended.length === 0 || intended.some((value) => types.includes(typeOf(value))))
    return undefined
  const lookalike = lookalikeOf(intended[0]!)
  const hint = `the values at ${path} are ${types.join(' and ')}, but the query has ${describeValue(intended[0]!)}`
  return lookalike !== undefined && types.includes(typeOf(lookalike)) ? `${hint}: ${advice(lookalike)}` : hint
}
