import { readdirSync, readFileSync } from 'node:fs'
import { getPriority, setPriority } from 'node:os'
import { isNode } from '../../node-flags.js'

/** Nice value for V8's compiler thread, the same as that of the flush and compaction threads. */
const niceness = 10
const checkIntervalMs = 5000

/** Returns the user-mode CPU time of the main thread, in milliseconds. */
const userMs = (): number => process.threadCpuUsage().user / 1000

/** Returns the name of one of this process's threads, or `undefined` if it has ended. */
function nameOf(thread: number): string | undefined {
  try {
    return readFileSync(`/proc/self/task/${thread}/comm`, 'latin1').trimEnd()
  } catch {
    return undefined
  }
}

/**
 * Lowers the priority of V8's compiler thread once the main thread has used `afterCpuMs` of CPU time, by when the hot
 * code is compiled. See docs/internals/design.md#tail-latency.
 */
export function lowerCompilerPriority(afterCpuMs = 10_000): void {
  if (!isNode || process.platform !== 'linux') return
  const timer = setInterval(check, checkIntervalMs).unref()
  check()

  function check(): void {
    try {
      if (userMs() < afterCpuMs) return
      for (const thread of readdirSync('/proc/self/task').map(Number))
        if (nameOf(thread) === 'node-V8Worker' && getPriority(thread) < niceness) setPriority(thread, niceness)
    } catch {
      // A sandbox may hide /proc or forbid changing priorities. The node also works at the default priority.
    }
    clearInterval(timer)
  }
}
