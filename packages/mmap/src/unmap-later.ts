import type { Native } from './native.js'

const unreachable = new FinalizationRegistry<[calls: Native, base: number, extent: number]>(([calls, base, extent]) =>
  calls.munmap(base, extent),
)

/**
 * Unmaps the memory behind `buffer` once the buffer is garbage-collected, which proves that no array over it remains.
 */
export function unmapWhenCollected(calls: Native, buffer: ArrayBuffer, base: number, extent: number): void {
  unreachable.register(buffer, [calls, base, extent], buffer)
}

/** Cancels `unmapWhenCollected` for `buffer`. */
export function keepMapped(buffer: ArrayBuffer): void {
  unreachable.unregister(buffer)
}
