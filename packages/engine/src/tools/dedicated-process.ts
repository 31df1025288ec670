let memoryBytes: number | undefined

/**
 * Tunes the engine for a server process, where steady latency matters more than releasing idle resources: mappings are
 * pooled, background threads stay alive, and all segments are closed off the main thread. Call it before opening a
 * store. See docs/internals/design.md.
 */
export function dedicateProcess(limitBytes = Infinity): void {
  memoryBytes = limitBytes
}

export const isProcessDedicated = (): boolean => memoryBytes !== undefined

/** Returns the memory limit passed to `dedicateProcess`, or `undefined` if that was not called. */
export const dedicatedMemoryBytes = (): number | undefined => memoryBytes
