import { readFileSync } from 'node:fs'

interface IoCounters {
  /** Bytes that this process has read from the disk. */
  readBytes: number
  /** Bytes of the page cache that this process has made dirty. */
  writtenBytes: number
  /** Page faults for which the main thread has waited for the disk. */
  loopFaults: number
}

/** Needs Linux. */
export function ioCounters(): IoCounters {
  const io = readFileSync('/proc/self/io', 'latin1')
  const field = (name: string): number => Number(new RegExp(`^${name}: (\\d+)`, 'm').exec(io)![1])
  const afterName = readFileSync(`/proc/self/task/${process.pid}/stat`, 'latin1').split(') ').at(-1)!
  return {
    readBytes: field('read_bytes'),
    writtenBytes: field('write_bytes'),
    loopFaults: Number(afterName.split(' ')[9]),
  }
}
