import { type Growth, growthOf, type Sample } from './growth.js'

export const soakMetrics = ['anonymousBytes', 'heapBytes', 'descriptors', 'handles', 'diskBytes'] as const
export type SoakMetric = (typeof soakMetrics)[number]
/** `mappedBytes`: resident pages of mapped files. The kernel takes them back when it needs memory, so they may grow. */
export type SoakSample = { seconds: number; mappedBytes: number } & Record<SoakMetric, number>

/** Other mapped files: programs, libraries, and removed files that a scan still reads. */
export const otherMappedBytesMax: number = 96 << 20

/** A figure may grow by `part` of its median plus `extra`. */
const limits: Readonly<Record<SoakMetric, { part: number; extra: number }>> = {
  anonymousBytes: { part: 0.1, extra: 16 << 20 },
  heapBytes: { part: 0.1, extra: 8 << 20 },
  descriptors: { part: 0, extra: 8 },
  handles: { part: 0, extra: 4 },
  diskBytes: { part: 0.2, extra: 32 << 20 },
}

export const exceedsLimit = (metric: SoakMetric, { median, grown }: Growth): boolean =>
  grown > limits[metric].part * median + limits[metric].extra

export interface SoakResult {
  /** Nothing grew more than its limit. */
  flat: boolean
  /** The figures that grew more than their limits. */
  growing: (SoakMetric | 'mappedBytes')[]
  figures: Record<SoakMetric, Growth>
}

/** Checks whether figures have grown. The first fifth of the run does not count: caches fill and code is compiled. */
export function checkSoak(samples: readonly SoakSample[]): SoakResult {
  const counted = samples.slice(Math.floor(samples.length / 5))
  const metrics = Object.fromEntries(
    soakMetrics.map((metric) => {
      const series = counted.map((sample): Sample => ({ seconds: sample.seconds, value: sample[metric] }))
      const { median, grown } = growthOf(series)
      return [metric, { median: Math.round(median), grown: Math.round(grown) }]
    }),
  ) as Record<SoakMetric, Growth>
  const growing: SoakResult['growing'] = soakMetrics.filter((metric) => exceedsLimit(metric, metrics[metric]))
  // More is mapped than there are files: some mappings of removed files were not closed.
  if (counted.some(({ mappedBytes, diskBytes }) => mappedBytes > diskBytes + otherMappedBytesMax))
    growing.push('mappedBytes')
  return { flat: growing.length === 0, growing, figures: metrics }
}
