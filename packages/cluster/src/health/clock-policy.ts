import { majorityOf } from '../port/partition-config.js'

/* Decides which time a member uses: docs/cluster/health.md#cluster-time. */

/** Clocks that differ by more than this disagree. */
export const clockOffsetMaxMs = 1000

/** One round trip to another node. */
export interface ClockReading {
  /** The local clock when the request left. */
  readonly localMs: number
  readonly peerMs: number
  /** The round-trip time. */
  readonly roundTripMs: number
}

export interface PeerClock extends ClockReading {
  /** What the peer adds to its clock. `undefined`: no majority has confirmed its time. */
  readonly correctionMs: number | undefined
}

/** The least distance that a reading proves. Network delay never counts as an offset. */
const provenLeadMs = ({ localMs, peerMs, roundTripMs }: ClockReading): number =>
  peerMs < localMs ? localMs - peerMs : Math.min(0, localMs + Math.ceil(roundTripMs) - peerMs)

/** The best estimate of what must be added to the local clock to get the other one. */
const gapMs = ({ localMs, peerMs, roundTripMs }: ClockReading): number => Math.round(peerMs - localMs - roundTripMs / 2)

/** The correction that follows one other clock: 0 if the two agree. */
export const correctionTo = (reading: ClockReading): number =>
  Math.abs(provenLeadMs(reading)) <= clockOffsetMaxMs ? 0 : gapMs(reading)

const lowerMedian = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[(values.length - 1) >> 1]!

/** How far the local clock is at least ahead of the median clock; negative: behind. Two nodes that differ both report it. */
export function clockOffsetMs(readings: readonly ClockReading[]): number {
  const offsets = [0, ...readings.map(provenLeadMs)].sort((a, b) => a - b)
  const [lower, upper] = [offsets[(offsets.length - 1) >> 1]!, offsets[offsets.length >> 1]!]
  return Math.abs(lower) > Math.abs(upper) ? lower : upper
}

/**
 * What this node must add to its clock to get the time of a majority of `members`: 0 if it belongs to that majority, and
 * `undefined` if there is none. A clock that `isCorrected` must come twice as close to be used again.
 */
export function majorityCorrectionMs(
  readings: readonly ClockReading[],
  members: readonly number[],
  isCorrected: boolean,
): number | undefined {
  const agreesWithin = (ms: number) =>
    1 + readings.filter((reading) => Math.abs(provenLeadMs(reading)) <= ms).length >= majorityOf(members)
  if (agreesWithin(clockOffsetMaxMs / (isCorrected ? 2 : 1))) return 0
  for (const centre of readings) {
    const group = readings.filter((reading) => Math.abs(gapMs(reading) - gapMs(centre)) <= clockOffsetMaxMs)
    if (group.length >= majorityOf(members)) return lowerMedian(group.map(gapMs))
  }
  return agreesWithin(clockOffsetMaxMs) ? 0 : undefined
}

/**
 * The correction of a starting node that finds no majority. It prefers peers with a confirmed time. Otherwise it takes the
 * median clock, and of two the earlier one, because expiry cannot be undone. Corrections below `minMs` would lead to a
 * time before the node's last run.
 */
export function fallbackCorrectionMs(peers: readonly PeerClock[], minMs: number): number {
  const confirmed = peers.flatMap(({ correctionMs, ...reading }) =>
    correctionMs === undefined ? [] : correctionTo({ ...reading, peerMs: reading.peerMs + correctionMs }),
  )
  if (confirmed.length > 0) return lowerMedian(confirmed)
  const all = [0, ...peers.map(correctionTo)]
  const plausible = all.filter((ms) => ms >= minMs - clockOffsetMaxMs)
  return lowerMedian(plausible.length > 0 ? plausible : all)
}

/**
 * Whether a majority of the clocks is much nearer to the local one than its correction is long. The jump behind that correction
 * was then real, as after a suspend, even if these clocks are too far apart to agree.
 */
export const isCorrectionRefuted = (
  readings: readonly ClockReading[],
  members: readonly number[],
  correctionMs: number,
): boolean =>
  1 + readings.filter((reading) => 3 * Math.abs(gapMs(reading)) < Math.abs(correctionMs)).length >= majorityOf(members)
