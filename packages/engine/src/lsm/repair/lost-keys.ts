import { compareBytes } from '../../bytes/bytes.js'
import type { LostKeys, LostRange } from '../../interface/store-healing.js'

/** Sorts the lost key ranges and merges the overlapping ones. */
export function lostKeysOf(lost: readonly LostRange[]): LostKeys {
  const ranges: { gte: Uint8Array; lte: Uint8Array }[] = []
  for (const { gte, lte } of lost.toSorted((a, b) => compareBytes(a.gte, b.gte))) {
    const last = ranges.at(-1)
    if (last === undefined || compareBytes(last.lte, gte) < 0) ranges.push({ gte, lte })
    else if (compareBytes(last.lte, lte) < 0) last.lte = lte
  }
  return { gte: ranges[0]?.gte ?? Uint8Array.of(0), lte: ranges.at(-1)?.lte ?? Uint8Array.of(0), ranges }
}
