import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'

/** Bytes that the files of a directory take on disk. Sparse files take less than their length. */
export function diskBytes(directory: string, suffix = ''): number {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith(suffix))
    .reduce(
      (sum, entry) =>
        sum + (statSync(join(entry.parentPath, entry.name), { throwIfNoEntry: false })?.blocks ?? 0) * 512,
      0,
    )
}

/**
 * Resident memory of this process. `anonymous` is the part that is not mapped files: heap, buffers, stacks (0 on other
 * systems than Linux).
 */
export const residentBytes = (): { rss: number; anonymous: number } => ({
  rss: process.memoryUsage.rss(),
  anonymous: anonymousBytesOf(process.pid),
})

export function anonymousBytesOf(pid: number): number {
  if (process.platform !== 'linux') return 0
  return 1024 * Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1] ?? 0)
}

/** Processor time of this process in milliseconds: of all threads, and of the main thread. Needs Linux. */
export function threadTimes(): { allMs: number; mainMs: number } {
  // This call also makes the kernel update the figure of the calling thread.
  const { user, system } = process.cpuUsage()
  const [mainNs] = readFileSync(`/proc/self/task/${process.pid}/schedstat`, 'latin1').split(' ')
  return { allMs: (user + system) / 1000, mainMs: Number(mainNs) / 1e6 }
}

export interface Elapsed {
  us: number
  /** Processor time of all threads. */
  cpuUs: number
}

export async function timed(run: () => unknown): Promise<Elapsed> {
  const [cpu, startMs] = [process.cpuUsage(), performance.now()]
  await run()
  const us = (performance.now() - startMs) * 1000
  const { user, system } = process.cpuUsage(cpu)
  return { us, cpuUs: user + system }
}
