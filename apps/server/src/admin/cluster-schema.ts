import type { Static } from 'typebox'
import { BucketResponse, Quorums } from '../routing/buckets/bucket-schema.js'
import { Type } from '../schema-type.js'
import { DiskSpace, PausedCopies } from './space-schema.js'

const NodeNumber = Type.Integer({ description: 'The number of a node. A node that has lost its data gets a new one.' })
const Summary = Type.Array(Type.String(), { description: 'The same in sentences, for people.' })
const Address = (description: string) => Type.Optional(Type.String({ description: `${description}, as HOST:PORT.` }))

/** The client addresses that a node advertises. They are briefly absent after the node joins. */
const addresses = {
  resp: Address('For Redis clients'),
  http: Address('For HTTP'),
  clusterClient: Address('For clients of Redis Cluster'),
  tls: Type.Optional(
    Type.Object(
      { resp: Type.String(), http: Type.String(), clusterClient: Type.String() },
      { description: 'The same with TLS. If the node has no plain ports, the other three are these too.' },
    ),
  ),
}

const Task = Type.Object({
  name: Type.String(),
  state: Type.Union([Type.Literal('idle'), Type.Literal('running'), Type.Literal('failing')]),
  done: Type.Number({ description: 'Records or bytes of the present round, or the last.' }),
  total: Type.Number({ description: 'About so many it has in all. 0: that is not known.' }),
  succeededAt: Type.Number({ description: 'Milliseconds since the epoch. 0: no round has ended well.' }),
  failures: Type.Integer(),
  lastError: Type.Optional(Type.Object({ at: Type.Number(), message: Type.String() })),
})
export type TaskReport = Static<typeof Task>

/**
 * The fields that a node reports about itself. Version and memory are absent if the node has not responded since the
 * queried node started.
 */
const selfReportFields = {
  version: Type.Optional(Type.String()),
  ...addresses,
  residentMemoryBytes: Type.Optional(Type.Integer()),
  refusesWrites: Type.Optional(Type.Boolean({ description: 'Its disk is full, or has failed.' })),
  disk: Type.Optional(DiskSpace),
  stalledPartitions: Type.Optional(
    Type.Array(Type.Integer(), {
      description: 'Partitions in which it has seen writes wait for 10 seconds, and none end.',
    }),
  ),
  brokenLinks: Type.Optional(
    Type.Array(Type.Object({ node: NodeNumber, relay: NodeNumber }), {
      description: 'The nodes whose messages reach it only through a relay, which is a third node.',
    }),
  ),
  damagedPartitions: Type.Optional(Type.Integer({ description: 'Partitions that it is learning again after damage.' })),
  lastingDamage: Type.Optional(Type.String({ description: 'Where it has damage that does not heal. Empty: nowhere.' })),
  partitionsWithLosses: Type.Optional(
    Type.Integer({ description: 'In so many it has reported since its start that writes may be lost.' }),
  ),
  keptRecords: Type.Optional(
    Type.Array(Type.String(), { description: 'Directories in which it has saved records that the cluster may lack.' }),
  ),
  clockOffsetMs: Type.Optional(Type.Number({ description: 'How far its clock is ahead of those of most others.' })),
  isClockCorrected: Type.Optional(
    Type.Boolean({ description: 'It uses the time of the others instead of its clock.' }),
  ),
  fenceAheadMs: Type.Optional(
    Type.Number({ description: 'How far the write fence of the multi-master buckets lies in the future, or 0.' }),
  ),
  storedTimeAheadMs: Type.Optional(
    Type.Number({ description: 'How far the time of its store or of a strong partition lies in the future, or 0.' }),
  ),
  tasks: Type.Optional(Type.Array(Task, { description: 'Its background tasks.' })),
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
      Type.Integer({ description: 'Until the copying begins, or until the node gets its share again.' }),
    ),
    brake: Type.Optional(
      Type.Union(
        [
          Type.Literal('upgrade'),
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
        { description: 'Why the phase is "held".' },
      ),
    ),
    brakeNode: Type.Optional(Type.Integer({ description: 'The node that the brake is about.' })),
    partitionsLeft: Type.Optional(Type.Integer({ description: 'Its partitions that still lack their new copy.' })),
    progress: Type.Optional(Type.Number({ description: 'Of the copying, from 0 to 1.' })),
  },
  { description: 'What the cluster does by itself because the node is dead, or was.' },
)
export type Recopy = Static<typeof Recopy>

const BucketStatus = Type.Object({
  prefix: Type.String(),
  ...Quorums.properties,
  unreadable: Type.Integer({ description: 'Partitions in which too few replicas are alive for a quorum read.' }),
  unwritable: Type.Integer({ description: 'Partitions in which too few replicas are alive for a quorum write.' }),
  withoutMajority: Type.Optional(
    Type.Integer({ description: 'Further partitions, in which only conditional writes lack replicas. Absent: none.' }),
  ),
  fewestCopies: Type.Integer({ description: 'Copies on living nodes of the key that has the fewest.' }),
  deadReplicas: Type.Array(NodeNumber, {
    description: 'The dead replicas of the unreadable and unwritable partitions.',
  }),
  needsGiveUp: Type.Boolean({
    description: 'The dead nodes may have the only copies of writes, so they cannot be removed, only given up.',
  }),
  change: Type.Optional(
    Type.Object(
      {
        to: Quorums,
        from: Type.Optional(Quorums),
        waitsFor: Type.Array(NodeNumber, { description: 'Dead nodes without which the change cannot finish.' }),
      },
      { description: 'An unfinished change of n, r or w. Asking for the values in "from" takes it back at once.' },
    ),
  ),
})
export type BucketStatus = Static<typeof BucketStatus>

export const ClusterResponse = Type.Object({
  node: Type.Integer({
    description: 'The node that answers. Others may see the cluster differently. 0: it has not joined.',
  }),
  summary: Summary,
  partitions: Type.Integer(),
  withoutLeader: Type.Integer({ description: 'Partitions that no living node leads: their keys wait.' }),
  replicas: Type.Optional(Type.Integer({ description: 'The replication factor. A node alone has 1.' })),
  voters: Type.Optional(
    Type.Array(NodeNumber, { description: 'A majority of them appoints leaders. Empty with etcd.' }),
  ),
  copiesWanted: Type.Integer({ description: 'Copies that each partition should have.' }),
  withFewerCopies: Type.Integer({ description: 'Partitions with fewer copies on living nodes.' }),
  fewestCopies: Type.Integer({ description: 'Copies of the partition that has the fewest.' }),
  copyingTo: Type.Array(NodeNumber, { description: 'Nodes that are getting copies.' }),
  pausedCopies: PausedCopies,
  spareNodes: Type.Integer({ description: 'Whichever so many nodes end, the others go on with all keys.' }),
  spareMachines: Type.Optional(Type.Integer({ description: 'The same for whole machines.' })),
  spareZones: Type.Optional(Type.Integer({ description: 'The same for whole zones.' })),
  buckets: Type.Optional(
    Type.Array(BucketStatus, { description: 'The multi-master buckets, with the n, r and w in force. Absent: none.' }),
  ),
  pair: Type.Optional(
    Type.Object(
      { owner: NodeNumber, copy: NodeNumber },
      {
        description:
          'With two nodes: the one that leads all partitions, and the one that keeps a copy and does not vote.',
      },
    ),
  ),
  etcd: Type.Optional(Type.String({ description: 'The etcd that keeps the topology: its cluster id and the prefix.' })),
  etcdProblem: Type.Optional(Type.String({ description: 'Why the node that answers cannot use it now.' })),
  nodes: Type.Array(
    Type.Object({
      node: NodeNumber,
      state: Type.Union([Type.Literal('alive'), Type.Literal('dead')]),
      change: Type.Optional(
        Type.Union(
          [Type.Literal('joining'), Type.Literal('draining'), Type.Literal('drained'), Type.Literal('leaving')],
          { description: 'Absent: it has its share of the partitions, unless "recopy" says otherwise.' },
        ),
      ),
      deadSince: Type.Optional(Type.Integer({ description: 'Milliseconds since the epoch.' })),
      unfitReasons: Type.Optional(
        Type.Array(Type.String(), {
          description: 'Why it is unfit: disk-stalled, starved, wrong-clock or crash-loop. Absent: it is fit.',
        }),
      ),
      isWarming: Type.Optional(
        Type.Boolean({ description: 'It still loads its tables after a start, and leads only where it is needed.' }),
      ),
      isSilent: Type.Optional(
        Type.Boolean({ description: 'It is considered alive, but has not answered. It is no spare.' }),
      ),
      recopy: Type.Optional(Recopy),
      maintenanceUntil: Type.Optional(Type.Integer({ description: 'Milliseconds since the epoch.' })),
      leads: Type.Integer({ description: 'Partitions that it leads.' }),
      holds: Type.Integer({ description: 'Partitions of which it has a copy.' }),
      partitionsBehind: Type.Optional(
        Type.Integer({ description: 'Of these, it is catching up in so many, as after a power cut.' }),
      ),
      machine: Type.String(),
      zone: Type.String(),
      peers: Type.String({ description: 'For other nodes, as HOST:PORT.' }),
      ...selfReportFields,
    }),
  ),
})
export type ClusterReport = Static<typeof ClusterResponse>

export const SlotsResponse = Type.Object({
  epoch: Type.Integer({ description: 'Grows with each change of leaders. 0: the node is alone.' }),
  nodes: Type.Array(
    Type.Object({
      node: NodeNumber,
      id: Type.Optional(Type.String({ description: 'No node of another cluster has it. Absent at a node alone.' })),
      ...addresses,
      slots: Type.Array(Type.Array(Type.Integer()), { description: 'Runs of slots: the first and the last of each.' }),
    }),
    { description: 'The living ones. Together they have all 16384 slots.' },
  ),
})
export type SlotsReport = Static<typeof SlotsResponse>

const keyReplicaFields = {
  leads: Type.Boolean({ description: 'It answers reads and writes of the key.' }),
  complete: Type.Boolean({ description: 'false: it is still getting the records of the partition.' }),
  record: Type.Optional(
    Type.Object({
      version: Type.Integer(),
      timestamp: Type.Optional(Type.Integer({ description: 'When it was written, in milliseconds since the epoch.' })),
      expiresAt: Type.Optional(Type.Integer({ description: 'Milliseconds since the epoch.' })),
      valueBytes: Type.Integer(),
      siblings: Type.Optional(Type.Integer({ description: 'The number of values, if there are several.' })),
    }),
  ),
}
const KeyReplicaStatus = Type.Object(keyReplicaFields)
export type KeyReplicaStatus = Static<typeof KeyReplicaStatus>

export const ExplainResponse = Type.Object({
  slot: Type.Integer({ description: 'The hash of the key, from 0 to 16383, as in Redis Cluster.' }),
  partition: Type.Integer({ description: 'The partition that the key belongs to.' }),
  leader: Type.Integer({ description: 'In a multi-master bucket: the owner that is asked first for a write.' }),
  bucket: Type.Optional(BucketResponse),
  summary: Summary,
  copies: Type.Array(
    Type.Object({
      node: NodeNumber,
      state: Type.Union([Type.Literal('alive'), Type.Literal('silent'), Type.Literal('dead')], {
        description: 'silent: it has not answered within a second.',
      }),
      leads: Type.Optional(keyReplicaFields.leads),
      complete: Type.Optional(keyReplicaFields.complete),
      record: keyReplicaFields.record,
    }),
  ),
})
export type Explanation = Static<typeof ExplainResponse>
