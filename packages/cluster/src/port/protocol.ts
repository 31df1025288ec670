import type { Topology } from './topology.js'

/*
 * The protocol of a cluster says which bytes its nodes may send and store. A program speaks several protocols, and uses that
 * of the topology, so that old and new programs form one cluster. `caskade upgrade finish` raises the number, and nothing
 * lowers it: docs/runbooks/rolling-upgrade.md.
 */

/** The protocols that this program speaks. They include those of the release before. */
export const lowestProtocol = 5
export const highestProtocol = 7

/** The protocol of a topology that names none. */
export const unnamedProtocol = 5

/** The first protocol with catalogs, collections and a chosen number of partitions. */
export const catalogProtocol = 6
/** From this one on, cursors name their timeline. Nodes of earlier ones would misread them. */
export const timelineProtocol = 7
/** From this one on, a frame may have more than 32 MiB. */
export const longFrameProtocol = 7
/** From this one on, a leader that hands a script back also refuses the commands that were sent after it. */
export const handBackProtocol = 7
/** From this one on, undeclared keys are fetched together, and nodes run large commands. */
export const largeCommandProtocol = 7
/** From this one on, all leaders know HyperLogLogs and the empty key. */
export const redisCommandsProtocol = 7
/** From this one on, members can be out or in maintenance. */
export const recopyProtocol = 7
/** From this one on, leaders know the walks and steps of eviction. */
export const evictionProtocol = 7

export const protocolOf = (topology: Pick<Topology, 'protocol'>): number => topology.protocol ?? unnamedProtocol

/** A mend or a feature that needs new bytes. It begins when the cluster has `protocol`. */
export interface ProtocolMend {
  readonly protocol: number
  /** For operators, in `caskade upgrade status`. */
  readonly text: string
}

const mends: readonly ProtocolMend[] = [
  {
    protocol: 6,
    text: 'A node with damaged records helps to choose the next leader, so its partitions go on while another node is away.',
  },
  { protocol: 6, text: 'Writes are replicated in blocks, which takes much less processor time.' },
  { protocol: 6, text: 'Hashes, lists, sets, sorted sets and streams can be created.' },
  { protocol: 6, text: 'History can be switched on, for change streams.' },
  { protocol: 6, text: 'Clients with TLS learn the TLS ports of all nodes, and go straight to the leaders.' },
  { protocol: 7, text: 'Nodes can send each other commits and records of more than 32 MiB.' },
  {
    protocol: 7,
    text: 'In a pipeline, commands do not wait for the reply to a script of their partition that makes its own keys.',
  },
  {
    protocol: 7,
    text: 'Change streams and backups notice it if the cluster is put back from copies of its directories.',
  },
  { protocol: 7, text: 'Backups learn of clocks that were ahead while their runner was away.' },
  { protocol: 7, text: 'HyperLogLogs work inside MULTI, and Redis clients may read the empty key.' },
  { protocol: 7, text: 'Commands over large collections, long scripts and scripts with many undeclared keys work.' },
  { protocol: 7, text: 'Eviction can be switched on, with maxmemory.' },
  { protocol: 7, text: 'If a node is dead for --recopy-after-seconds, its partitions get new copies on the others.' },
]

/** What this program does not do in a cluster with `protocol`. */
export const waitingMends = (protocol: number): ProtocolMend[] => mends.filter((mend) => mend.protocol > protocol)
