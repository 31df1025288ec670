import type { ClientAddresses, ClusterClock } from '@caskade/cluster/internal'
import type { Store } from '@caskade/engine'
import type { Backups } from '../backup/backups.js'
import type { ClosureGate } from '../backup/closure-gate.js'
import type { NodeConfig } from '../config/node-config.js'
import type { ConnectionStats } from '../connections/connection-budget.js'
import type { Users } from '../redis/users/users.js'
import type { OpenedPorts } from '../routing/member/advertised-addresses.js'
import type { LocalMember } from '../routing/member/local-member.js'
import type { Router } from '../routing/router.js'
import type { NodeCertificate } from '../tls/node-certificate.js'
import type { ClusterView } from './cluster-view.js'
import type { NodeHealth } from './node-health.js'
import type { PartitionNotesFile } from './partition-notes-file.js'
import type { HttpStats, RespStats } from './port-stats.js'
import type { Scrub } from './scrub/scrub.js'

/** The node components that the status, probes and metrics read. */
export interface ReportedNode {
  readonly config: NodeConfig
  readonly directory: string
  /** Start time in milliseconds since the epoch. */
  readonly startedAt: number
  readonly health: NodeHealth
  readonly store: Store
  readonly router: Router
  readonly localMember: LocalMember | undefined
  readonly cluster: ClusterView
  readonly clusterClock: ClusterClock
  readonly certificate: NodeCertificate | undefined
  readonly backups: Pick<Backups, 'completedAt' | 'target'>
  readonly scrub: Pick<Scrub, 'endedAt'>
  readonly partitionNotes: Pick<PartitionNotesFile, 'report'> | undefined
  readonly connections: ConnectionStats
  readonly resp: RespStats & {
    readonly runId: string
    readonly users: Pick<Users, 'needsLogin' | 'risks'>
    readonly gate: Pick<ClosureGate, 'closure'>
    readonly addresses: ClientAddresses | undefined
  }
  /**
   * Returns the HTTP port's statistics. This is a function because the port is created after the probes that it serves.
   */
  http(): HttpStats
  /** Returns the port numbers, or `undefined` until all ports are open. */
  ports(): (OpenedPorts & { tls?: OpenedPorts }) | undefined
}
