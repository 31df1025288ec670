import type { Static } from 'typebox'
import { BucketMove, BucketResponse, Quorums } from '../routing/buckets/bucket-schema.js'
import { Type } from '../schema-type.js'
import { DiskSpace, PausedCopies } from './space-schema.js'

const NodeNumber = Type.Integer({ description: 'The number of a node. A node that has lost its data gets a new one.' })
const Summary = Type.Array(Type.String(), { description: 'A summary in sentences, for display.' })
const Address = (description: string) => Type.Optional(Type.String({ description: `${description}, as HOST:PORT.` }))

/** The client addresses that a node advertises. They are briefly absent after the node joins. */
const addresses = {
  resp: Address('The address for Redis clients'),
  http: Address('The address for HTTP clients'),
  clusterClient: Address('The address for Redis Cluster clients'),
  tls: Type.Optional(
    Type.Object(
      { resp: Type.String(), http: Type.String(), clusterClient: Type.String() },
      {
        title: 'TlsAddresses',
        description: 'The TLS addresses of a node. If it has no plain ports, its other addresses equal these.',
      },
    ),
  ),
}

export const Task = Type.Object(
  {
    name: Type.String(),
    state: Type.Union([Type.Literal('idle'), Type.Literal('running'), Type.Literal('failing')]),
    done: Type.Number({ description: 'The records or bytes processed in the current run, or in the last one.' }),
    total: Type.Number({ description: 'The estimated total of the run, or 0 if it is unknown.' }),
    succeededAt: Type.Number({ description: 'When a run last succeeded, in Unix milliseconds, or 0 if none has.' }),
    failures: Type.Integer(),
    lastError: Type.Optional(
      Type.Object(
        {
          at: Type.Number({ description: 'In Unix milliseconds.' }),
          code: Type.Optional(Type.String()),
          message: Type.String(),
        },
        { title: 'TaskError' },
      ),
    ),
  },
  { title: 'TaskStatus' },
)
export type TaskReport = Static<typeof Task>

/**
 * The fields that a node reports about itself. Version and memory are absent if the node has not responded since the
 * queried node started.
 */
const selfReportFields = {
  version: Type.Optional(Type.String()),
  ...addresses,
  residentMemoryBytes: Type.Optional(Type.Integer()),
  refusesWrites: Type.Optional(
    Type.Boolean({ description: 'Whether the node rejects writes, because its disk is full or has failed.' }),
  ),
  disk: Type.Optional(DiskSpace),
  stalledPartitions: Type.Optional(
    Type.Array(Type.Integer(), {
      description: 'The partitions in which writes have been waiting for 10 seconds without any completing.',
    }),
  ),
  brokenLinks: Type.Optional(
    Type.Array(Type.Object({ node: NodeNumber, relay: NodeNumber }, { title: 'BrokenLink' }), {
      description: 'The peers whose messages reach the node only through a third node, the relay.',
    }),
  ),
  damagedPartitions: Type.Optional(
    Type.Integer({
      description: 'The number of partitions that the node is restoring from other replicas after corruption.',
    }),
  ),
  lastingDamage: Type.Optional(
    Type.String({ description: 'The location of corruption that the node cannot repair. Empty if there is none.' }),
  ),
  partitionsWithLosses: Type.Optional(
    Type.Integer({
      description: 'The number of partitions in which the node has reported possible loss of writes since it started.',
    }),
  ),
  keptRecords: Type.Optional(
    Type.Array(Type.String(), {
      description: 'The directories in which the node has saved records that the cluster may lack.',
    }),
  ),
  clockOffsetMs: Type.Optional(
    Type.Number({ description: "How far the node's clock is ahead of the clocks of most other nodes." }),
  ),
  isClockCorrected: Type.Optional(
    Type.Boolean({ description: 'Whether the node uses the time of the other nodes instead of its own clock.' }),
  ),
  storedTimeAheadMs: Type.Optional(
    Type.Number({
      description: "How far the clock is behind the time at which the node's data stands still, or 0.",
    }),
  ),
  tasks: Type.Optional(Type.Array(Task, { description: 'The background tasks of the node.' })),
}
type PartialSelfReport = Static<ReturnType<typeof Type.Object<typeof selfReportFields>>>
export type NodeSelfReport = Required<Omit<PartialSelfReport, 'tls' | 'disk'>> & Pick<PartialSelfReport, 'tls' | 'disk'>

const Recopy = Type.Object(
  {
    phase: Type.Union([
      Type.Literal('waiting'),
      Type.Literal('maintenance'),
      Type.Literal('held'),
      Type.Literal('copying'),
      Type.Literal('copied'),
      Type.Literal('returning'),
    ]),
    inMs: Type.Optional(
      Type.Integer({
        description: 'The time until re-replication begins, or until the node gets its partitions back.',
      }),
    ),
    brake: Type.Optional(
      Type.Union(
        [
          Type.Literal('off'),
          Type.Literal('only-copy'),
          Type.Literal('majority'),
          Type.Literal('many-away'),
          Type.Literal('machines'),
          Type.Literal('zones'),
          Type.Literal('disk'),
          Type.Literal('no-report'),
          Type.Literal('lost-majority'),
          Type.Literal('new-owner-dead'),
          Type.Literal('bucket'),
          Type.Literal('damage'),
        ],
        { description: 'Why re-replication is in the phase `held`.' },
      ),
    ),
    brakeNode: Type.Optional(Type.Integer({ description: 'The node to which `brake` refers.' })),
    partitionsLeft: Type.Optional(
      Type.Integer({ description: "The number of the node's partitions that still lack their new replica." }),
    ),
    progress: Type.Optional(Type.Number({ description: 'The progress of re-replication, from 0 to 1.' })),
  },
  {
    title: 'ReReplication',
    description: 'The automatic re-replication of the partitions of a node that is or was dead.',
  },
)
export type Recopy = Static<typeof Recopy>

const BucketStatus = Type.Object(
  {
    prefix: Type.String(),
    ...Quorums.properties,
    unreadable: Type.Integer({ description: 'The number of partitions with too few live replicas for a quorum read.' }),
    unwritable: Type.Integer({
      description: 'The number of partitions with too few live replicas for a quorum write.',
    }),
    withoutMajority: Type.Optional(
      Type.Integer({
        description: 'The number of further partitions with too few live replicas for conditional writes. Absent if 0.',
      }),
    ),
    fewestCopies: Type.Integer({ description: 'The lowest number of live replicas that any key has.' }),
    deadReplicas: Type.Array(NodeNumber, {
      description: 'The dead replicas of the unreadable and unwritable partitions.',
    }),
    needsGiveUp: Type.Boolean({
      description:
        'Whether the dead nodes may be the only ones with some writes. If so, they cannot be removed, only abandoned with `giveUpNodes`.',
    }),
    change: Type.Optional(
      Type.Object(
        {
          to: Quorums,
          from: Type.Optional(Quorums),
          waitsFor: Type.Array(NodeNumber, { description: 'Dead nodes without which the change cannot finish.' }),
        },
        {
          title: 'QuorumChange',
          description:
            'An unfinished change of `n`, `r` or `w`. Requesting the values in `from` reverts it immediately.',
        },
      ),
    ),
  },
  { title: 'BucketStatus' },
)
export type BucketStatus = Static<typeof BucketStatus>

export const ClusterResponse = Type.Object(
  {
    node: Type.Integer({
      description: 'The number of the responding node, or 0 if it has not joined its cluster yet.',
    }),
    summary: Summary,
    partitions: Type.Integer(),
    withoutLeader: Type.Integer({
      description: 'The number of partitions without a live leader. Requests for their keys wait.',
    }),
    replicas: Type.Optional(Type.Integer({ description: 'The replication factor. It is 1 on a standalone node.' })),
    voters: Type.Optional(
      Type.Array(NodeNumber, {
        description: 'The nodes that vote on topology changes, such as new leaders. Empty with etcd.',
      }),
    ),
    copiesWanted: Type.Integer({ description: 'The number of replicas that each partition should have.' }),
    withFewerCopies: Type.Integer({
      description: 'The number of partitions with fewer live replicas than `copiesWanted`.',
    }),
    fewestCopies: Type.Integer({ description: 'The lowest number of live replicas that any partition has.' }),
    copyingTo: Type.Array(NodeNumber, { description: 'The nodes that are receiving new replicas.' }),
    pausedCopies: PausedCopies,
    spareNodes: Type.Integer({
      description: 'The number of arbitrary nodes that can fail while all keys stay available.',
    }),
    spareMachines: Type.Optional(
      Type.Integer({ description: 'The number of machines that can fail while all keys stay available.' }),
    ),
    spareZones: Type.Optional(
      Type.Integer({ description: 'The number of zones that can fail while all keys stay available.' }),
    ),
    buckets: Type.Optional(
      Type.Array(BucketStatus, {
        description: 'The multi-master buckets, with the `n`, `r` and `w` in effect. Absent if there are none.',
      }),
    ),
    keyMove: Type.Optional(
      Type.Object(
        { prefix: Type.String(), ...BucketMove.properties },
        { title: 'KeyMove', description: 'The change of a bucket that is moving keys. Absent if there is none.' },
      ),
    ),
    pair: Type.Optional(
      Type.Object(
        { owner: NodeNumber, copy: NodeNumber },
        {
          title: 'NodePair',
          description:
            'The roles in a two-node cluster: `owner` leads all partitions, and `copy` is a non-voting replica.',
        },
      ),
    ),
    etcd: Type.Optional(
      Type.String({ description: 'The cluster id and key prefix of the etcd that stores the topology.' }),
    ),
    etcdProblem: Type.Optional(Type.String({ description: 'Why the responding node cannot use etcd at present.' })),
    nodes: Type.Array(
      Type.Object(
        {
          node: NodeNumber,
          state: Type.Union([Type.Literal('alive'), Type.Literal('dead')]),
          change: Type.Optional(
            Type.Union(
              [Type.Literal('joining'), Type.Literal('draining'), Type.Literal('drained'), Type.Literal('leaving')],
              {
                description:
                  'The membership change of the node. If absent, it has its share of the partitions, unless `recopy` says otherwise.',
              },
            ),
          ),
          deadSince: Type.Optional(
            Type.Integer({ description: 'When the node was declared dead, in Unix milliseconds.' }),
          ),
          unfitReasons: Type.Optional(
            Type.Array(Type.String(), {
              description:
                'Why the node is too unhealthy to lead: `disk-stalled`, `starved`, `wrong-clock` or `crash-loop`. Absent if it is healthy.',
            }),
          ),
          isWarming: Type.Optional(
            Type.Boolean({
              description:
                'Whether the node is still loading its tables after a start, and leads only where necessary.',
            }),
          ),
          isSilent: Type.Optional(
            Type.Boolean({
              description:
                'Whether the node is considered alive, but has not responded. It then does not count for `spareNodes`.',
            }),
          ),
          recopy: Type.Optional(Recopy),
          maintenanceUntil: Type.Optional(
            Type.Integer({ description: 'When the maintenance of the node ends, in Unix milliseconds.' }),
          ),
          leads: Type.Integer({ description: 'The number of partitions whose appointed leader is this node.' }),
          leaderless: Type.Optional(
            Type.Integer({
              description: 'How many of those it does not serve, because it is dead or lacks a majority. Absent if 0.',
            }),
          ),
          holds: Type.Integer({ description: 'The number of partitions of which the node has a replica.' }),
          partitionsBehind: Type.Optional(
            Type.Integer({
              description: 'The number of partitions in which the node is catching up, as after a power loss.',
            }),
          ),
          machine: Type.String(),
          zone: Type.String(),
          peers: Type.String({ description: 'The address for other nodes, as HOST:PORT.' }),
          ...selfReportFields,
        },
        { title: 'ClusterNode' },
      ),
    ),
  },
  { title: 'ClusterStatus' },
)
export type ClusterReport = Static<typeof ClusterResponse>

export const SlotsResponse = Type.Object(
  {
    epoch: Type.Integer({
      description: 'A counter that grows with each change of leaders. It is 0 on a standalone node.',
    }),
    nodes: Type.Array(
      Type.Object(
        {
          node: NodeNumber,
          id: Type.Optional(
            Type.String({
              description: 'An id of the node that is unique across clusters. Absent on a standalone node.',
            }),
          ),
          ...addresses,
          slots: Type.Array(Type.Array(Type.Integer()), {
            description: 'The slot ranges that the node leads, each as its first and last slot.',
          }),
        },
        { title: 'NodeSlots' },
      ),
      { description: 'The live nodes. Together they cover all 16384 slots.' },
    ),
  },
  { title: 'SlotMap' },
)
export type SlotsReport = Static<typeof SlotsResponse>

const keyReplicaFields = {
  leads: Type.Boolean({ description: 'Whether the node serves reads and writes of the key.' }),
  complete: Type.Boolean({ description: 'False while the node is still receiving the records of the partition.' }),
  record: Type.Optional(
    Type.Object(
      {
        version: Type.Integer(),
        timestamp: Type.Optional(Type.Integer({ description: 'The time of the last write, in Unix milliseconds.' })),
        expiresAt: Type.Optional(Type.Integer({ description: 'When the record expires, in Unix milliseconds.' })),
        valueBytes: Type.Integer(),
        siblings: Type.Optional(Type.Integer({ description: 'The number of values, if there are several.' })),
      },
      { title: 'ReplicaRecord' },
    ),
  ),
}
const KeyReplicaStatus = Type.Object(keyReplicaFields)
export type KeyReplicaStatus = Static<typeof KeyReplicaStatus>

export const ExplainResponse = Type.Object(
  {
    slot: Type.Integer({ description: 'The hash of the key, from 0 to 16383, as in Redis Cluster.' }),
    partition: Type.Integer({ description: 'The partition that the key belongs to.' }),
    leader: Type.Integer({
      description: 'The node that leads the partition. For a multi-master key, the replica that a write tries first.',
    }),
    bucket: Type.Optional(BucketResponse),
    summary: Summary,
    copies: Type.Array(
      Type.Object(
        {
          node: NodeNumber,
          state: Type.Union([Type.Literal('alive'), Type.Literal('silent'), Type.Literal('dead')], {
            description: '`silent` means that the node did not respond within a second.',
          }),
          leads: Type.Optional(keyReplicaFields.leads),
          complete: Type.Optional(keyReplicaFields.complete),
          record: keyReplicaFields.record,
        },
        { title: 'KeyReplica' },
      ),
    ),
  },
  { title: 'KeyExplanation' },
)
export type Explanation = Static<typeof ExplainResponse>
