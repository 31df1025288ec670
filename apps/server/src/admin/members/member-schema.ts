import type { Static } from 'typebox'
import { Type } from '../../schema-type.js'
import { DiskSpace, PausedCopies } from '../space-schema.js'

const closed = { additionalProperties: false }
const Nodes = (description: string) => Type.Optional(Type.Array(Type.Integer({ minimum: 1 }), { description }))
const Replaces = Type.Optional(Type.Integer({ minimum: 1, description: 'The node that the new node replaces.' }))

export const ChangeBody = Type.Object(
  {
    add: Nodes('Nodes that were drained or long dead, and are to get their share of the partitions again.'),
    drain: Nodes('Nodes that are to hand over all their partitions, but remain members and forward requests.'),
    remove: Nodes('Dead or live nodes that are to leave the cluster permanently, once their partitions have moved.'),
    dryRun: Type.Optional(
      Type.Boolean({ description: 'If true, the request only returns the plan, and changes nothing.' }),
    ),
    join: Type.Optional(
      Type.Array(
        Type.Object(
          { machine: Type.String(), zone: Type.String(), disk: Type.Optional(DiskSpace) },
          { ...closed, title: 'JoiningNode' },
        ),
        {
          description: 'New nodes to include in the plan. Requires `dryRun`.',
        },
      ),
    ),
    replaces: Replaces,
  },
  { ...closed, title: 'MemberChange' },
)
export type MemberChange = Static<typeof ChangeBody>

export const PlanResponse = Type.Object(
  {
    summary: Type.Array(Type.String(), { description: 'A summary in sentences, for display.' }),
    copies: Type.Integer({ description: 'The number of partition replicas that must be created.' }),
    bucketCopies: Type.Optional(
      Type.Integer({
        description:
          'The number of further replicas that hold only the multi-master records of a partition. Absent if 0.',
      }),
    ),
    bytes: Type.Integer({ description: 'The estimated size of the records to transfer.' }),
    nodes: Type.Array(
      Type.Object(
        { node: Type.Integer(), before: Type.Integer(), gets: Type.Integer(), after: Type.Integer() },
        { title: 'NodePlan' },
      ),
      {
        description:
          'For each node, the number of partitions that it has before the change, receives, and has afterwards.',
      },
    ),
  },
  { title: 'RebalancingPlan' },
)
export type Plan = Static<typeof PlanResponse>

export const ReplicationFactorResponse = Type.Object(
  {
    summary: Type.Array(Type.String(), { description: 'A summary in sentences, for display.' }),
    replicas: Type.Integer({
      description: 'The replication factor. A standalone node reports its setting `replicas`.',
    }),
    copies: Type.Integer({
      description:
        'The number of replicas that each partition should have. It is below `replicas` if there are too few nodes.',
    }),
  },
  { title: 'ReplicationFactor' },
)
export type ReplicasReport = Static<typeof ReplicationFactorResponse>

export const ReplicasBody = Type.Object(
  {
    replicas: Type.Integer({ description: 'The new replication factor: 1, 3 or 5.' }),
    dryRun: Type.Optional(
      Type.Boolean({ description: 'If true, the request only returns the plan, and changes nothing.' }),
    ),
    confirm: Type.Optional(Type.Boolean({ description: 'Must be true to lower the replication factor.' })),
    raiseBuckets: Type.Optional(
      Type.Boolean({
        description: 'If true, the `n` of each multi-master bucket is also raised to the replication factor.',
      }),
    ),
  },
  { ...closed, title: 'ReplicationFactorChange' },
)
export type ReplicasChange = Static<typeof ReplicasBody>

export const ReplicasPlanResponse = Type.Object(
  {
    ...PlanResponse.properties,
    before: Type.Integer({ description: 'The replication factor before the change.' }),
    replicas: Type.Integer({ description: 'The replication factor after the change.' }),
  },
  { title: 'ReplicationFactorPlan' },
)
export type ReplicasPlan = Static<typeof ReplicasPlanResponse>

export const MaintenanceBody = Type.Object(
  {
    nodes: Type.Array(Type.Integer({ minimum: 1 })),
    forMs: Type.Integer({
      minimum: 0,
      description: 'The duration of the maintenance from now, up to 30 days. 0 ends it.',
    }),
  },
  { ...closed, title: 'MaintenanceRequest' },
)
export type MaintenanceRequest = Static<typeof MaintenanceBody>

export const MaintenanceResponse = Type.Object(
  {
    summary: Type.Array(Type.String(), { description: 'A summary in sentences, for display.' }),
    until: Type.Integer({ description: 'When the maintenance ends, in Unix milliseconds, or 0 if it has ended.' }),
  },
  { title: 'MaintenanceResult' },
)
export type MaintenanceReport = Static<typeof MaintenanceResponse>

export const MovesResponse = Type.Object(
  {
    done: Type.Boolean({ description: 'Whether every partition is on its target nodes.' }),
    copiesLeft: Type.Number({
      description: 'The number of partition replicas that have yet to be created. A half-finished one counts as 0.5.',
    }),
    surplusCopies: Type.Optional(
      Type.Integer({
        description: 'The number of replicas beyond the replication factor that have yet to be dropped. Absent if 0.',
      }),
    ),
    bucketMovesLeft: Type.Optional(
      Type.Integer({
        description: 'The number of partitions whose multi-master records have not finished moving. Absent if 0.',
      }),
    ),
    waitsFor: Type.Array(Type.Integer(), { description: 'Dead nodes without which the moves cannot finish.' }),
    needsGiveUp: Type.Optional(
      Type.Object(
        { nodes: Type.Array(Type.Integer()), buckets: Type.Array(Type.String()) },
        {
          title: 'BlockedRemoval',
          description:
            'Dead nodes under removal that may be the only ones with some writes, and the multi-master buckets of those writes. The nodes must return, or be abandoned with `giveUpNodes`.',
        },
      ),
    ),
    pausedCopies: PausedCopies,
    sentBytes: Type.Integer({
      description: 'The number of bytes that the live nodes have sent to new replicas since they started.',
    }),
  },
  { title: 'RebalancingStatus' },
)
export type MovesReport = Static<typeof MovesResponse>

export const JoinBody = Type.Object(
  {
    members: Type.Array(Type.String(), { description: 'The peer addresses of members of the cluster, as HOST:PORT.' }),
    isPlanned: Type.Optional(
      Type.Boolean({
        description:
          'If true, the disk space is not checked, because a dry run with all new nodes has already done so.',
      }),
    ),
    replaces: Replaces,
  },
  { ...closed, title: 'JoinRequest' },
)
export type JoinRequest = Static<typeof JoinBody>

export const JoinResponse = Type.Object(
  { node: Type.Integer({ description: 'The number of the node in the cluster.' }) },
  { title: 'JoinResult' },
)

export const GiveUpResponse = Type.Object(
  {
    summary: Type.Array(Type.String(), { description: 'A summary in sentences, for display.' }),
    nodes: Type.Array(Type.Integer()),
    done: Type.Boolean({ description: 'Whether the nodes were abandoned. If false, nothing was changed.' }),
    partitions: Type.Integer(),
    affected: Type.Array(
      Type.Object(
        {
          partition: Type.Integer(),
          firstSlot: Type.Integer(),
          lastSlot: Type.Integer(),
          node: Type.Optional(
            Type.Integer({
              description:
                'The node with the newest surviving replica. If absent, all records of the partition are lost.',
            }),
          ),
          completeUntil: Type.Optional(
            Type.Integer({
              description:
                'The time up to which that replica has all writes, in Unix milliseconds. Absent if it is unknown.',
            }),
          ),
        },
        { title: 'PartitionLoss' },
      ),
      { description: 'The partitions that may lose acknowledged writes to strong buckets.' },
    ),
    buckets: Type.Optional(
      Type.Array(
        Type.Object(
          {
            prefix: Type.String(),
            mayLoseWrites: Type.Array(Type.Integer(), {
              description:
                'The partitions in which the lost nodes may have been the only ones with some acknowledged writes.',
            }),
            withoutCopy: Type.Array(Type.Integer(), {
              description: 'The partitions in which all records of the bucket are lost.',
            }),
          },
          { title: 'BucketLoss' },
        ),
        { description: 'What each multi-master bucket loses. Absent if there are no such buckets.' },
      ),
    ),
  },
  { title: 'GiveUpResult' },
)
export type GiveUpReport = Static<typeof GiveUpResponse>

export const UpgradeResponse = Type.Object(
  {
    summary: Type.Array(Type.String(), { description: 'A summary in sentences, for display.' }),
    protocol: Type.Optional(
      Type.Integer({ description: 'The protocol that the cluster uses. Absent on a standalone node.' }),
    ),
    highest: Type.Integer({ description: 'The highest protocol that the responding node supports.' }),
    done: Type.Boolean({ description: 'Whether there is no upgrade left to finish.' }),
    nodes: Type.Array(
      Type.Object(
        {
          node: Type.Integer(),
          peers: Type.String({ description: 'The address for other nodes, as HOST:PORT.' }),
          highest: Type.Optional(
            Type.Integer({
              description: 'The highest protocol that the node supports. Absent if it does not respond.',
            }),
          ),
        },
        { title: 'NodeProtocol' },
      ),
    ),
    waiting: Type.Array(Type.String(), {
      description: 'The features that become available when the upgrade is finished.',
    }),
  },
  { title: 'UpgradeStatus' },
)
export type UpgradeReport = Static<typeof UpgradeResponse>
