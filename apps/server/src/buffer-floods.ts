import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { watchUnpooledBuffers } from '@caskade/engine/internal'

/** Above `floodedShare` of the memory limit, each growth of a thread's buffers by `growthShare` of it causes a GC. */
const [floodedShare, growthShare] = [3 / 8, 1 / 16]

/** Access to a thread's buffers. */
export interface ThreadBuffers {
  /** Their size, including the dead ones. */
  bytes(): number
  /** Runs a full GC, and returns when it has ended. */
  collect(): void
}

let gc: (() => void) | undefined

const ownBuffers: ThreadBuffers = {
  bytes: () => getHeapStatistics().external_memory,
  collect() {
    if (gc === undefined) setFlagsFromString('--expose-gc')
    gc ??= runInNewContext('gc') as () => void
    gc()
  },
}

/**
 * Keeps this thread's dead buffers from exhausting the memory. V8 frees them with an incremental GC, which advances with
 * the allocations on the heap, and large values make hardly any. See docs/internals/design.md#memory-is-given-back.
 * Returns a function to call when the thread has dropped its buffers, which were alive at the last GC.
 */
export function collectFloods(limitBytes: number, anonymousBytes: () => number, buffers = ownBuffers): () => void {
  let lowBytes = buffers.bytes()
  const check = (): void => {
    const bytes = buffers.bytes()
    lowBytes = Math.min(lowBytes, bytes)
    if (bytes - lowBytes <= growthShare * limitBytes || anonymousBytes() <= floodedShare * limitBytes) return
    buffers.collect()
    lowBytes = buffers.bytes()
  }
  watchUnpooledBuffers(check)
  return () => {
    lowBytes = 0
    check()
  }
}
