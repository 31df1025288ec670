import fs from 'node:fs'

/** The address space that this process may have (`ulimit -v`). `Infinity`: it has no limit, or none is known. */
function addressLimitBytes(): number {
  if (process.platform !== 'linux') return Infinity
  try {
    return Number(/^Max address space +(\d+)/m.exec(fs.readFileSync('/proc/self/limits', 'latin1'))?.[1] ?? Infinity)
  } catch {
    return Infinity
  }
}

/** V8 reserves up to 10 GiB of addresses for a WebAssembly instance, and ends the process if it lacks them for a new thread. */
export const areAddressesScarce = (): boolean => addressLimitBytes() < 2 ** 40
