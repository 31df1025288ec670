import { prefixSuccessor } from '../../bytes/bytes.js'
import type { CatalogIndex } from '../../interface/catalog.js'
import type { Entry } from '../../interface/store.js'
import { valueTag } from '../../interface/value-tag.js'
import { type DatabaseEnv, type LeaderlessIndex, type PageRange, pagesOf } from '../database-env.js'
import { bufferOf, bytesOf, indexedKeyBytesMax, lowestValue } from './index-key-format.js'
import { IndexShape } from './index-shape.js'

const sampledMax = 100
/**
 * Maximum size of a record value that is parsed to explain why an index is empty, in bytes. Larger values would take
 * too long.
 */
const parsedBytesMax = 1 << 20

export interface EmptyIndex {
  /** Number of records sampled from the start of the index's prefix. None of them has an index entry. */
  readonly unmatched: number
  /**
   * Explains why the index is empty. It names no keys or values, because a user who may list indexes may lack
   * permission to read records.
   */
  readonly hint: string
}

/**
 * Explains why a ready index has no entries. Returns `undefined` if the index has entries, if there are no records, or
 * if they cannot be read now.
 */
export async function diagnoseEmptyIndex(
  env: Pick<DatabaseEnv, 'list'> & Partial<Pick<LeaderlessIndex, 'sample'>>,
  index: CatalogIndex,
): Promise<EmptyIndex | undefined> {
  const shape = IndexShape.of(index)
  const records = await sampleIfEmpty(env, shape).catch((error: unknown) => {
    // Ignore database errors, so that indexes can be listed even when records cannot be read.
    if (String((error as { code?: string }).code).startsWith('CASKADE_')) return []
    throw error
  })
  if (records.length === 0) return undefined
  const counts = new Map<string, number>()
  for (const record of records) {
    const reason = reasonOf(record, index.paths)
    // This record is indexable, so it must have been written after the index was found empty.
    if (reason === undefined) return undefined
    counts.set(reason, (counts.get(reason) ?? 0) + 1)
  }
  const reasons = [...counts].map(([reason, count]) => `${reason} (${count} of ${records.length} sampled records)`)
  return { unmatched: records.length, hint: `the index has no entries: ${reasons.join('; ')}` }
}

async function sampleIfEmpty(env: Parameters<typeof diagnoseEmptyIndex>[0], shape: IndexShape): Promise<Entry[]> {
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
  if (env.sample !== undefined) return env.sample(sampledMax)
  // Skip keys that begin with a zero byte. They belong to other Redis databases or to internal records, and would fill
  // the sample.
  const gte = keys.gte.length === 0 ? Uint8Array.of(1) : keys.gte
  const records = await firstOf({ gte, lt: keys.lt, limit: sampledMax, withValues: true })
  return records.filter(({ key }) => shape.covers(key, 0, key.length))
}

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null

function reasonOf({ key, value, tag }: Entry, paths: readonly string[]): string | undefined {
  if (key.length > indexedKeyBytesMax) return `the key has more than ${indexedKeyBytesMax} bytes`
  if (tag === valueTag.text) return 'the value is stored as a string, not as a JSON object'
  if (value.length > parsedBytesMax) return 'the value is too long to analyse'
  const parsed = tag === valueTag.json || tag === valueTag.raw ? parse(value) : undefined
  if (!isObject(parsed) || Array.isArray(parsed)) return 'the value is not a JSON object'
  let arrays = 0
  for (const path of paths) {
    let found: unknown = parsed
    for (const name of path.split('.')) {
      if (Array.isArray(found)) return `${path} passes through an array, but a path may only end at one`
      if (!isObject(found) || !Object.hasOwn(found, name)) return `${path} is missing`
      found = found[name]
    }
    if (!isObject(found)) continue
    if (!Array.isArray(found)) return `${path} is an object`
    if (found.every(isObject)) return `${path} is an array without a string, number, boolean or null`
    arrays++
  }
  return arrays > 1 ? 'two paths have arrays, but at most one may' : undefined
}

function parse(value: Uint8Array): unknown {
  try {
    return JSON.parse(bufferOf(value).toString())
  } catch {
    return undefined
  }
}
