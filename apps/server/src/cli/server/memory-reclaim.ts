import { openSync, readSync } from 'node:fs'
import { getHeapStatistics } from 'node:v8'
import { sizeForMemory } from '@caskade/engine'
import { installedAllocator, startGarbageCollection } from '@caskade/engine/internal'
import { isNode } from '../../node-flags.js'
import { type MemorySample, ReclaimPolicy } from './reclaim-policy.js'

const sampleEveryMs = 250
/** The mmap and trim thresholds of malloc on a machine with ample memory. */
const [mmapBytes, trimBytes] = [8 << 20, 16 << 20]

/**
 * Periodically triggers GCs and malloc trims, so that dead buffers and free malloc blocks do not fill the memory. See
 * docs/internals/design.md#memory-is-given-back.
 */
export function reclaimMemory(limitBytes: number): void {
  const sample = isNode ? openSampler() : undefined
  if (sample === undefined) return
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

/**
 * Returns a function that samples memory use, or `undefined` if there is no /proc. The status file stays open, so that
 * sampling still works when file descriptors run out.
 */
function openSampler(): (() => MemorySample) | undefined {
  let fd: number
  try {
    fd = openSync('/proc/self/status', 'r')
  } catch {
    return undefined
  }
  const buffer = Buffer.alloc(8192)
  const anonymousBytes = (): number => {
    try {
      const status = buffer.toString('latin1', 0, readSync(fd, buffer, 0, buffer.length, 0))
      return 1024 * Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1] ?? 0)
    } catch {
      // The read can fail when the kernel is out of memory. One missing sample is harmless.
      return 0
    }
  }
  return () => ({
    nowMs: performance.now(),
    anonymousBytes: anonymousBytes(),
    heapBytes: getHeapStatistics().used_heap_size,
    activeMs: performance.eventLoopUtilization().active,
  })
}
