import { checkRange } from './call-arguments.js'
import { errnoName } from './mmap-error.js'
import { native } from './native.js'

/**
 * A mapping's address range, as plain data that can be sent to another thread. The mapping must stay open while that
 * thread uses the range.
 */
export interface PageRange {
  /** The virtual address of the mapping's first byte. */
  readonly address: number
  /** Length of the mapping, in bytes. */
  readonly length: number
}

/** MADV_DONTNEED */
const dontNeed = 4
/** MADV_POPULATE_READ, since Linux 5.14. */
const populateRead = 22

/**
 * Loads the pages in a mapping's bytes `[start, start + length)`, like `Mapping.populate`, but from any thread. Returns
 * `true` on success, and `false` if accessing a page would cause SIGBUS. Returns `undefined` if the result is unknown,
 * as on systems other than Linux 5.14 or later.
 * @throws `EINVAL` if the bytes are outside the mapping.
 */
export function populatePages(range: PageRange, start: number, length: number): boolean | undefined {
  const error = adviseOnLinux(range, start, length, populateRead)
  if (error === undefined) return true
  return error === 'EFAULT' ? false : undefined
}

/**
 * Drops the pages in a mapping's bytes `[start, start + length)` from memory, like the advice `'dont-need'`, but from
 * any thread. It has an effect only on Linux. The mapping must still be open: after `close`, this call would erase
 * whatever memory then occupies those addresses.
 * @throws `EINVAL` if the bytes are outside the mapping.
 */
export function releasePages(range: PageRange, start: number, length: number): void {
  adviseOnLinux(range, start, length, dontNeed)
}

/** Calls madvise. Returns the error code, or `undefined` on success. Outside Linux, it returns `ENOSYS`. */
function adviseOnLinux(range: PageRange, start: number, length: number, advice: number): string | undefined {
  const calls = native('madvise')
  checkRange('madvise', start, length, range.length, 'mapping')
  if (process.platform !== 'linux') return 'ENOSYS'
  const pageOffset = (range.address + start) % calls.pageSize
  const result = calls.madvise(range.address + start - pageOffset, length === 0 ? 0 : pageOffset + length, advice)
  return result === -1 ? errnoName(calls.errno()) : undefined
}
