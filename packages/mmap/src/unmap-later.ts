import type { Native } from './native.js'

const unreachable = new FinalizationRegistry<[calls: Native, base: number, extent: number]>(([calls, base, extent]) =>
  calls.munmap(base, extent),
)

/** Unmaps the memory of `buffer` when no array reaches it any more. */
export function unmapWhenCollected(calls: Native, buffer: ArrayBuffer, base: number, extent: number): void {
  unreachable.register(buffer, [calls, base, extent], buffer)
}

/** Takes back `unmapWhenCollected`. */
export function keepMapped(buffer: ArrayBuffer): void {
  unreachable.unregister(buffer)
}
