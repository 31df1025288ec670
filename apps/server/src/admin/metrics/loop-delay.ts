import { monitorEventLoopDelay } from 'node:perf_hooks'

/** Event loop delay, measured as the lateness of timers in the last complete window. */
export interface LoopDelay {
  readonly p99Ms: number
  readonly maxMs: number
  stop(): void
}

const resolutionMs = 20

export function watchLoopDelay(windowMs = 5000): LoopDelay {
  const histogram = monitorEventLoopDelay({ resolution: resolutionMs })
  histogram.enable()
  let p99Ms = 0
  let maxMs = 0
  // Subtract the monitor's own timer interval, which the histogram includes.
  const inMs = (nanoseconds: number) => Math.max(0, nanoseconds / 1e6 - resolutionMs)
  const timer = setInterval(() => {
    if (histogram.count === 0) return
    p99Ms = inMs(histogram.percentile(99))
    maxMs = inMs(histogram.max)
    histogram.reset()
  }, windowMs)
  timer.unref()
  return {
    get p99Ms() {
      return p99Ms
    },
    get maxMs() {
      return maxMs
    },
    stop() {
      clearInterval(timer)
      histogram.disable()
    },
  }
}
