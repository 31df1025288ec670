/** Shared buffers smaller than this hold only flags, and are not counted. */
const countedBytesMin = 4096

const ballast = new WeakMap<SharedArrayBuffer, Buffer>()

/**
 * Makes V8 account for the shared buffers in a job or its result. V8 frees shared buffers only in a full garbage
 * collection, but does not count them towards starting one, and with pooled mappings little else starts one. Each
 * shared buffer therefore gets an ordinary ballast buffer of the same size and lifetime. The ballast is never written,
 * so it uses only address space.
 */
export function countSharedMemory(data: unknown): void {
  try {
    for (const buffer of sharedBuffersIn(data))
      if (!ballast.has(buffer)) ballast.set(buffer, Buffer.allocUnsafeSlow(buffer.byteLength))
  } catch {
    // Address space has run out. The job still works, but V8 does not account for its shared buffers.
  }
}

/** The large shared buffers in a job or its result. */
export function sharedBuffersIn(data: unknown, found: Set<SharedArrayBuffer> = new Set()): Set<SharedArrayBuffer> {
  if (typeof data !== 'object' || data === null) return found
  if (!ArrayBuffer.isView(data)) for (const part of Object.values(data)) sharedBuffersIn(part, found)
  else if (data.byteLength >= countedBytesMin && data.buffer instanceof SharedArrayBuffer) found.add(data.buffer)
  return found
}
