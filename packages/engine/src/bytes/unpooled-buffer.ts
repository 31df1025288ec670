import { Buffer } from 'node:buffer'

const reportedBytes = 8 << 20
let allocatedBytes = 0
let listener: (() => void) | undefined

/** Sets the function that this thread calls after each 8 MiB of `unpooledBuffer`, so that it can collect dead ones. */
export function watchUnpooledBuffers(onAllocated: (() => void) | undefined): void {
  listener = onAllocated
  allocatedBytes = 0
}

/** Like `Buffer.allocUnsafeSlow`, for a buffer that may be as large as a value. */
export function unpooledBuffer(length: number): Buffer<ArrayBuffer> {
  allocatedBytes += length
  if (allocatedBytes >= reportedBytes) {
    allocatedBytes = 0
    listener?.()
  }
  return Buffer.allocUnsafeSlow(length)
}
