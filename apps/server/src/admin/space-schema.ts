import { Type } from '../schema-type.js'

const space = {
  freeBytes: Type.Number({ minimum: 0, description: 'The free space of the disk.' }),
  headroomBytes: Type.Number({
    minimum: 0,
    description: "The free space that rebalancing must leave for clients' writes.",
  }),
}

export const DiskSpace = Type.Object(
  {
    device: Type.Number({ description: 'The device number. Nodes on one machine with the same number share a disk.' }),
    ...space,
  },
  {
    title: 'DiskSpace',
    additionalProperties: false,
    description: 'The disk of a node, as that node reports it in /api/v1/cluster.',
  },
)

export const PausedCopies = Type.Optional(
  Type.Array(Type.Object({ node: Type.Integer(), ...space }, { title: 'PausedNode' }), {
    description: 'Nodes that receive no new replicas until their headroom is free. Absent if there are none.',
  }),
)
