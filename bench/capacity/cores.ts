import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { setPriority } from 'node:os'

const allowed = /^Cpus_allowed_list:\s*(.*)/m.exec(readFileSync('/proc/self/status', 'latin1'))![1]!
const numbers = allowed.split(/[,-]/)

/** The core of the measured server, that of the sender and the stand-ins, and all that this process may use. */
export const cores = { measured: numbers[0]!, others: numbers.at(-1)!, all: allowed }

/** Restricts all threads of a process, and those that they start. */
export function pin(pid: number, to: keyof typeof cores): void {
  const isPinned = (): boolean => spawnSync('taskset', ['-apc', cores[to], `${pid}`]).status === 0
  // It fails if a thread ends meanwhile.
  if (!isPinned() && !isPinned()) throw new Error(`taskset has failed for process ${pid}`)
}

/** For the sender and the stand-ins: their compiler and collector threads would add to the node's latency. */
export function favourMainThread(pid: number): void {
  for (const thread of readdirSync(`/proc/${pid}/task`).map(Number))
    try {
      if (thread !== pid) setPriority(thread, 19)
    } catch {
      // The thread has ended.
    }
}
