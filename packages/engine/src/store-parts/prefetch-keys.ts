import { copyBytes } from '../bytes/copy-bytes.js'
import type { Store } from '../interface/store.js'
import { diskReads } from './disk-miss.js'
import { withPlainReads } from './plain-reads.js'

/** Keys per prefetch batch. The prefetched data must stay in the CPU cache until it is read. */
export const keysPerPrefetch = 32

const bytes = Buffer.allocUnsafeSlow(keysPerPrefetch * 512)
const bounds = new Int32Array(2 * keysPerPrefetch)

/**
 * Prefetches keys in batches during a loop over `keys`. Call it before reading each `keys[index]`. Strings are encoded
 * as UTF-8. Very long and invalid keys are skipped, and the read reports any error.
 */
export function prefetchAt(store: Partial<Pick<Store, 'prefetch'>>, keys: readonly unknown[], index: number): void {
  if (index % keysPerPrefetch === 0) prefetchFrom(store, keys, index)
}

/** Prefetches the keys from `index` to the end of their batch. */
function prefetchFrom(store: Partial<Pick<Store, 'prefetch'>>, keys: readonly unknown[], index: number): void {
  const batchEnd = Math.min(keys.length, index + keysPerPrefetch - (index % keysPerPrefetch))
  if (batchEnd - index < 2 || store.prefetch === undefined) return
  let count = 0
  let end = 0
  for (let i = index; i < batchEnd; i++) {
    const key = keys[i]
    bounds[2 * count] = end
    if (typeof key === 'string' && end + 3 * key.length <= bytes.length) end = writeText(key, end)
    else if (key instanceof Uint8Array && end + key.length <= bytes.length)
      end = copyBytes(key, 0, key.length, bytes, end)
    else continue
    bounds[2 * count++ + 1] = end
  }
  store.prefetch(bytes, bounds, count)
}

/** Whether `prefetchPlainAt` has not prefetched the current batch yet. */
let isDeferred = false

/**
 * Like `prefetchAt`, for the plain reads of `AsyncReads.many`. After a pause, its first reads check that their pages are
 * in memory, which rules out a prefetch. The rest of their batch is prefetched once the checks have ended.
 */
export function prefetchPlainAt(
  store: Partial<Pick<Store, 'prefetch'>>,
  keys: readonly unknown[],
  index: number,
): void {
  if (index % keysPerPrefetch !== 0 && !isDeferred) return
  isDeferred = diskReads.checksLoaded
  if (!isDeferred) withPlainReads(true, () => prefetchFrom(store, keys, index))
}

/** Prefetches one batch of keys, prepending `prefix` to each. */
export function prefetchPrefixed(
  store: Partial<Pick<Store, 'prefetch'>>,
  prefix: Uint8Array,
  source: Uint8Array,
  sourceBounds: Int32Array,
  sourceCount: number,
): void {
  let count = 0
  let end = 0
  for (let i = 0; i < Math.min(sourceCount, keysPerPrefetch); i++) {
    const keyStart = sourceBounds[2 * i]!
    const keyEnd = sourceBounds[2 * i + 1]!
    if (end + prefix.length + keyEnd - keyStart > bytes.length) continue
    bounds[2 * count] = end
    end = copyBytes(source, keyStart, keyEnd, bytes, copyBytes(prefix, 0, prefix.length, bytes, end))
    bounds[2 * count++ + 1] = end
  }
  store.prefetch?.(bytes, bounds, count)
}

/**
 * Writes `text` to the scratch buffer, and returns the end offset. For short ASCII keys, the loop is faster than a
 * native call.
 */
function writeText(text: string, start: number): number {
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i)
    if (unit > 0x7f || text.length > 32) return start + bytes.write(text, start)
    bytes[start + i] = unit
  }
  return start + text.length
}
