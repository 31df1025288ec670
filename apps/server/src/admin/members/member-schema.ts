import type { Static } from 'typebox'
import { Type } from '../../schema-type.js'
import { DiskSpace, PausedCopies } from '../space-schema.js'

const closed = { additionalProperties: false }
const Nodes = (description: string) => Type.Optional(Type.Array(Type.Integer({ minimum: 1 }), { description }))
const Replaces = Type.Optional(Type.Integer({ minimum: 1, description: 'The node whose place the new one takes.' }))

export const ChangeBody = Type.Object(
  {
    add: Nodes('Nodes that were drained, or dead for long, and get their share of the partitions again.'),
    drain: Nodes('Nodes that give away all partitions, but stay and pass requests on.'),
    remove: Nodes('Nodes, dead or alive, whose partitions go to others. Then they leave the cluster for good.'),
    dryRun: Type.Optional(Type.Boolean({ description: 'Only tell what would move.' })),
    join: Type.Optional(
      Type.Array(Type.Object({ machine: Type.String(), zone: Type.String(), disk: Type.Optional(DiskSpace) }, closed), {
        description: 'Only with dryRun: new nodes.',
      }),
    ),
    replaces: Replaces,
  },
  closed,
)
export type MemberChange = Static<typeof ChangeBody>

export const PlanResponse = Type.Object({
  summary: Type.Array(Type.String(), { description: 'The same in sentences, for people.' }),
  copies: Type.Integer({ description: 'Copies of partitions that must be made.' }),
  bucketCopies: Type.Optional(
    Type.Integer({ description: 'Further copies of only the multi-master records of a partition. Absent: none.' }),
  ),
  bytes: Type.Integer({ description: 'Of their strong and multi-master records: an estimate.' }),
  nodes: Type.Array(
    Type.Object({ node: Type.Integer(), before: Type.Integer(), gets: Type.Integer(), after: Type.Integer() }),
    { description: 'Numbers of partitions.' },
  ),
})
export type Plan = Static<typeof PlanResponse>

export const ReplicationFactorResponse = Type.Object({
  summary: Type.Array(Type.String(), { description: 'The same in sentences, for people.' }),
  replicas: Type.Integer({ description: 'The replication factor. A standalone node has that of its --replicas.' }),
  copies: Type.Integer({ description: 'The copies that each partition should have: fewer if there are fewer nodes.' }),
})
export type ReplicasReport = Static<typeof ReplicationFactorResponse>

export const ReplicasBody = Type.Object(
  {
    replicas: Type.Integer({ description: 'The new replication factor: 1, 3 or 5.' }),
    dryRun: Type.Optional(Type.Boolean({ description: 'Only tell what would move.' })),
    confirm: Type.Optional(Type.Boolean({ description: 'Needed to lower the replication factor.' })),
    raiseBuckets: Type.Optional(
      Type.Boolean({ description: 'Also raise the n of each multi-master bucket to the replication factor.' }),
    ),
  },
  closed,
)
export type ReplicasChange = Static<typeof ReplicasBody>

export const ReplicasPlanResponse = Type.Object({
  ...PlanResponse.properties,
  before: Type.Integer({ description: 'The replication factor before the change.' }),
  replicas: Type.Integer({ description: 'The replication factor after the change.' }),
})
export type ReplicasPlan = Static<typeof ReplicasPlanResponse>

export const MaintenanceBody = Type.Object(
  {
    nodes: Type.Array(Type.Integer({ minimum: 1 })),
    forMs: Type.Integer({ minimum: 0, description: 'From now on, at most 30 days. 0 ends it.' }),
  },
  closed,
)
export type MaintenanceRequest = Static<typeof MaintenanceBody>

export const MaintenanceResponse = Type.Object({
  summary: Type.Array(Type.String(), { description: 'The same in sentences, for people.' }),
  until: Type.Integer({ description: 'Milliseconds since the epoch. 0: it has ended.' }),
})
export type MaintenanceReport = Static<typeof MaintenanceResponse>

export const MovesResponse = Type.Object({
  done: Type.Boolean({ description: 'Every partition is on the nodes where it should be.' }),
  copiesLeft: Type.Number({ description: 'Copies of partitions that have yet to be made. One half made counts 0.5.' }),
  surplusCopies: Type.Optional(
    Type.Integer({ description: 'Copies beyond the replication factor that have yet to be dropped. Absent: none.' }),
  ),
  bucketMovesLeft: Type.Optional(
    Type.Integer({ description: 'Partitions whose multi-master records are moving, or have yet to. Absent: none.' }),
  ),
  waitsFor: Type.Array(Type.Integer(), { description: 'Dead nodes without which the moves cannot finish.' }),
  needsGiveUp: Type.Optional(
    Type.Object(
      { nodes: Type.Array(Type.Integer()), buckets: Type.Array(Type.String()) },
      {
        description:
          'Departing dead nodes that may have the only copies of writes, and the multi-master buckets of such writes. The nodes must return, or be given up.',
      },
    ),
  ),
  pausedCopies: PausedCopies,
  sentBytes: Type.Integer({ description: 'Of all copies that the living nodes have sent since they started.' }),
})
export type MovesReport = Static<typeof MovesResponse>

export const JoinBody = Type.Object(
  {
    members: Type.Array(Type.String(), { description: 'Nodes of the cluster, as HOST:PORT with their peer ports.' }),
    isPlanned: Type.Optional(
      Type.Boolean({ description: 'A dry run with all new nodes has checked the disk space: do not check it again.' }),
    ),
    replaces: Replaces,
  },
  closed,
)
export type JoinRequest = Static<typeof JoinBody>

export const JoinResponse = Type.Object({ node: Type.Integer({ description: 'Its number in the cluster.' }) })

export const GiveUpResponse = Type.Object({
  summary: Type.Array(Type.String(), { description: 'The same in sentences, for people.' }),
  nodes: Type.Array(Type.Integer()),
  done: Type.Boolean({ description: 'false: nothing was changed.' }),
  partitions: Type.Integer(),
  affected: Type.Array(
    Type.Object({
      partition: Type.Integer(),
      firstSlot: Type.Integer(),
      lastSlot: Type.Integer(),
      node: Type.Optional(Type.Integer({ description: 'Has the newest copy. Absent: all records are lost.' })),
      completeUntil: Type.Optional(
        Type.Integer({
          description: 'The copy has all earlier writes. Milliseconds since the epoch. Absent: unknown.',
        }),
      ),
    }),
    { description: 'The partitions that may lose acknowledged writes to strong buckets.' },
  ),
  buckets: Type.Optional(
    Type.Array(
      Type.Object({
        prefix: Type.String(),
        mayLoseWrites: Type.Array(Type.Integer(), {
          description: 'Partitions in which the lost nodes may have had the only copies of acknowledged writes.',
        }),
        withoutCopy: Type.Array(Type.Integer(), { description: 'Partitions in which all its records are lost.' }),
      }),
      { description: 'What each multi-master bucket loses. Absent: there is none.' },
    ),
  ),
})
export type GiveUpReport = Static<typeof GiveUpResponse>

export const UpgradeResponse = Type.Object({
  summary: Type.Array(Type.String(), { description: 'The same in sentences, for people.' }),
  protocol: Type.Optional(Type.Integer({ description: 'That the cluster uses. Absent: the node is alone.' })),
  highest: Type.Integer({ description: 'The highest protocol of the node that answers.' }),
  done: Type.Boolean({ description: 'There is nothing to finish.' }),
  nodes: Type.Array(
    Type.Object({
      node: Type.Integer(),
      peers: Type.String({ description: 'Where the other nodes reach it.' }),
      highest: Type.Optional(Type.Integer({ description: 'Its highest protocol. Absent: it does not answer.' })),
    }),
  ),
  waiting: Type.Array(Type.String(), { description: 'What begins only when the upgrade is finished.' }),
})
export type UpgradeReport = Static<typeof UpgradeResponse>
