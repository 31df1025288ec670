import { prefixSuccessor } from '../../bytes/bytes.js'
import type { CatalogIndex } from '../../interface/catalog.js'
import type { Entry } from '../../interface/store.js'
import { type IndexReader, pagesOf } from '../database-env.js'
import { bufferOf, bytesOf } from './index-key-format.js'
import { IndexShape } from './index-shape.js'

// Counts the records that have no entry in an index, by reason. No reason names a key or a value, because a user who may
// list indexes may lack permission to read records.

const listedSampleMax = 100
const explainedSampleMax = 10_000
const sampledBytesMax = 16 << 20

export function countUnindexed(shape: IndexShape, records: readonly Entry[]): Record<string, number> {
  const counts = new Map<string, number>()
  for (const { key, value, tag } of records) {
    const reason = shape.reasonForNoEntry(key.length, bufferOf(value), tag)
    if (reason !== undefined) counts.set(reason, (counts.get(reason) ?? 0) + 1)
  }
  return Object.fromEntries(counts)
}

const describe = (counts: Record<string, number>, sampled: number): string =>
  Object.entries(counts)
    .map(([reason, count]) => `${reason} (${count} of ${sampled} sampled records)`)
    .join('; ')

/** Says how many of the first records under the prefix have no entry. Returns `undefined` if all have one. */
export async function describeUnindexed(env: IndexReader, index: CatalogIndex): Promise<string | undefined> {
  const shape = IndexShape.of(index)
  const records = await sample(env, shape, explainedSampleMax)
  const reasons = describe(countUnindexed(shape, records), records.length)
  return reasons === '' ? undefined : `some records have no entry, which "caskade index check" counts: ${reasons}`
}

/**
 * Explains why a ready index has no entries, with the number of records that it has sampled for that. Returns
 * `undefined` if the index has entries, if there are no records, or if they cannot be read now.
 */
export async function diagnoseEmptyIndex(
  env: IndexReader,
  index: CatalogIndex,
): Promise<{ readonly unmatched: number; readonly hint: string } | undefined> {
  const shape = IndexShape.of(index)
  const records = await sampleIfEmpty(env, shape).catch((error: unknown) => {
    // Ignore database errors, so that indexes can be listed even when records cannot be read.
    if (String((error as { code?: string }).code).startsWith('CASKADE_')) return []
    throw error
  })
  const counts = countUnindexed(shape, records)
  // A record with an entry must have been written after the index was found empty.
  if (records.length === 0 || Object.values(counts).reduce((a, b) => a + b, 0) < records.length) return undefined
  return { unmatched: records.length, hint: `the index has no entries: ${describe(counts, records.length)}` }
}

async function sampleIfEmpty(env: IndexReader, shape: IndexShape): Promise<Entry[]> {
  const range = { gte: shape.markers.lt, lt: prefixSuccessor(bytesOf(shape.entryPrefix)), limit: 1 }
  for await (const { entries } of pagesOf(env, range)) if (entries.length > 0) return []
  return sample(env, shape, listedSampleMax)
}

async function sample(env: IndexReader, shape: IndexShape, limit: number): Promise<Entry[]> {
  const { keys } = shape
  // Skip keys that begin with a zero byte. They belong to other Redis databases or to internal records, and would fill
  // the sample.
  const gte = keys.gte.length === 0 ? Uint8Array.of(1) : keys.gte
  const range = { gte, lt: keys.lt, limit: Math.min(limit, 1000), withValues: true }
  const records: Entry[] = []
  let bytes = 0
  for await (const { entries } of env.sample?.(range) ?? pagesOf(env, range))
    for (const record of entries) {
      bytes += record.value.length
      if (shape.covers(record.key, 0, record.key.length)) records.push(record)
      if (records.length === limit || bytes >= sampledBytesMax) return records
    }
  return records
}
