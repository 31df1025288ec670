import { readdirSync, readFileSync } from 'node:fs'
import { getPriority, setPriority } from 'node:os'
import { isNode } from '../node-flags.js'

/** The same as that of flushes and compactions. */
const niceness = 10
const checkIntervalMs = 5000

/** The CPU time of a thread of this process in user mode. */
const userMsOf = (thread: number): number =>
  10 * Number(readFileSync(`/proc/self/task/${thread}/stat`, 'latin1').split(') ').at(-1)!.split(' ')[11])

/**
 * Lowers the priority of V8's compiler thread once the main thread has run for `afterCpuMs`, when its hot code is compiled.
 * Call it before any worker is started. See docs/design.md#tail-latency.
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
      // Node 20 does not name its threads. The others from its start only wait, or make system calls.
      const [compiler] = threads.filter((id) => id !== process.pid).sort((a, b) => userMsOf(b) - userMsOf(a))
      if (compiler !== undefined && getPriority(compiler) < niceness) setPriority(compiler, niceness)
    } catch {
      // A sandbox may hide /proc or forbid the call. The node works without it.
    }
    clearInterval(timer)
  }
}
