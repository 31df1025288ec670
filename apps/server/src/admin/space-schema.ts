import { Type } from '../schema-type.js'

const space = {
  freeBytes: Type.Number({ minimum: 0, description: 'Free space of the disk.' }),
  headroomBytes: Type.Number({ minimum: 0, description: "Free space that copies leave for clients' writes." }),
}

export const DiskSpace = Type.Object(
  { device: Type.Number({ description: 'Nodes on one machine with the same number share a disk.' }), ...space },
  { additionalProperties: false, description: 'The disk of a node, as that node reports it in /api/v1/cluster.' },
)

export const PausedCopies = Type.Optional(
  Type.Array(Type.Object({ node: Type.Integer(), ...space }), {
    description: 'Nodes that take no copies of partitions until their headroom is free. Absent: none.',
  }),
)
