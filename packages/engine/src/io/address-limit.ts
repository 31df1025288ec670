import fs from 'node:fs'

/** The address space that this process may have (`ulimit -v`). `Infinity`: it has no limit, or none is known. */
export function addressLimitBytes(): number {
  if (process.platform !== 'linux') return Infinity
  try {
    return Number(/^Max address space +(\d+)/m.exec(fs.readFileSync('/proc/self/limits', 'latin1'))?.[1] ?? Infinity)
  } catch {
    return Infinity
  }
}
