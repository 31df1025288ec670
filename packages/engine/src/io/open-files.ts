import fs from 'node:fs'
import { devNull } from 'node:os'
import { CaskadeError } from '../errors/errors.js'

/** This process's use of file descriptors, including sockets and those of all its threads. */
export interface OpenFiles {
  /** The limit (`ulimit -n`), or `Infinity` if there is none or it cannot be read. */
  readonly limit: number
  /** The number in use, or `undefined` if the system does not report it. */
  readonly open: number | undefined
}

/** Descriptors that must be free before a thread starts or a module loads. Each needs fewer than half of them. */
const spareFilesMin = 12

const isExhaustion = (error: unknown): boolean =>
  ['EMFILE', 'ENFILE'].includes((error as NodeJS.ErrnoException).code ?? '')

let knownLimit: number | undefined

/**
 * Reads the limit and the number of open files. Reading the limit needs a descriptor itself. If none is free, the
 * result is the number in use, because the limit may have been lowered.
 */
export function measureOpenFiles(): OpenFiles {
  const open = countOpenFiles()
  try {
    const limits = fs.readFileSync('/proc/self/limits', 'latin1')
    knownLimit = Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Infinity)
  } catch (error) {
    knownLimit ??= reportedLimit()
    if (isExhaustion(error) && knownLimit < Infinity)
      return { limit: Math.min(knownLimit, open ?? Infinity), open: open ?? knownLimit }
  }
  return { limit: knownLimit, open }
}

/** Reads the limit from Node's diagnostic report, on systems without /proc. That takes about 10 ms. */
function reportedLimit(): number {
  if (process.platform === 'win32') return Infinity
  try {
    const report = process.report as typeof process.report & { excludeNetwork: boolean }
    const { excludeNetwork } = report
    // Without this setting, the report looks up the host name of every socket's peer.
    report.excludeNetwork = true
    try {
      const { userLimits } = report.getReport() as { userLimits: { open_files: { soft: number | 'unlimited' } } }
      return Number(userLimits.open_files.soft) || Infinity
    } finally {
      report.excludeNetwork = excludeNetwork
    }
  } catch {
    return Infinity
  }
}

function countOpenFiles(): number | undefined {
  try {
    if (process.platform !== 'linux') return fs.readdirSync('/dev/fd').length
    // Since Linux 6.2, the size of this directory is its number of entries. Before, it is 0.
    return fs.statSync('/proc/self/fd').size || fs.readdirSync('/proc/self/fd').length
  } catch {
    return undefined
  }
}

/**
 * Throws `CASKADE_EXHAUSTED` unless enough descriptors are free to start a thread or load a module. `action` completes
 * "cannot …". Node does not fully recover from running out during either: a thread that fails to start can leak a
 * descriptor, and a `package.json` that could not be opened counts as absent until the process ends.
 */
export function requireSpareFiles(action: string): void {
  const opened: number[] = []
  try {
    while (opened.length < spareFilesMin) opened.push(fs.openSync(devNull, 'r'))
  } catch (cause) {
    if (isExhaustion(cause))
      throw new CaskadeError(
        'CASKADE_EXHAUSTED',
        `cannot ${action}: too many files are open; try again later, or raise the limit of open files (ulimit -n)`,
        { cause },
      )
  } finally {
    for (const fd of opened) fs.closeSync(fd)
  }
}
