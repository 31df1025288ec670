import { majorityOf } from '../port/partition-config.js'

/*
 * The rules by which a member chooses its time from the clocks of all members:
 * docs/internals/cluster/health.md#cluster-time.
 */

/** Clocks that differ by more than this disagree. */
export const clockOffsetMaxMs = 1000

/**
 * Each power loss moves the times in a journal up to 10 seconds ahead. A clock that is behind them by less than this may
 * therefore be right.
 */
export const journalLeadMaxMs = 60_000

/** A sample of another node's clock, taken in one round trip. */
export interface ClockReading {
  /** Local wall clock time at which the request was sent. */
  readonly localMs: number
  readonly peerMs: number
  readonly roundTripMs: number
}

export interface PeerClock extends ClockReading {
  /** The correction that the peer adds to its clock, or `undefined` if no majority has confirmed its time. */
  readonly correctionMs: number | undefined
}

/**
 * Returns how far the local clock is provably ahead of the peer's (negative: behind). Network delay never counts as an
 * offset.
 */
const provenLeadMs = ({ localMs, peerMs, roundTripMs }: ClockReading): number =>
  peerMs < localMs ? localMs - peerMs : Math.min(0, localMs + Math.ceil(roundTripMs) - peerMs)

/** Estimates the peer's clock minus the local clock, assuming symmetric network delay. */
const gapMs = ({ localMs, peerMs, roundTripMs }: ClockReading): number => Math.round(peerMs - localMs - roundTripMs / 2)

/** Returns the correction that aligns the local clock with one peer's clock, or 0 if the two agree. */
export const correctionTo = (reading: ClockReading): number =>
  Math.abs(provenLeadMs(reading)) <= clockOffsetMaxMs ? 0 : gapMs(reading)

const lowerMedian = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[(values.length - 1) >> 1]!

/**
 * Returns how far the local clock is provably ahead of the median clock (negative: behind). If the only two nodes
 * disagree, both report an offset.
 */
export function clockOffsetMs(readings: readonly ClockReading[]): number {
  const offsets = [0, ...readings.map(provenLeadMs)].sort((a, b) => a - b)
  const [lower, upper] = [offsets[(offsets.length - 1) >> 1]!, offsets[offsets.length >> 1]!]
  return Math.abs(lower) > Math.abs(upper) ? lower : upper
}

/**
 * Returns what this node must add to its clock to match a majority of `members`: 0 if it belongs to that majority, or
 * `undefined` if no majority agrees. For hysteresis, a clock that is currently being corrected (`isCorrected`) must
 * come within half the usual tolerance before its correction returns to 0.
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
 * Returns the offset that a starting node adds to its system clock if no majority of clocks agrees.
 *
 * If a majority has confirmed the time of some peers, the node follows those peers. Otherwise it follows the median
 * clock. Of two middle clocks it takes the earlier one, because a fast clock expires records irreversibly. It avoids
 * offsets well below `minMs`, which would give a time before that of its journal.
 */
export function fallbackCorrectionMs(peers: readonly PeerClock[], minMs: number): number {
  const confirmed = peers.flatMap(({ correctionMs, ...reading }) =>
    correctionMs === undefined ? [] : correctionTo({ ...reading, peerMs: reading.peerMs + correctionMs }),
  )
  if (confirmed.length > 0) return lowerMedian(confirmed)
  const all = [0, ...peers.map(correctionTo)]
  // A clock that is slightly before the journal is more plausible than one that is further after it.
  const leadMs = Math.min(...all.filter((ms) => ms >= minMs).map((ms) => ms - minMs))
  const toleranceMs = Math.max(clockOffsetMaxMs, Math.min(journalLeadMaxMs, leadMs))
  const plausible = all.filter((ms) => ms >= minMs - toleranceMs)
  return lowerMedian(plausible.length > 0 ? plausible : all)
}

/**
 * Whether this node is wrong to add `correctionMs` to its system clock. That happens if the correction cancels a
 * legitimate clock jump, as after a suspend. The correction counts as wrong if a majority of clocks differs from the
 * uncorrected system clock by less than a third of `correctionMs`. Those clocks need not agree with each other.
 */
export const isCorrectionRefuted = (
  readings: readonly ClockReading[],
  members: readonly number[],
  correctionMs: number,
): boolean =>
  1 + readings.filter((reading) => 3 * Math.abs(gapMs(reading)) < Math.abs(correctionMs)).length >= majorityOf(members)
