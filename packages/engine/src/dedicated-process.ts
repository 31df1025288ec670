let memoryBytes: number | undefined

/**
 * For a server, before it opens a store: steady latency matters more in this process than giving back what is idle. Mappings
 * are pooled, background threads stay, and other threads close all segments. See docs/design.md.
 */
export function dedicateProcess(limitBytes = Infinity): void {
  memoryBytes = limitBytes
}

export const isProcessDedicated = (): boolean => memoryBytes !== undefined

/** The memory limit of a dedicated process. `undefined` in any other. */
export const dedicatedMemoryBytes = (): number | undefined => memoryBytes
