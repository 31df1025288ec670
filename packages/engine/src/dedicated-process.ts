let isDedicated = false

/**
 * For a server, before it opens a store: steady latency matters more in this process than giving back what is idle. Mappings
 * are pooled, background threads stay, and other threads close all segments. See docs/design.md.
 */
export function dedicateProcess(): void {
  isDedicated = true
}

export const isProcessDedicated = (): boolean => isDedicated
