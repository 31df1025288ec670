import { openSync, readSync } from 'node:fs'
import { getHeapStatistics } from 'node:v8'
import { sizeForMemory } from '@caskade/engine'
import { installedAllocator, startGarbageCollection } from '@caskade/engine/internal'
import { isNode } from '../node-flags.js'
import { type MemorySample, ReclaimPolicy } from './reclaim-policy.js'

const sampleEveryMs = 250
/** The thresholds of malloc where memory is ample. */
const [mmapBytes, trimBytes] = [8 << 20, 16 << 20]

/** Keeps dead buffers and malloc's free blocks from filling the memory. See docs/design.md#memory-is-given-back. */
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
    // Only a full collection reports that a registered object is gone.
    collections.register({}, undefined)
    startGarbageCollection()
  }, sampleEveryMs).unref()
}

/** Whether the operator has set them. */
const hasMallocThresholds = (env: NodeJS.ProcessEnv): boolean =>
  'MALLOC_MMAP_THRESHOLD_' in env ||
  'MALLOC_TRIM_THRESHOLD_' in env ||
  /malloc\.(mmap|trim)_threshold/.test(env.GLIBC_TUNABLES ?? '')

/** The file stays open, so that sampling works when descriptors run out. `undefined`: this system has no /proc. */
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
      // The kernel is out of memory. The node works without this sample.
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
