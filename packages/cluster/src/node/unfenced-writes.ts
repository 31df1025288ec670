import type { PeerGenerations, UnfencedWrite } from './generation-format.js'

const [ownMax, handledMax] = [8, 32]

/**
 * The writes that this member has stored without knowing the fence of some peer
 * (docs/internals/cluster/repair.md#wrong-clocks). Such a peer may take them for deleted values until it has
 * acknowledged them. `GenerationExchange` owns and stores it.
 */
export class UnfencedWrites {
  /** The entries, oldest first. A peer that has acknowledged one has acknowledged all before it. */
  all: readonly UnfencedWrite[]

  constructor(stored: readonly UnfencedWrite[]) {
    this.all = stored
  }

  /** Adds an entry that these peers must acknowledge. Beyond a few entries, the oldest two become one. */
  add(write: UnfencedWrite, peers: readonly PeerGenerations[]): void {
    const all = [...this.all, write]
    if (all.length > ownMax) all.splice(0, 2, { run: all[1]!.run, stampMs: Math.min(all[0]!.stampMs, all[1]!.stampMs) })
    this.all = all
    for (const peer of peers) peer.unacknowledged = Math.min(peer.unacknowledged + 1, all.length)
  }

  unacknowledgedBy({ unacknowledged }: PeerGenerations): readonly UnfencedWrite[] {
    return this.all.slice(this.all.length - Math.min(unacknowledged, this.all.length))
  }
}

/** Returns the earliest timestamp of the entries, or Infinity. */
export const earliestMs = (writes: readonly UnfencedWrite[]): number =>
  writes.reduce((ms, { stampMs }) => Math.min(ms, stampMs), Number.POSITIVE_INFINITY)

/**
 * Passes the earliest timestamp of a peer's new entries to `handle`, and remembers them unless that throws. An old copy
 * repeats entries that were handled long ago, and handling those again would withdraw the proof of later deletions.
 */
export function handleUnfencedWrites(
  peer: PeerGenerations,
  writes: readonly UnfencedWrite[],
  handle: (stampMs: number) => void,
): void {
  const added = writes.filter(
    ({ run, stampMs }) => !peer.handled.some((each) => each.run === run && each.stampMs === stampMs),
  )
  if (added.length === 0) return
  handle(earliestMs(added))
  peer.handled = [...peer.handled, ...added].slice(-handledMax)
}
