import { readFileSync } from 'node:fs'
import { rounded, sum } from '../runner/index.js'

/** Means over some time. A latency from full cores is that of a queue for them. */
export interface MachineUse {
  /** By this process. */
  readonly senderCores: number
  /** By all processes. */
  readonly busyCores: number
  /** The share of all cores that the host of a virtual machine gave to others. */
  readonly stolenPercent: number
}

/** Of the times in /proc/stat. */
const tickMs = 10

function sample(): { atMs: number; ownMs: number; idleMs: number; stolenMs: number; cores: number } {
  const text = readFileSync('/proc/stat', 'latin1')
  const ms = text.split(/\s+/, 9).map((ticks) => Number(ticks) * tickMs)
  const { user, system } = process.cpuUsage()
  const cores = text.match(/^cpu\d/gm)!.length
  return {
    atMs: performance.now(),
    ownMs: (user + system) / 1000,
    idleMs: sum(ms.slice(4, 6)),
    stolenMs: ms[8]!,
    cores,
  }
}

/** The returned function tells the use since this call. */
export function watchMachine(): () => MachineUse {
  const before = sample()
  return () => {
    const after = sample()
    const coresOf = (field: keyof typeof after): number => (after[field] - before[field]) / (after.atMs - before.atMs)
    return {
      senderCores: rounded(coresOf('ownMs')),
      // The kernel measures idle time, but only samples busy time, and so misses short work.
      busyCores: rounded(Math.max(0, after.cores - coresOf('idleMs') - coresOf('stolenMs'))),
      stolenPercent: rounded((100 * coresOf('stolenMs')) / after.cores, 1),
    }
  }
}
