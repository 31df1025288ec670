import { getHeapStatistics } from 'node:v8'
import { sizeForMemory } from '@caskade/engine'
import { installedAllocator, startGarbageCollection } from '@caskade/engine/internal'
import { collectFloods } from '../../buffer-floods.js'
import { isNode } from '../../node-flags.js'
import { watchAnonymousBytes } from '../../resident-memory.js'
import { type MemorySample, ReclaimPolicy } from './reclaim-policy.js'

const sampleEveryMs = 250
/** The mmap and trim thresholds of malloc on a machine with ample memory. */
const [mmapBytes, trimBytes] = [8 << 20, 16 << 20]

/**
 * Periodically triggers GCs and malloc trims, so that dead buffers and free malloc blocks do not fill the memory. See
 * docs/internals/design.md#memory-is-given-back.
 */
export function reclaimMemory(limitBytes: number): void {
  const anonymousBytes = isNode ? watchAnonymousBytes() : undefined
  if (anonymousBytes === undefined) return
  collectFloods(limitBytes, anonymousBytes)
  const sample = (): MemorySample => ({
    nowMs: performance.now(),
    anonymousBytes: anonymousBytes(),
    heapBytes: getHeapStatistics().used_heap_size,
    activeMs: performance.eventLoopUtilization().active,
  })
  const allocator = installedAllocator()
  if (!hasMallocThresholds(process.env))
    allocator?.setThresholds(sizeForMemory(mmapBytes, limitBytes), sizeForMemory(trimBytes, limitBytes))
  const policy = new ReclaimPolicy(limitBytes, sample())
  const collections = new FinalizationRegistry(() => allocator?.trim())
  setInterval(() => {
    const reclaim = policy.next(sample())
    if (reclaim === 'trim') allocator?.trim()
    if (reclaim !== 'collect') return
    // Register a throwaway object. When the full GC has collected it, the registry's callback returns malloc's free
    // memory to the operating system.
    collections.register({}, undefined)
    startGarbageCollection()
  }, sampleEveryMs).unref()
}

/** Whether the operator has set malloc's thresholds in the environment. */
const hasMallocThresholds = (env: NodeJS.ProcessEnv): boolean =>
  'MALLOC_MMAP_THRESHOLD_' in env ||
  'MALLOC_TRIM_THRESHOLD_' in env ||
  /malloc\.(mmap|trim)_threshold/.test(env.GLIBC_TUNABLES ?? '')
