import { readdirSync, readFileSync } from 'node:fs'
import { getPriority, setPriority } from 'node:os'
import { isNode } from '../../node-flags.js'

/** Nice value for V8's compiler thread, the same as that of the flush and compaction threads. */
const niceness = 10
const checkIntervalMs = 5000

/** Returns the user-mode CPU time of one of this process's threads, in milliseconds. */
const userMsOf = (thread: number): number =>
  10 * Number(readFileSync(`/proc/self/task/${thread}/stat`, 'latin1').split(') ').at(-1)!.split(' ')[11])

/**
 * Lowers the priority of V8's compiler thread once the main thread has used `afterCpuMs` of CPU time, by when the hot
 * code is compiled. Must be called before any worker is started. See docs/design.md#tail-latency.
 */
export function lowerCompilerPriority(afterCpuMs = 10_000): void {
  if (!isNode || process.platform !== 'linux') return
  let threads: number[] | undefined
  const timer = setInterval(check, checkIntervalMs).unref()
  check()

  function check(): void {
    try {
      threads ??= readdirSync('/proc/self/task').map(Number)
      if (userMsOf(process.pid) < afterCpuMs) return
      // Node 20 does not name its threads, so identify the compiler as the background thread with the most user CPU
      // time. The other threads that exist at startup only wait or make system calls.
      const [compiler] = threads.filter((id) => id !== process.pid).sort((a, b) => userMsOf(b) - userMsOf(a))
      if (compiler !== undefined && getPriority(compiler) < niceness) setPriority(compiler, niceness)
    } catch {
      // A sandbox may hide /proc or forbid changing priorities. The node also works at the default priority.
    }
    clearInterval(timer)
  }
}
