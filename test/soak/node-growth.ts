import { type Growth, growthOf, median } from './growth.js'
import { exceedsLimit, otherMappedBytesMax } from './soak-growth.js'

const levels = ['anonymousBytes', 'heapBytes', 'descriptors', 'diskBytes'] as const

/** `operations`, `evictedKeys` and the CPU times are totals since the start. */
export interface NodeSample {
  seconds: number
  operations: number
  /** Of the process that makes the load. */
  clientCpuUs: number
  nodes: Record<(typeof levels)[number] | 'mappedBytes' | 'cpuUs' | 'evictedKeys', number>[]
}

export interface NodeSoakResult {
  flat: boolean
  /** The figures that grew more than their limits, such as `node2.diskBytes`. */
  growing: string[]
  figures: Record<string, Growth>
}

/** The judged samples are cut into so many windows. In a run of 30 minutes, each spans a tooth of the journal's sawtooth. */
const windowCount = 10
/** CPU time per operation may grow by this part of its median. */
const cpuFractionMax = 0.25
/** A node is starved if its CPU time per second falls by this part. */
const starvedFraction = 0.1

/** Checks that each node levels off. The first third of the samples does not count: caches, journals and the history fill. */
export function checkNodes(samples: readonly NodeSample[]): NodeSoakResult {
  const counted = samples.slice(Math.floor(samples.length / 3))
  if (counted.length <= windowCount) throw new Error(`${samples.length} samples are too few to judge`)
  const edge = (i: number) => Math.round((i * (counted.length - 1)) / windowCount)
  const windows = Array.from({ length: windowCount }, (_, i) => counted.slice(edge(i), edge(i + 1) + 1))
  // All windows have the same work, so a machine that slows down does not bend the trend.
  const trend = (measure: (window: NodeSample[]) => number): Growth =>
    growthOf(windows.map((window, i) => ({ seconds: i, value: measure(window) })))

  const growing: string[] = []
  const metrics: NodeSoakResult['figures'] = {}
  for (const node of counted[0]!.nodes.keys()) {
    const record = (metric: string, growth: Growth, isGrowing: boolean): void => {
      const name = `node${node + 1}.${metric}`
      metrics[name] = { median: Math.round(growth.median), grown: Math.round(growth.grown) }
      if (isGrowing) growing.push(name)
    }
    for (const metric of levels) {
      // The low point of a window is what remains after a collection or compaction.
      const growth = trend((window) => Math.min(...window.map(({ nodes }) => nodes[node]![metric])))
      record(metric, growth, exceedsLimit(metric, growth))
    }

    const cpuPer = (total: 'operations' | 'clientCpuUs' | 'seconds'): Growth =>
      trend((window) => {
        const [first, last] = [window[0]!, window.at(-1)!]
        return (last.nodes[node]!.cpuUs - first.nodes[node]!.cpuUs) / (last[total] - first[total])
      })
    // Other load on the machine makes every process slower. The client's work is constant, so it serves as the reference.
    const cpu = [cpuPer('operations'), cpuPer('clientCpuUs')]
    // A node that gets less of its core does fewer operations, and its timers then weigh more on each.
    const share = cpuPer('seconds')
    const isStarved = share.grown < -starvedFraction * share.median
    record(
      'cpuUsPerOperation',
      cpu[0]!,
      !isStarved && cpu.every(({ grown, median }) => grown > cpuFractionMax * median),
    )

    const beyondFiles = windows.at(-1)!.map(({ nodes }) => nodes[node]!.mappedBytes - nodes[node]!.diskBytes)
    if (median(beyondFiles) > otherMappedBytesMax) growing.push(`node${node + 1}.mappedBytes`)
  }
  return { flat: growing.length === 0, growing, figures: metrics }
}
