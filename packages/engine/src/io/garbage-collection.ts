import { areAddressesScarce } from './address-limit.js'

/**
 * Allocation size that triggers a full garbage collection, which V8 starts once a thread's buffers have grown by 64
 * MiB.
 */
const triggerBytes = 65 << 20

/**
 * Starts a full garbage collection in this thread. Unlike `gc()`, it marks incrementally while the event loop runs.
 * Node has no API for this, so the function allocates a large buffer to trigger V8. The buffer is resizable, which
 * bypasses malloc, and its pages are never touched.
 */
export function startGarbageCollection(): void {
  if (areAddressesScarce()) return
  try {
    Reflect.construct(ArrayBuffer, [triggerBytes, { maxByteLength: triggerBytes }])
  } catch {
    // If the allocation fails, V8 has already run a collection.
  }
}
