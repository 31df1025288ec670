import { type Runtime, realRuntime } from '@caskade/engine/internal'
import { onTestFinished } from 'vitest'
import { createLog, type Log } from '../log/log-file.js'

/** Returns a log that keeps its lines, without their time and process id, until the test ends. */
export function recordedLog(
  runtime: Runtime = realRuntime,
  hidesData = false,
): Log & { lines: Record<string, unknown>[] } {
  const lines: Record<string, unknown>[] = []
  const log = createLog({
    level: 'silent',
    runtime,
    hidesData,
    onLine: ({ time: _time, pid: _pid, ...line }) => lines.push(line),
  })
  onTestFinished(log.close)
  return { ...log, lines }
}
