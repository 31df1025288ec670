/** Copies, comparisons and the headers of damaged records reach less than this beyond the end of their data. */
export const slackBytes: i32 = 128

/** The memory is not cleared. It is valid until `reset`. */
export function allocate(bytes: i32): usize {
  return heap.alloc(bytes + slackBytes)
}

/** Frees all that was allocated. */
export function reset(): void {
  heap.reset()
}
