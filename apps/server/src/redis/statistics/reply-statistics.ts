import type { Command } from '../command.js'

/** Upper bounds of the latency buckets, in milliseconds. One further bucket counts all longer latencies. */
const boundsMs = [0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 1000, 2500, 10_000]
/**
 * Offset of the latency sum within a command's entries in `#latencies`, which begin with the histogram's bucket counts.
 */
const sumAt = boundsMs.length + 1
const rowLength = sumAt + 1
/** Maximum number of distinct error codes. Scripts can reply with any code. */
const errorCodesMax = 128
/**
 * Error codes that indicate a server failure. Their counters start at 0, so that Prometheus sees the first increase.
 */
const serverErrorCodes = ['ERR', 'TRYAGAIN', 'UNCERTAIN', 'MISCONF']

/**
 * Classifies a command for the latency metrics. Only `read` and `write` commands are expected to be fast: the others
 * block at the client's request, or may work on all keys.
 */
export function latencyKindOf(command: Command | undefined): 'read' | 'write' | 'blocking' | 'other' {
  if (command?.blocking !== undefined) return 'blocking'
  if (command?.runOnKeys === undefined) return command?.name === 'exec' ? 'write' : 'other'
  return command.isWrite ? 'write' : 'read'
}

export interface LatencyHistogram {
  count: number
  seconds: number
  /** Upper bound and cumulative count of each bucket. */
  upTo: [seconds: number, count: number][]
}

/** Errors and latencies of the replies to this node's clients, by command number. */
export class ReplyStatistics {
  /** The command number under which all unknown commands are counted. */
  readonly unknown: number
  readonly failed: Float64Array
  readonly rejected: Float64Array
  readonly errorsByCode = new Map<string, number>()
  readonly #latencies: Float64Array

  constructor(commands: number) {
    this.unknown = commands
    this.failed = new Float64Array(commands + 1)
    this.rejected = new Float64Array(commands + 1)
    this.#latencies = new Float64Array((commands + 1) * rowLength)
    this.reset()
  }

  addLatency(command: number, ms: number, count: number): void {
    let bucket = 0
    while (bucket < boundsMs.length && ms > boundsMs[bucket]!) bucket++
    this.#latencies[command * rowLength + bucket]! += count
    this.#latencies[command * rowLength + sumAt]! += count * ms
  }

  addError(command: number, code: string, isRejected: boolean): void {
    const { errorsByCode } = this
    const byCommand = isRejected ? this.rejected : this.failed
    byCommand[command]!++
    if (errorsByCode.has(code) || (errorsByCode.size < errorCodesMax && /^[\w-]{1,32}$/.test(code)))
      errorsByCode.set(code, (errorsByCode.get(code) ?? 0) + 1)
  }

  latency(command: number): LatencyHistogram {
    const row = this.#latencies.subarray(command * rowLength)
    let count = 0
    const upTo = boundsMs.map((ms, bucket): [number, number] => {
      count += row[bucket]!
      return [ms / 1000, count]
    })
    return { count: count + row[boundsMs.length]!, seconds: row[sumAt]! / 1000, upTo }
  }

  reset(): void {
    for (const counts of [this.failed, this.rejected, this.#latencies]) counts.fill(0)
    this.errorsByCode.clear()
    for (const code of serverErrorCodes) this.errorsByCode.set(code, 0)
  }
}
