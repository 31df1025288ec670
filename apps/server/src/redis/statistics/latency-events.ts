const samplesMax = 160

export interface LatencySample {
  timeSeconds: number
  milliseconds: number
}

export interface LatencyEvent {
  samples: LatencySample[]
  maxMs: number
}

/** The latest slow events of each kind, for LATENCY. As in Redis, only the slowest sample of each second is kept. */
export class LatencyEvents {
  /** Minimum duration of a slow event, in milliseconds. 0 disables recording. */
  threshold = 0
  readonly events = new Map<string, LatencyEvent>()

  add(name: string, milliseconds: number, timeSeconds: number): void {
    const event = this.events.getOrInsertComputed(name, () => ({ samples: [], maxMs: 0 }))
    event.maxMs = Math.max(event.maxMs, milliseconds)
    const last = event.samples.at(-1)
    if (last?.timeSeconds === timeSeconds) {
      last.milliseconds = Math.max(last.milliseconds, milliseconds)
      return
    }
    event.samples.push({ timeSeconds, milliseconds })
    if (event.samples.length > samplesMax) event.samples.shift()
  }
}
