import { readFileSync } from 'node:fs'

/** Processor time of this process in milliseconds: of all threads, and of the main thread. Needs Linux. */
export function threadTimes(): { allMs: number; mainMs: number } {
  // This call also makes the kernel update the figure of the calling thread.
  const { user, system } = process.cpuUsage()
  const [mainNs] = readFileSync(`/proc/self/task/${process.pid}/schedstat`, 'latin1').split(' ')
  return { allMs: (user + system) / 1000, mainMs: Number(mainNs) / 1e6 }
}
