import type { IndexQuery, IndexValue, StoreIndexes } from '../../store-indexes.js'

const rangeOfType = {
  nulls: { lte: null },
  booleans: { gte: false, lte: true },
  numbers: { gt: true, lt: '' },
  strings: { gte: '' },
} satisfies Record<string, IndexQuery>

type TypeName = keyof typeof rangeOfType
type Finds = (query: IndexQuery) => Promise<boolean>

const typeOf = (value: IndexValue): TypeName => (value === null ? 'nulls' : (`${typeof value}s` as TypeName))
const named = (value: IndexValue): string =>
  value === null
    ? 'null'
    : `the ${typeof value} ${JSON.stringify(typeof value === 'string' ? value.slice(0, 80) : value)}`

/** The value that is written the same way, but for the quotes. */
function twinOf(value: IndexValue): IndexValue | undefined {
  if (typeof value !== 'string') return String(value)
  return [null, true, false, ...[Number(value)].filter(Number.isFinite)].find((other) => String(other) === value)
}

const advice = (twin: IndexValue): string =>
  `ask for ${named(twin)}, ${typeof twin === 'string' ? 'with' : 'without'} quotes`

/**
 * Why a query may find nothing, or other records than were meant: the index is empty, or has values of another type. `undefined`:
 * no such reason is known. It only makes queries, so it tells nothing that the caller may not read.
 */
export async function explainQuery(
  indexes: StoreIndexes,
  name: string,
  query: IndexQuery,
): Promise<string | undefined> {
  const finds: Finds = async (probe) => {
    const { entries, cursor } = await indexes.query(name, { ...probe, limit: 1 })
    // To follow the cursor could take as long as reading the whole index.
    return entries.length > 0 || cursor !== undefined
  }
  const hasEntries = (await finds(query)) || (await finds({}))
  const status = (await indexes.list()).find((index) => index.name === name)
  if (status === undefined) return undefined
  if (!hasEntries)
    return (
      status.hint ??
      `the index has no entries: check that there are records under the prefix ${JSON.stringify(status.prefix)}`
    )
  const { eq = [], gt, gte, lt, lte, startsWith } = query
  for (const [at, value] of eq.entries()) {
    const before = eq.slice(0, at)
    if (await finds({ eq: [...before, value] })) continue
    const path = status.paths[at]!
    const twin = twinOf(value)
    if (twin !== undefined && (await finds({ eq: [...before, twin] })))
      return `no record has ${named(value)} at ${path}: ${advice(twin)}`
    return typeHint(finds, before, path, [value])
  }
  // `{ gt: null }` is how a query leaves out nulls, and `{ gt: true }` booleans too.
  const bounds = [gt === true ? null : gt, gte, lt, lte, startsWith].filter(
    (bound) => bound !== undefined && bound !== null,
  )
  return bounds.length === 0 ? undefined : typeHint(finds, eq, status.paths[eq.length]!, bounds)
}

/** A hint if the entries that begin with `eq` go on with none of the types of `values`. */
async function typeHint(
  finds: Finds,
  eq: readonly IndexValue[],
  path: string,
  values: readonly IndexValue[],
): Promise<string | undefined> {
  const types: TypeName[] = []
  for (const [type, range] of Object.entries(rangeOfType))
    if (await finds({ eq, ...range })) types.push(type as TypeName)
  // `{ lt: '' }` is how a query leaves out strings.
  const meant = values.filter((value) => value !== '')
  if (types.length === 0 || meant.length === 0 || meant.some((value) => types.includes(typeOf(value)))) return undefined
  const twin = twinOf(meant[0]!)
  const hint = `the values at ${path} are ${types.join(' and ')}, but the query has ${named(meant[0]!)}`
  return twin !== undefined && types.includes(typeOf(twin)) ? `${hint}: ${advice(twin)}` : hint
}
