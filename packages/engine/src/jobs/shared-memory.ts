/** Smaller buffers are flags. */
const countedBytesMin = 4096

const ballast = new WeakMap<SharedArrayBuffer, Buffer>()

/**
 * Makes V8 count the shared buffers in a job or its result. It frees them only in a full collection, but begins none for their
 * sake, and with pooled mappings little else does. So each gets a plain buffer of its size that lives as long. That one is
 * never written, and so takes addresses rather than memory.
 */
export function countSharedMemory(data: unknown): void {
  try {
    for (const buffer of sharedBuffersIn(data))
      if (!ballast.has(buffer)) ballast.set(buffer, Buffer.allocUnsafeSlow(buffer.byteLength))
  } catch {
    // No addresses are left. The job does not depend on this.
  }
}

/** The large shared buffers in a job or its result. */
export function sharedBuffersIn(data: unknown, found: Set<SharedArrayBuffer> = new Set()): Set<SharedArrayBuffer> {
  if (typeof data !== 'object' || data === null) return found
  if (!ArrayBuffer.isView(data)) for (const part of Object.values(data)) sharedBuffersIn(part, found)
  else if (data.byteLength >= countedBytesMin && data.buffer instanceof SharedArrayBuffer) found.add(data.buffer)
  return found
}
