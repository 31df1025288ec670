import { prefixSuccessor } from '../../bytes/bytes.js'
import type { CatalogIndex } from '../../catalog.js'
import type { Entry } from '../../store.js'
import { valueTag } from '../../value-tag.js'
import { type DatabaseEnv, type PageRange, pagesOf } from '../database-env.js'
import { bufferOf, bytesOf, indexedKeyBytesMax, lowestValue } from './index-key-format.js'
import { IndexShape } from './index-shape.js'

const sampledMax = 100
/** Longer values take too long to parse. */
const parsedBytesMax = 1 << 20

export interface EmptyIndex {
  /** So many of the first records under the prefix were looked at. None has an entry. */
  readonly unmatched: number
  /** It names no key and no value: who may list the indexes need not have the right to read these. */
  readonly hint: string
}

/** Why a ready index has no entries. `undefined`: it has some, or there are no records, or they cannot be read now. */
export async function diagnoseEmptyIndex(
  env: Pick<DatabaseEnv, 'list'>,
  index: CatalogIndex,
): Promise<EmptyIndex | undefined> {
  const shape = IndexShape.of(index)
  const records = await sampleIfEmpty(env, shape).catch((error: unknown) => {
    // The list of indexes must not depend on the records.
    if (String((error as { code?: string }).code).startsWith('CASKADE_')) return []
    throw error
  })
  if (records.length === 0) return undefined
  const counts = new Map<string, number>()
  for (const record of records) {
    const reason = reasonOf(record, index.paths)
    // It was written meanwhile.
    if (reason === undefined) return undefined
    counts.set(reason, (counts.get(reason) ?? 0) + 1)
  }
  const reasons = [...counts].map(([reason, count]) => `${reason} (${count} of ${records.length} records looked at)`)
  return { unmatched: records.length, hint: `the index has no entries: ${reasons.join('; ')}` }
}

async function sampleIfEmpty(env: Pick<DatabaseEnv, 'list'>, shape: IndexShape): Promise<Entry[]> {
  const firstOf = async (range: PageRange): Promise<Entry[]> => {
    for await (const { entries } of pagesOf(env, range)) if (entries.length > 0) return entries
    return []
  }
  const { entryPrefix, keys } = shape
  const entries = await firstOf({
    gte: bytesOf(entryPrefix + lowestValue),
    lt: prefixSuccessor(bytesOf(entryPrefix)),
    limit: 1,
  })
  if (entries.length > 0) return []
  // Keys of other databases, hidden records and tokens begin with 0. They would fill the sample.
  const gte = keys.gte.length === 0 ? Uint8Array.of(1) : keys.gte
  const records = await firstOf({ gte, lt: keys.lt, limit: sampledMax, withValues: true })
  return records.filter(({ key }) => shape.covers(key, 0, key.length))
}

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null

function reasonOf({ key, value, tag }: Entry, paths: readonly string[]): string | undefined {
  if (key.length > indexedKeyBytesMax) return `the key has more than ${indexedKeyBytesMax} bytes`
  if (tag === valueTag.text) return 'the value is stored as a string, not as a JSON object'
  if (value.length > parsedBytesMax) return 'the value is too long to look for the reason'
  const parsed = tag === valueTag.json || tag === valueTag.raw ? parse(value) : undefined
  if (!isObject(parsed) || Array.isArray(parsed)) return 'the value is no JSON object'
  let arrays = 0
  for (const path of paths) {
    let found: unknown = parsed
    for (const name of path.split('.')) {
      if (Array.isArray(found)) return `${path} leads through an array, and a path can only end at one`
      if (!isObject(found) || !Object.hasOwn(found, name)) return `${path} is missing`
      found = found[name]
    }
    if (!isObject(found)) continue
    if (!Array.isArray(found)) return `${path} is an object`
    if (found.every(isObject)) return `${path} is an array without a string, number, boolean or null`
    arrays++
  }
  return arrays > 1 ? 'there are arrays at two paths' : undefined
}

function parse(value: Uint8Array): unknown {
  try {
    return JSON.parse(bufferOf(value).toString())
  } catch {
    return undefined
  }
}
