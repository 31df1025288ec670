import { prefixSuccessor } from '../../bytes/bytes.js'
import { CaskadeError } from '../../errors/errors.js'
import type { Entry } from '../../interface/store.js'
import { type DatabaseEnv, pagesOf } from '../database-env.js'
import { bufferOf, bytesOf, lossMarker, markedKeyBytesMax, recordKeyOf, valuesOf } from './index-key-format.js'
import type { IndexShape } from './index-shape.js'

export type Lister = Pick<DatabaseEnv, 'list'>

/** Limits on the records that an index has skipped, all of which each page of a query reads. */
export const skippedMax = 10_000
const skippedBytesMax = 64 << 20

/** The markers that an index has in place of entries. */
export interface Markers {
  /** By marker, the number of records, which stops a little above `skippedMax`. */
  readonly counts: ReadonlyMap<string, number>
  /** The beginnings of the keys that are too long for their markers. */
  readonly keyHeads: readonly Uint8Array[]
  /** Whether a partition has lost records or entries since the index was created. */
  readonly hasLoss: boolean
}

export async function readMarkers(source: Lister, shape: IndexShape): Promise<Markers> {
  const counts = new Map<string, number>()
  const keyHeads = new Map<string, Uint8Array>()
  const { gte, lt } = shape.markers
  // Stepping from one kind of marker to the next keeps many of one kind from hiding another.
  for (let from: Uint8Array | undefined = gte; from !== undefined;) {
    const pages = pagesOf(source, { gte: from, lt })
    from = undefined
    for await (const { entries } of pages) {
      for (const { key } of entries) {
        const marker = valuesOf(key)
        const count = (counts.get(marker) ?? 0) + 1
        counts.set(marker, count)
        const name = recordKeyOf(key)
        const head = name.length > markedKeyBytesMax ? bufferOf(name, 0, markedKeyBytesMax) : undefined
        if (head !== undefined) keyHeads.set(head.toString('latin1'), head)
        if (count <= skippedMax) continue
        from = prefixSuccessor(bytesOf(shape.entryPrefix + marker))
        break
      }
      if (from !== undefined) break
    }
  }
  return { counts, keyHeads: [...keyHeads.values()], hasLoss: counts.has(lossMarker) }
}

/**
 * Yields the records that have a marker.
 *
 * @throws `CASKADE_TOO_LARGE` if there are too many.
 */
export async function* skippedRecords(source: Lister, shape: IndexShape, markers: Markers): AsyncGenerator<Entry> {
  const refusal = (amount: string) =>
    new CaskadeError(
      'CASKADE_TOO_LARGE',
      `a query must read all records that the index ${shape.name} has skipped because of their long arrays or keys, ` +
        `but there are more than ${amount}: shorten those, or index other fields. "caskade index list" counts them`,
    )
  if (markers.counts.size === 0) return
  if (markers.counts.values().reduce((a, b) => a + b) > skippedMax) throw refusal(`${skippedMax}`)
  const ranges = [
    { gte: shape.markers.gte, lt: bytesOf(shape.entryPrefix + lossMarker), withRecords: true },
    ...markers.keyHeads.map((gte) => ({ gte, lt: prefixSuccessor(gte), withValues: true })),
  ]
  let bytes = 0
  for (const range of ranges)
    for await (const { entries } of pagesOf(source, range))
      for (const entry of entries) {
        if ('withRecords' in range) entry.key = recordKeyOf(entry.key)
        bytes += entry.key.length + entry.value.length
        if (bytes > skippedBytesMax) throw refusal(`${skippedBytesMax >> 20} MiB`)
        yield entry
      }
}
