import type { Static } from 'typebox'
import { Type } from '../../schema-type.js'

const Nodes = (description: string) => Type.Array(Type.Integer(), { description })

export const ScrubResponse = Type.Object(
  {
    summary: Type.Array(Type.String(), { description: 'A summary in sentences, for display.' }),
    step: Type.Union([Type.Literal('files'), Type.Literal('healing'), Type.Literal('copies'), Type.Literal('ended')], {
      description:
        'The current step. `files` verifies checksums, `healing` repairs corruption, and `copies` compares replicas.',
    }),
    done: Type.Number({ description: 'The progress of the current step, from 0 to 1.' }),
    bytes: Type.Integer({ description: 'The number of bytes verified so far, on all nodes.' }),
    records: Type.Integer({ description: 'The number of records compared so far, counted once for each replica.' }),
    damage: Type.Array(Type.Object({ node: Type.Integer(), message: Type.String() }, { title: 'CorruptFile' }), {
      description: 'Files with a wrong checksum: the first 100 of each node.',
    }),
    differences: Type.Array(
      Type.Object(
        {
          partition: Type.Integer(),
          nodes: Nodes('The nodes whose replicas differ from the majority.'),
          mayLoseWrites: Type.Boolean({
            description: 'Whether a differing replica has a write that the others lack.',
          }),
          keyCount: Type.Integer({ description: 'The number of keys whose records differ.' }),
          keys: Type.Array(Type.String(), {
            description: 'The first 10 differing keys: quoted, escaped, and truncated to 80 bytes.',
          }),
          kept: Type.Array(Type.Object({ node: Type.Integer(), directory: Type.String() }, { title: 'KeptRecords' }), {
            description: 'Where the nodes have saved their differing records. `caskade dump` prints them.',
          }),
          isReplaced: Type.Boolean({
            description:
              'Whether the nodes were told to fetch the partition again, or have removed deleted multi-master values.',
          }),
          unresolved: Type.Optional(Type.String({ description: 'Why no replica was replaced.' })),
        },
        { title: 'ReplicaDifference' },
      ),
    ),
    uncheckedNodes: Nodes('The nodes that did not respond, or run a release without scrubs.'),
    uncheckedPartitions: Type.Integer({
      description: 'The number of partitions whose replicas could not all be compared.',
    }),
    damagedNodes: Nodes('The nodes that still had corruption when the scrub ended.'),
    nodesWithLosses: Type.Optional(Nodes('The nodes that have reported possible loss of writes since they started.')),
    failure: Type.Optional(Type.String({ description: 'Why the scrub ended early.' })),
  },
  { title: 'ScrubStatus' },
)
export type ScrubReport = Static<typeof ScrubResponse>
