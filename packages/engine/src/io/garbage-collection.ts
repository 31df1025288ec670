import { areAddressesScarce } from './address-limit.js'

/** V8 starts a full collection when the buffers of a thread have grown by 64 MiB. */
const triggerBytes = 65 << 20

/**
 * Starts a full garbage collection in this thread. Unlike `gc()`, it marks incrementally while the event loop runs. Node has no
 * call for that, so this allocates a buffer that V8 counts. It is resizable, which bypasses malloc, and no page of it is touched.
 */
export function startGarbageCollection(): void {
  if (areAddressesScarce()) return
  try {
    Reflect.construct(ArrayBuffer, [triggerBytes, { maxByteLength: triggerBytes }])
  } catch {
    // V8 has already collected before it refuses an allocation.
  }
}
