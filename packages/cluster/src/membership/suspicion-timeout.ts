import type { MembershipConfig } from './membership-config.js'

/**
 * The minimum and maximum suspicion timeout, and the number of confirmations that shrinks it from the maximum to the
 * minimum.
 */
export interface SuspicionBounds {
  readonly minMs: number
  readonly maxMs: number
  readonly confirmations: number
}

export function suspicionBounds(nodes: number, config: MembershipConfig): SuspicionBounds {
  const { suspicionMult, suspicionMaxMult, probeIntervalMs } = config
  const minMs = suspicionMult * Math.max(1, Math.log10(Math.max(1, nodes))) * probeIntervalMs
  // Expect `suspicionMult - 2` confirmations, or none if there are too few nodes. Neither the suspect nor the first
  // accuser can confirm.
  const wanted = Math.max(0, suspicionMult - 2)
  return { minMs, maxMs: suspicionMaxMult * minMs, confirmations: nodes - 2 < wanted ? 0 : wanted }
}

/**
 * Returns how long a suspect has to refute. The timeout starts at the maximum, because a single accuser may itself be
 * the slow node, and shrinks logarithmically with each confirmation. See Lifeguard (Dadgar, Phillips, Currey 2017),
 * section IV-B.
 */
export function suspicionTimeoutMs({ minMs, maxMs, confirmations }: SuspicionBounds, confirmed: number): number {
  if (confirmations === 0) return minMs
  const share = Math.log(confirmed + 1) / Math.log(confirmations + 1)
  return Math.max(minMs, maxMs - share * (maxMs - minMs))
}
