import type { Mapping } from '@caskade/mmap'
import { isProcessDedicated } from '../tools/dedicated-process.js'
import type { Descriptor } from './descriptor.js'
import type { MmapModule } from './load-mmap.js'

/**
 * Maps an entire file. Returns `undefined` if the file is empty, its file system does not support mapping, or the
 * process has reached its mapping limit. The caller then falls back to system calls.
 */
export function mapWhole(
  mmap: MmapModule,
  file: Descriptor,
  size: number,
  access: 'read' | 'write',
): Mapping | undefined {
  if (size === 0) return undefined
  try {
    return mmap.map(file.fd, { access, length: size, pooled: isProcessDedicated() })
  } catch (error) {
    if (error instanceof mmap.MmapError) return undefined
    throw error
  }
}

/**
 * Unmaps a file but does not detach its ArrayBuffer, because detaching any buffer slows down all typed arrays (see
 * docs/internals/design.md). Views of the unmapped file then read zeros.
 */
export function unmap(mapping: Mapping): void {
  mapping.close({ detach: false })
}
