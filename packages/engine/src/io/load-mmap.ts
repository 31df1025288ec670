import * as mmap from '@caskade/mmap'

export type MmapModule = typeof mmap

/**
 * Returns `@caskade/mmap`, or `undefined` if it is unavailable. The first call loads koffi, which takes about 10 ms.
 */
export const installedMmap = (): MmapModule | undefined => (mmap.available() ? mmap : undefined)
