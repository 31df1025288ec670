import { checkRange } from './call-arguments.js'
import { errnoName } from './mmap-error.js'
import { native } from './native.js'

/** The addresses of a mapping, as plain data for another thread. The mapping must stay open while that thread uses them. */
export interface PageRange {
  readonly address: number
  readonly length: number
}

/** MADV_DONTNEED */
const dontNeed = 4
/** MADV_POPULATE_READ, since Linux 5.14. */
const populateRead = 22

/** `Mapping.populate` for any thread. */
export function populatePages(range: PageRange, start: number, length: number): boolean | undefined {
  const error = adviseOnLinux(range, start, length, populateRead)
  if (error === undefined) return true
  return error === 'EFAULT' ? false : undefined
}

/** The advice `dont-need` for any thread, on Linux. After `close` it would erase whatever has these addresses then. */
export function releasePages(range: PageRange, start: number, length: number): void {
  adviseOnLinux(range, start, length, dontNeed)
}

/** Returns the error code, if any. */
function adviseOnLinux(range: PageRange, start: number, length: number, advice: number): string | undefined {
  const calls = native('madvise')
  checkRange('madvise', start, length, range.length, 'mapping')
  if (process.platform !== 'linux') return 'ENOSYS'
  const pageOffset = (range.address + start) % calls.pageSize
  const result = calls.madvise(range.address + start - pageOffset, length === 0 ? 0 : pageOffset + length, advice)
  return result === -1 ? errnoName(calls.errno()) : undefined
}
