import fs from 'node:fs'

/** Returns this process's address space limit (`ulimit -v`), or `Infinity` if it is unlimited or unknown. */
function addressLimitBytes(): number {
  if (process.platform !== 'linux') return Infinity
  try {
    return Number(/^Max address space +(\d+)/m.exec(fs.readFileSync('/proc/self/limits', 'latin1'))?.[1] ?? Infinity)
  } catch {
    return Infinity
  }
}

/**
 * Whether the address space is limited to less than 1 TiB. V8 reserves 2 to 8 GiB per WebAssembly instance even
 * then, and aborts the process if a new thread then finds no address space.
 */
export const areAddressesScarce = (): boolean => addressLimitBytes() < 2 ** 40
