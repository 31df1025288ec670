/* Decides whether a node that answers heartbeats is fit to lead: docs/internals/cluster/health.md#the-verdict. */

/**
 * The reasons why a live node can be too unhealthy to lead partitions, in the order of their bits in
 * `health-format.ts`.
 */
export const unfitReasons = ['disk-stalled', 'starved', 'wrong-clock', 'crash-loop'] as const
export type UnfitReason = (typeof unfitReasons)[number]

/** Measurements that members compare with each other. */
export interface HealthMetrics {
  /** Age of the oldest pending fsync. */
  readonly syncMs: number
  /** Fraction of the time in which the process was runnable but did not run, from 0 to 1. */
  readonly starvedShare: number
  /** Number of consecutive times that the node's process crashed soon after starting. */
  readonly crashes: number
}

export interface HealthSample extends HealthMetrics {
  /** Time since the previous sample. */
  readonly elapsedMs: number
  readonly uptimeMs: number
  /** Whether this machine's clock is far from the time on which a majority of members agrees. */
  readonly isClockWrong: boolean
  /** Number of members, including this node. */
  readonly members: number
  /** Recent reports of the other members. */
  readonly peers: readonly HealthMetrics[]
}

/** Hysteresis state of one health check. While `isSet`, the node counts as too unhealthy to lead. */
interface Latch {
  readonly isSet: boolean
  /**
   * Accumulated time for which the health check has seen its symptom. It rises while the symptom is present, and falls
   * half as fast while it is absent. When it reaches `tripMs`, the check fails (`isSet`).
   */
  readonly evidenceMs: number
  /** Time since the health check last saw the problem that it tests for. */
  readonly clearMs: number
  /**
   * Number of times that this health check has recently begun to fail. Each repeat doubles the time without symptoms
   * that the node needs to pass again.
   */
  readonly trips: number
}

export type HealthVerdict = Readonly<Record<UnfitReason, Latch>>

interface Rule {
  /**
   * Whether the measurements show the problem that this health check tests for. `isSet` is true while the check is
   * already failing, so that a lower threshold can apply then (hysteresis).
   */
  isPresent(sample: HealthSample, isSet: boolean): boolean
  readonly tripMs: number
  readonly recoveryMs: number
}

const syncStallMs = 5000
const starvedShareMin = 0.3
const crashesMin = 3
/**
 * One health sample counts for at most this time, so that a single long process pause is not mistaken for CPU
 * starvation.
 */
const sampleMsMax = 2500
const recoveryMsMax = 600_000
const tripsResetMs = 3_600_000

/** Returns the uptime after which a node with this many crashes is no longer in a crash loop. */
export const crashProbationMs = (crashes: number): number => 10_000 * Math.min(6, Math.max(0, crashes - crashesMin + 1))

const rules: Readonly<Record<UnfitReason, Rule>> = {
  'disk-stalled': {
    isPresent: ({ syncMs }, isSet) => syncMs >= syncStallMs / (isSet ? 2 : 1),
    tripMs: 0,
    recoveryMs: 10_000,
  },
  starved: {
    isPresent: ({ starvedShare, peers, members }, isSet) =>
      starvedShare >= starvedShareMin / (isSet ? 2 : 1) &&
      2 * peers.filter((peer) => 4 * peer.starvedShare < starvedShare).length > members,
    tripMs: 8000,
    recoveryMs: 10_000,
  },
  'wrong-clock': { isPresent: ({ isClockWrong }) => isClockWrong, tripMs: 3000, recoveryMs: 5000 },
  'crash-loop': {
    isPresent: ({ crashes, uptimeMs, peers, members }) =>
      uptimeMs < crashProbationMs(crashes) &&
      2 * (1 + peers.filter((peer) => 2 * peer.crashes >= crashes).length) <= members,
    tripMs: 0,
    recoveryMs: 0,
  },
}

const verdictOf = (latchOf: (reason: UnfitReason) => Latch): HealthVerdict =>
  Object.fromEntries(unfitReasons.map((reason) => [reason, latchOf(reason)])) as HealthVerdict

export const fitVerdict: HealthVerdict = verdictOf(() => ({ isSet: false, evidenceMs: 0, clearMs: 0, trips: 0 }))

export const nextVerdict = (verdict: HealthVerdict, sample: HealthSample): HealthVerdict =>
  verdictOf((reason) => nextLatch(verdict[reason], rules[reason], sample))

function nextLatch(latch: Latch, { isPresent, tripMs, recoveryMs }: Rule, sample: HealthSample): Latch {
  const elapsedMs = Math.min(sample.elapsedMs, sampleMsMax)
  if (isPresent(sample, latch.isSet)) {
    const evidenceMs = Math.min(tripMs, latch.evidenceMs + elapsedMs)
    const isSet = latch.isSet || evidenceMs === tripMs
    return { isSet, evidenceMs, clearMs: 0, trips: latch.trips + Number(isSet && !latch.isSet) }
  }
  const clearMs = latch.clearMs + elapsedMs
  return {
    isSet: latch.isSet && clearMs < Math.min(recoveryMs * 2 ** (latch.trips - 1), recoveryMsMax),
    evidenceMs: Math.max(0, latch.evidenceMs - elapsedMs / 2),
    clearMs,
    trips: clearMs < tripsResetMs ? latch.trips : 0,
  }
}

/** Returns the health checks that the node currently fails. The list is empty if the node is healthy enough to lead. */
export const reasonsOf = (verdict: HealthVerdict): UnfitReason[] =>
  unfitReasons.filter((reason) => verdict[reason].isSet)

/**
 * Whether the node fails a health check and still has the symptom. A check also keeps failing for a while after its
 * symptom has gone, which does not count here.
 */
export const hasActiveSymptom = (verdict: HealthVerdict): boolean =>
  reasonsOf(verdict).some((reason) => verdict[reason].clearMs === 0)

/**
 * Whether a peer that passes its health checks also shows no early sign of a disk stall or CPU starvation, so that
 * moving leadership there helps.
 */
export const isHealthier = (peer: HealthMetrics, own: HealthMetrics): boolean =>
  peer.syncMs === 0 && (peer.starvedShare < starvedShareMin || own.syncMs >= syncStallMs)
