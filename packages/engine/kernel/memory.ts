/**
 * Padding after every allocation. Copies, comparisons and the decoding of corrupt record headers may run past the end
 * of their data, but by fewer bytes than this.
 */
export const slackBytes: i32 = 128

/** Allocates uninitialised memory, which stays valid until `reset`. */
export function allocate(bytes: i32): usize {
  return heap.alloc(bytes + slackBytes)
}

/** Frees all allocations. */
export function reset(): void {
  heap.reset()
}
