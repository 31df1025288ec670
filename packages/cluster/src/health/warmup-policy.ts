/* Decides for how long a started node asks the others to keep its partitions: docs/cluster/health.md#a-warming-node. */

export interface WarmupProgress {
  readonly bytesLeft: number
  /** The uptime at which `bytesLeft` last changed. */
  readonly changedAtMs: number
}

/** So few bytes are loaded before a hand-over ends. */
const negligibleBytes = 16 << 20
const stallMs = 60_000
const uptimeMsMax = 900_000

export const progressAtStart: WarmupProgress = { bytesLeft: Number.POSITIVE_INFINITY, changedAtMs: 0 }

/** `undefined`: the node counts as warm for the rest of its run. */
export function nextProgress(before: WarmupProgress, bytesLeft: number, uptimeMs: number): WarmupProgress | undefined {
  if (bytesLeft <= negligibleBytes || uptimeMs >= uptimeMsMax) return undefined
  if (bytesLeft !== before.bytesLeft) return { bytesLeft, changedAtMs: uptimeMs }
  return uptimeMs - before.changedAtMs < stallMs ? before : undefined
}
