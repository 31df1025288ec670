import type { Descriptor } from './descriptor.js'
import { installedMmap } from './load-mmap.js'

/** Gives the kernel a hint about reads through a descriptor. Does nothing where that is not supported. */
export function adviseFile(file: Descriptor, advice: 'random' | 'will-need', offset = 0, length = 0): void {
  if (file.isOpen) installedMmap()?.adviseFile(file.fd, advice, offset, length)
}
