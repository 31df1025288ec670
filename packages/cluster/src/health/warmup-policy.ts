/*
 * Decides how long a restarted node counts as warming up, and so leaves leadership to other nodes:
 * docs/internals/cluster/health.md#a-warming-node.
 */

export interface WarmupProgress {
  readonly bytesLeft: number
  /** The node's uptime when the number of SSTable bytes left to preload (`bytesLeft`) last changed. */
  readonly changedAtMs: number
}

/**
 * A node with at most this many bytes of SSTables left to preload counts as warmed up, because it loads them before a
 * leadership transfer would finish.
 */
const negligibleBytes = 16 << 20
const stallMs = 60_000
const uptimeMsMax = 900_000

export const progressAtStart: WarmupProgress = { bytesLeft: Number.POSITIVE_INFINITY, changedAtMs: 0 }

/**
 * Returns the updated progress of preloading SSTables after startup, or `undefined` once the node counts as warmed up,
 * which it then stays until it restarts.
 */
export function nextProgress(before: WarmupProgress, bytesLeft: number, uptimeMs: number): WarmupProgress | undefined {
  if (bytesLeft <= negligibleBytes || uptimeMs >= uptimeMsMax) return undefined
  if (bytesLeft !== before.bytesLeft) return { bytesLeft, changedAtMs: uptimeMs }
  return uptimeMs - before.changedAtMs < stallMs ? before : undefined
}
