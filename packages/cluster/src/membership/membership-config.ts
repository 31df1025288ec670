/** Timing of the failure detector. The defaults are those of hashicorp/memberlist for a local network. */
export interface MembershipConfig {
  /** Time between probes. Each probe targets one node. */
  readonly probeIntervalMs: number
  /** Time to wait for a direct ack before requesting indirect probes. Must be less than `probeIntervalMs`. */
  readonly probeTimeoutMs: number
  /** Number of nodes that are asked to probe an unresponsive node indirectly. */
  readonly indirectProbes: number
  /** The minimum suspicion timeout is this factor × max(1, log10(nodes)) probe intervals. */
  readonly suspicionMult: number
  /** The maximum suspicion timeout, as a multiple of the minimum. */
  readonly suspicionMaxMult: number
  /** The retransmit factor λ: each gossip update is sent about λ × log10(nodes) times. */
  readonly retransmitMult: number
  /** Interval at which queued updates are gossiped to `gossipNodes` random nodes. */
  readonly gossipIntervalMs: number
  readonly gossipNodes: number
  /** Interval between full state exchanges (push-pull) with one random node. */
  readonly pushPullIntervalMs: number
  /**
   * Interval between attempts to contact a dead node. These attempts reunite the two sides of a healed network
   * partition.
   */
  readonly reconnectIntervalMs: number
  /**
   * How long a dead node outside the topology is remembered. If it were forgotten sooner, a stale update could revive
   * it.
   */
  readonly deadMemoryMs: number
  /** Maximum size of the gossip updates piggybacked on one message. */
  readonly piggybackBytesMax: number
  /** Upper limit of the `LocalHealth` score, which lengthens a slow node's probe timeouts. */
  readonly healthMax: number
}

export const defaultMembershipConfig: MembershipConfig = {
  probeIntervalMs: 1000,
  probeTimeoutMs: 500,
  indirectProbes: 3,
  suspicionMult: 4,
  suspicionMaxMult: 6,
  retransmitMult: 4,
  gossipIntervalMs: 200,
  gossipNodes: 3,
  pushPullIntervalMs: 30_000,
  reconnectIntervalMs: 5000,
  deadMemoryMs: 3_600_000,
  piggybackBytesMax: 1400,
  healthMax: 8,
}

/** Maximum number of nodes to track, so that a faulty peer cannot exhaust the memory. */
export const nodesMax = 4096
