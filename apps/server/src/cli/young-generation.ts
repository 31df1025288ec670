import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'
import { sizeForMemory } from '@caskade/engine'
import { isNode } from '../node-flags.js'

/** The size of a semi-space that `sizeForMemory` scales down. The young generation has two. */
const semiSpaceBytes = 32 << 20
/** That of Node 24. V8 prints an error for a flag that it does not have, so later versions are left alone. */
const lastKnownV8 = 13

/**
 * Stops V8's young generation from growing once it has a 32nd of a small memory limit. V8 sizes it for the machine or container, and
 * knows nothing of `memory-limit-bytes`. Its maximum is fixed at the start, but its growth factor can change.
 */
export function limitYoungGeneration(limitBytes: number): void {
  const bytesMax = sizeForMemory(semiSpaceBytes, limitBytes)
  const isGiven = /semi[-_]space/.test([...process.execArgv, process.env.NODE_OPTIONS].join())
  if (!isNode || isGiven || bytesMax === semiSpaceBytes || Number.parseInt(process.versions.v8, 10) > lastKnownV8)
    return
  const adjust = (): void => {
    const space = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space')!
    const factor = 2 * (space.space_used_size + space.space_available_size) > bytesMax ? 1 : 2
    setFlagsFromString(`--semi-space-growth-factor=${factor}`)
  }
  new PerformanceObserver(adjust).observe({ entryTypes: ['gc'] })
  // The start of a worker resets the factor.
  process.on('worker', (worker) => worker.once('online', adjust))
  adjust()
}
