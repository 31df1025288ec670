import { type OpenOptions, openStore } from '@caskade/engine'
import { descriptors, diskBytes, residentMemory } from './process-usage.js'
import type { SoakSample } from './soak-growth.js'
import { SoakLoad } from './soak-load.js'

export interface SoakOptions {
  directory: string
  open: OpenOptions
  keys: number
  seed: number
  seconds: number
  sampleEveryMs: number
  /** How often everything is flushed and compacted. */
  maintainEveryMs: number
  onSample: (sample: SoakSample) => void
}

/** Runs the load for `seconds`. Returns samples of what the process uses. */
export async function soakRun(options: SoakOptions): Promise<{ samples: SoakSample[]; operations: number }> {
  const { directory, keys, seed, seconds } = options
  const store = await openStore(directory, options.open)
  const load = new SoakLoad(store, keys, seed)
  const samples: SoakSample[] = []
  const startedAt = performance.now()
  let sampledAt = startedAt
  let maintainedAt = startedAt
  try {
    for (let now = startedAt; now - startedAt < seconds * 1000; now = performance.now()) {
      await load.round()
      // Let the event loop handle timers and messages of workers.
      await new Promise((resolve) => setImmediate(resolve))
      if (now - maintainedAt > options.maintainEveryMs) {
        maintainedAt = now
        await load.maintain()
      }
      if (now - sampledAt < options.sampleEveryMs) continue
      sampledAt = now
      globalThis.gc?.()
      const sample: SoakSample = {
        seconds: (now - startedAt) / 1000,
        ...residentMemory(process.pid, process.memoryUsage.rss()),
        heapBytes: process.memoryUsage().heapUsed,
        descriptors: descriptors(process.pid),
        handles: process.getActiveResourcesInfo().length,
        diskBytes: diskBytes(directory),
      }
      samples.push(sample)
      options.onSample(sample)
    }
  } finally {
    load.end()
    await store.close()
  }
  return { samples, operations: load.operations }
}
