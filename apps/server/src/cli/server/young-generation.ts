import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'
import { sizeForMemory } from '@caskade/engine'
import { isNode } from '../../node-flags.js'
import { lacksV8Flag } from './v8-flags.js'

/**
 * Size of a V8 semi-space with ample memory, which `sizeForMemory` scales down for a small memory limit. The young
 * generation has two semi-spaces.
 */
const semiSpaceBytes = 32 << 20
const growthFlag = '--semi-space-growth-factor'

/**
 * Under a small memory limit, stops V8's young generation from growing beyond 1/32 of the limit. V8 sizes the young
 * generation for the machine or container, and does not know `memory-limit-bytes`. The maximum size is fixed at
 * startup, so this function changes the growth factor instead.
 */
export function limitYoungGeneration(limitBytes: number): void {
  const bytesMax = sizeForMemory(semiSpaceBytes, limitBytes)
  const isGiven = /semi[-_]space/.test([...process.execArgv, process.env.NODE_OPTIONS].join())
  if (!isNode || isGiven || bytesMax === semiSpaceBytes || lacksV8Flag(`${growthFlag}=1`)) return
  const adjust = (): void => {
    const space = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space')!
    const factor = 2 * (space.space_used_size + space.space_available_size) > bytesMax ? 1 : 2
    setFlagsFromString(`${growthFlag}=${factor}`)
  }
  new PerformanceObserver(adjust).observe({ entryTypes: ['gc'] })
  // Starting a worker resets the growth factor, so set it again.
  process.on('worker', (worker) => worker.once('online', adjust))
  adjust()
}
