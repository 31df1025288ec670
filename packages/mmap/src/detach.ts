/**
 * Detaches `buffer`, so that every array over it has length 0. Returns `false` if this runtime cannot detach it; the
 * arrays then still reach the memory.
 *
 * Node 21 and later have `ArrayBuffer.prototype.transfer`. In Node 20, `structuredClone` and `postMessage` copy a
 * buffer over mapped memory instead of detaching it, but a byte stream's `enqueue` detaches its chunk's buffer
 * synchronously.
 */
export function detach(buffer: ArrayBuffer): boolean {
  const { transfer } = buffer as { transfer?: (length: number) => ArrayBuffer }
  try {
    if (transfer) transfer.call(buffer, 0)
    else new ReadableStream({ type: 'bytes', start: (controller) => controller.enqueue(new Uint8Array(buffer)) })
  } catch {
    // Ignore the error: the `byteLength` check below shows whether the buffer was detached.
  }
  return buffer.byteLength === 0
}
