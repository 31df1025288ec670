import { existsSync, readFileSync } from 'node:fs'

const path = '/proc/self/schedstat'
const readEveryMs = 2

/** Total time for which the main thread was runnable but waited for a CPU. Always 0 on systems other than Linux. */
const waitedMs = (): number => (existsSync(path) ? Number(readFileSync(path, 'utf8').split(' ')[1]) / 1e6 : 0)

/**
 * Makes `performance.now` stand still while this process waits for a CPU, until the result is disposed. A deadline then
 * measures the work and pauses of the code under test, and not the load on the machine.
 */
export function useCoreClock(): Disposable {
  const real = performance.now.bind(performance)
  const waitedBeforeMs = waitedMs()
  let [lostMs, readAtMs, latestMs] = [0, 0, 0]
  performance.now = () => {
    const nowMs = real()
    if (nowMs - readAtMs > readEveryMs) [lostMs, readAtMs] = [waitedMs() - waitedBeforeMs, nowMs]
    latestMs = Math.max(latestMs, nowMs - lostMs)
    return latestMs
  }
  return { [Symbol.dispose]: () => void Reflect.deleteProperty(performance, 'now') }
}
