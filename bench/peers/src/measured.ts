import { tableReadsBetween } from '@caskade/bench'
import type { Measurement } from './measurement.js'
import { OperationTimer } from './operation-timer.js'
import type { PeerStore } from './peer-store.js'

export type Stats = Omit<Measurement, 'subject'>

/** Runs a workload of `n` operations and measures it. The CPU time includes all threads of the process. */
export async function measured(
  bench: string,
  n: number,
  run: (timer: OperationTimer) => Promise<void>,
): Promise<Stats> {
  const timer = new OperationTimer()
  const cpu = process.cpuUsage()
  const startedAt = performance.now()
  await run(timer)
  timer.mark()
  const seconds = (performance.now() - startedAt) / 1000
  const { user, system } = process.cpuUsage(cpu)
  return {
    bench,
    n,
    opsPerSec: Math.round(n / seconds),
    ...timer.latencies(),
    cpuUsPerOp: Number(((user + system) / n).toFixed(3)),
    rssBytes: process.memoryUsage.rss(),
  }
}

/** As `measured`, for a workload with point reads. Adds their share from tables if the store counts them. */
export async function measuredReads(store: PeerStore, ...workload: Parameters<typeof measured>): Promise<Stats> {
  const before = store.readCounts?.()
  const stats = await measured(...workload)
  return { ...stats, ...tableReadsBetween(before, store.readCounts?.()) }
}

/** For operations that run many at a time: a single one has no latency. */
export function withoutLatencies({ p50Us: _p50, p99Us: _p99, p999Us: _p999, maxUs: _max, ...stats }: Stats): Stats {
  return stats
}
