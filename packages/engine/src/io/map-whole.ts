import type { Mapping } from '@caskade/mmap'
import { isProcessDedicated } from '../dedicated-process.js'
import type { Descriptor } from './descriptor.js'
import type { MmapModule } from './load-mmap.js'

/**
 * Maps a whole file. `undefined`: that is not possible, because the file is empty, its file system does not map files,
 * or the process can have no more mappings. The caller then reads this file without a mapping.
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

/** Arrays that remain read zeros. Detaching them would slow all typed arrays: docs/design.md. */
export function unmap(mapping: Mapping): void {
  mapping.close({ detach: false })
}
