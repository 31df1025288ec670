import { yieldCpu } from '../tools/cpu-yield.js'
import type { Descriptor } from './descriptor.js'
import { installedMmap } from './load-mmap.js'

/** Gives the kernel a hint about reads through a descriptor. Does nothing where that is not supported. */
export function adviseFile(file: Descriptor, advice: 'random' | 'will-need', offset = 0, length = 0): void {
  if (file.isOpen) installedMmap()?.adviseFile(file.fd, advice, offset, length)
}

/** Linux reads only a device's maximum readahead for one request, which is this little on some disks. */
const requestBytesMax = 128 << 10

/** Splits a `will-need` hint into requests that the kernel serves in full. */
export function inReadaheadRequests(
  offset: number,
  length: number,
  request: (offset: number, length: number) => void,
): void {
  for (let done = 0; done < length; done += requestBytesMax) {
    yieldCpu()
    request(offset + done, Math.min(requestBytesMax, length - done))
  }
}
