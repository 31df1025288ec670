/** Shared buffers smaller than this hold only flags, so they are ignored when accounting for memory use. */
const countedBytesMin = 4096

const ballast = new WeakMap<SharedArrayBuffer, Buffer>()

/**
 * Makes the shared buffers in a job or its result count towards V8's garbage collection trigger.
 *
 * V8 frees shared buffers only in a full collection, but ignores their size when deciding to start one. With pooled
 * file mappings, little else starts one. So each shared buffer is paired with an ordinary buffer (ballast) of the same
 * size and lifetime, which V8 does count. The ballast is never written, so it uses only address space.
 */
export function countSharedMemory(data: unknown): void {
  try {
    for (const buffer of sharedBuffersIn(data))
      if (!ballast.has(buffer)) ballast.set(buffer, Buffer.allocUnsafeSlow(buffer.byteLength))
  } catch {
    // The allocation failed because address space has run out. The job still works, but its shared buffers do not help
    // to trigger a garbage collection.
  }
}

/** The large shared buffers in a job or its result. */
export function sharedBuffersIn(data: unknown, found: Set<SharedArrayBuffer> = new Set()): Set<SharedArrayBuffer> {
  if (typeof data !== 'object' || data === null) return found
  if (!ArrayBuffer.isView(data)) for (const part of Object.values(data)) sharedBuffersIn(part, found)
  else if (data.byteLength >= countedBytesMin && data.buffer instanceof SharedArrayBuffer) found.add(data.buffer)
  return found
}
