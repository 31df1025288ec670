import type { OpenFiles } from '@caskade/engine/internal'

/** The lowest limit of open files with which a node starts. */
export const openFilesMin = 128
/** Clients always get this many connections, so that a node whose store needs all files can still be used. */
const clientsMin = 16
const reserveMax = 512
const excessMax = 64

/** How a node divides its limit of open files. See docs/reference/limits.md#open-files. */
export interface Share {
  /** The limit of open files, or `Infinity` if it is unknown. */
  readonly limit: number
  /** Files that the node uses for itself: stores, threads, peers and listeners. */
  readonly ownFiles: number
  /** Connections that all client ports together admit. */
  readonly clients: number
  /** Further connections that may be open briefly, for a health check or to receive their refusal. */
  readonly excess: number
  /** With more admitted connections than this, half of the reserve is gone, and some must be closed. */
  readonly closesAbove: number
}

const clamp = (value: number, min: number, max: number): number => Math.min(max, Math.max(min, Math.floor(value)))

/**
 * Gives clients the files that remain after the node's own and a reserve, from which the node takes new log segments,
 * tables, threads and peer connections. `connections` is the number of open files that are clients' sockets.
 */
export function shareOf({ limit, open }: OpenFiles, connections: number): Share {
  const reserve = clamp(limit / 4, 48, reserveMax)
  const excess = clamp(limit / 32, 8, excessMax)
  // If the system does not count open files, assume that the node uses as many as it reserves.
  const ownFiles = open === undefined ? reserve : Math.max(0, open - connections)
  const remaining = limit - ownFiles - reserve - excess
  return {
    limit,
    ownFiles,
    clients: Math.max(clientsMin, remaining),
    excess,
    closesAbove: Math.max(clientsMin, remaining + Math.floor(reserve / 2)),
  }
}

/** Returns a limit of open files that is enough for this many clients. */
export const limitFor = (clients: number, ownFiles: number): number => clients + ownFiles + reserveMax + excessMax
