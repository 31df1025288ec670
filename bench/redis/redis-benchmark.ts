import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { type BenchmarkResult, parseBenchmarkCsv } from './benchmark-csv.js'

export const clients = 50
export const valueBytes = 100

/** How often and how long each load runs. */
export interface Runs {
  readonly repetitions: number
  readonly pipelines: readonly number[]
  readonly seconds: number
}

/** About as many as Redis answers in a second on a small machine. */
export const requestsPerSecond = (depth: number): number => (depth === 1 ? 70_000 : depth < 32 ? 500_000 : 800_000)

/** Sends `n` requests in pipelines of `depth`. `__rand_int__` is below `range`. It fails if a reply is an error. */
export async function redisBenchmark(
  port: number,
  args: string[],
  { depth, n, range }: { depth: number; n: number; range: number },
): Promise<BenchmarkResult> {
  const load = ['-h', '127.0.0.1', '-p', port, '-c', clients, '-d', valueBytes, '-r', range, '-P', depth, '-n', n].map(
    String,
  )
  const { stdout } = await promisify(execFile)('redis-benchmark', [...load, '--csv', ...args])
  return [...parseBenchmarkCsv(stdout).values()][0]!
}
