import type { Target } from '@caskade/client/internal'
import { ConnectionRun, type PhaseContext } from './connection-run.js'
import type { Driver } from './driver.js'
import { type IntervalStats, LatencyHistograms } from './latency-histograms.js'
import type { ConnectionPosition, OperationStream } from './operation-stream.js'
import { Random } from './random.js'
import { RunTally } from './run-tally.js'
import { closedLoop, dueCount, dueMs, openLoop, type PhaseTimes } from './schedule.js'
import type { Verifier } from './verifier.js'

const intervalMs = 1000
const checkMs = 100
const readBytes = 256 * 1024
/**
 * In a fixed-rate (open-loop) run, the dispatcher polls instead of sleeping if the next operation is due within this
 * time, because timers may fire a millisecond or more late.
 */
const pollMs = 2

export interface PhaseOptions {
  targets: readonly Target[]
  connections: number
  pipeline: number
  readBatch: number
  seed: number
  /** Operations per second across all connections (open loop). Without a rate, the phase runs as a closed loop. */
  rate?: number
  warmUpMs: number
  /**
   * Length of the phase after the warm-up. If `Infinity`, the phase runs until each connection has sent the number of
   * operations that `quotaFor` gives it.
   */
  durationMs: number
  timeoutMs: number
  /** The phase ends when no connection was possible for this long. */
  reconnectMs: number
  driverFor: (target: Target) => Driver
  streamFor: (position: ConnectionPosition) => OperationStream
  quotaFor: (position: ConnectionPosition) => number
  verifier: Verifier | undefined
  keyOf: (record: number) => string
  onInterval: (sample: Sample) => void
  /** Ends the phase early. The result covers the part that ran. */
  signal: AbortSignal
}

/** Statistics of one sampling interval, which lasts about a second. */
export interface Sample extends IntervalStats {
  /** Time from the start of the phase to the end of the interval, in milliseconds. */
  atMs: number
  /** Length of the interval, in milliseconds. */
  durationMs: number
  /** Number of errors in the interval. */
  errors: number
  /** Whether most of the interval belongs to the warm-up. */
  warmUp: boolean
}

export interface PhaseResult {
  outcome: 'complete' | 'interrupted' | 'server-gone'
  latencies: LatencyHistograms
  tally: RunTally
  samples: Sample[]
  /** Time from the end of the warm-up to the last measured reply. */
  measuredMs: number
  /** Number of operations that were due but never sent. Always 0 in a closed loop. */
  unsent: number
  /** CPU time that this process used, as a fraction of one core. */
  clientCpu: number
}

/** Runs one phase. Server failures are reported in the result, and do not reject the promise. */
export function runPhase(options: PhaseOptions): Promise<PhaseResult> {
  return new Promise((resolve) => new PhaseRun(options, resolve).begin())
}

/**
 * One phase of a run, started by `runPhase`. Owns the connections, the histograms and the timers for sampling and
 * timeouts. In an open loop, it also wakes each connection when an operation is due. The phase ends when every
 * connection has finished.
 */
class PhaseRun {
  readonly #options: PhaseOptions
  readonly #resolve: (result: PhaseResult) => void
  readonly #times: PhaseTimes = {
    startMs: Number.POSITIVE_INFINITY,
    measureFromMs: Number.POSITIVE_INFINITY,
    stopMs: Number.POSITIVE_INFINITY,
  }
  readonly #latencies = new LatencyHistograms()
  readonly #tally = new RunTally()
  readonly #samples: Sample[] = []
  readonly #connections: ConnectionRun[]
  readonly #openedMs = performance.now()
  readonly #timers: NodeJS.Timeout[] = []
  #cpuBefore = process.cpuUsage()
  #up = 0
  #downSinceMs = performance.now()
  #finished = 0
  #ended = false
  #outcome: PhaseResult['outcome'] = 'complete'
  #sampledMs = 0
  #sampledErrors = 0
  /** In an open loop, the number of the next operation to become due, counted across all connections. */
  #nextDue = 0

  constructor(options: PhaseOptions, resolve: (result: PhaseResult) => void) {
    this.#options = options
    this.#resolve = resolve
    const { connections, rate, targets } = options
    const context: PhaseContext = {
      now: () => performance.now(),
      times: this.#times,
      timeoutMs: options.timeoutMs,
      latencies: this.#latencies,
      tally: this.#tally,
      verifier: options.verifier,
      keyOf: options.keyOf,
      readBuffer: Buffer.allocUnsafeSlow(readBytes),
      onConnection: (up) => this.#onConnection(up),
      onFinished: () => {
        if (++this.#finished === connections) setImmediate(() => this.#end())
      },
    }
    this.#connections = Array.from({ length: connections }, (_, index) => {
      const position = { index, connections }
      const target = targets[index % targets.length]!
      return new ConnectionRun(context, {
        target,
        driver: options.driverFor(target),
        stream: options.streamFor(position),
        pacer: rate === undefined ? closedLoop(this.#times) : openLoop(this.#times, rate, index, connections),
        quota: options.quotaFor(position),
        pipeline: options.pipeline,
        readBatch: options.readBatch,
        random: new Random(options.seed, 0x10000 + index),
      })
    })
  }

  begin(): void {
    this.#timers.push(setInterval(() => this.#check(), checkMs))
    this.#options.signal.addEventListener('abort', this.#onAbort, { once: true })
    for (const connection of this.#connections) connection.open()
    if (this.#options.signal.aborted) this.#onAbort()
  }

  readonly #onAbort = () => {
    this.#outcome = 'interrupted'
    this.#times.stopMs = Math.min(this.#times.stopMs, performance.now())
    for (const connection of this.#connections) connection.pump()
  }

  /**
   * Counts the open connections, and starts the phase once all are up. If only some are up after a second, `#check`
   * starts the phase.
   */
  #onConnection(up: boolean): void {
    this.#up += up ? 1 : -1
    if (this.#up === 0) this.#downSinceMs = performance.now()
    if (this.#up === this.#connections.length) this.#start()
  }

  #start(): void {
    if (this.#times.startMs !== Number.POSITIVE_INFINITY) return
    const { durationMs, warmUpMs, rate } = this.#options
    const now = performance.now()
    this.#times.startMs = now
    this.#times.measureFromMs = now + warmUpMs
    this.#times.stopMs = Math.min(this.#times.stopMs, now + warmUpMs + durationMs)
    this.#cpuBefore = process.cpuUsage()
    this.#timers.push(setInterval(() => this.#sample(), intervalMs))
    if (rate === undefined) setImmediate(() => this.#pumpAll())
    else this.#dispatch(rate)
  }

  #pumpAll(): void {
    for (const connection of this.#connections) connection.pump()
  }

  /** Drives the open loop: wakes the connection of each due operation, then waits until the next operation is due. */
  #dispatch(rate: number): void {
    if (this.#ended) return
    const now = performance.now()
    const { startMs, stopMs } = this.#times
    let due = dueMs(startMs, rate, this.#nextDue)
    while (due <= now) {
      this.#connections[this.#nextDue % this.#connections.length]!.pump()
      due = dueMs(startMs, rate, ++this.#nextDue)
    }
    if (due >= stopMs) return
    const waitMs = due - performance.now()
    if (waitMs < pollMs) setImmediate(() => this.#dispatch(rate))
    else setTimeout(() => this.#dispatch(rate), Math.floor(waitMs - pollMs / 2))
  }

  #check(): void {
    const now = performance.now()
    const { startMs, stopMs } = this.#times
    if (startMs === Number.POSITIVE_INFINITY && this.#up > 0 && now - this.#openedMs > 1000) this.#start()
    for (const connection of this.#connections) connection.check()
    if (this.#up === 0 && now - this.#downSinceMs > this.#options.reconnectMs && now < stopMs) {
      this.#outcome = 'server-gone'
      this.#stopAll('server gone', `no connection for ${Math.round(now - this.#downSinceMs)} ms`)
    } else if (now > stopMs + this.#options.timeoutMs) this.#stopAll('unanswered', 'no reply by the end of the phase')
  }

  #stopAll(kind: string, message: string): void {
    for (const connection of this.#connections) connection.stop(kind, message)
  }

  #sample(): void {
    const now = performance.now()
    const { startMs, measureFromMs } = this.#times
    const errors = this.#tally.errorCount
    const atMs = now - startMs
    const sample: Sample = {
      ...this.#latencies.tick(),
      atMs,
      durationMs: atMs - this.#sampledMs,
      errors: errors - this.#sampledErrors,
      warmUp: now - (atMs - this.#sampledMs) / 2 < measureFromMs,
    }
    this.#sampledMs = atMs
    this.#sampledErrors = errors
    this.#samples.push(sample)
    this.#options.onInterval(sample)
  }

  #end(): void {
    if (this.#ended) return
    this.#ended = true
    for (const timer of this.#timers) clearInterval(timer)
    this.#options.signal.removeEventListener('abort', this.#onAbort)
    const now = performance.now()
    const { measureFromMs, startMs } = this.#times
    const started = startMs !== Number.POSITIVE_INFINITY
    if (started) {
      const wallMs = Math.max(1, now - startMs)
      const cpu = process.cpuUsage(this.#cpuBefore)
      const sent = this.#connections.reduce((sum, connection) => sum + connection.sent, 0)
      const { rate } = this.#options
      // A very short last interval would give a meaningless sample, so only add its latencies to the totals.
      if (now - startMs - this.#sampledMs > intervalMs / 4) this.#sample()
      else this.#latencies.tick()
      this.#resolve({
        outcome: this.#outcome,
        latencies: this.#latencies,
        tally: this.#tally,
        samples: this.#samples,
        measuredMs: Math.max(0, this.#tally.lastMeasuredMs - measureFromMs),
        unsent: rate === undefined ? 0 : Math.max(0, Math.min(this.#quota(), dueCount(this.#times, rate, now)) - sent),
        clientCpu: (cpu.user + cpu.system) / 1000 / wallMs,
      })
      return
    }
    this.#resolve({
      outcome: this.#outcome === 'complete' ? 'server-gone' : this.#outcome,
      latencies: this.#latencies,
      tally: this.#tally,
      samples: [],
      measuredMs: 0,
      unsent: 0,
      clientCpu: 0,
    })
  }

  /** Returns the number of operations in the phase, warm-up included. May be `Infinity`. */
  #quota(): number {
    const { connections, quotaFor, rate = 0, warmUpMs } = this.#options
    let quota = (rate * warmUpMs) / 1000
    for (let index = 0; index < connections; index++) quota += quotaFor({ index, connections })
    return quota
  }
}
