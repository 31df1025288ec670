import type { Static } from 'typebox'
import { Type } from '../../schema-type.js'

const Nodes = (description: string) => Type.Array(Type.Integer(), { description })

export const ScrubResponse = Type.Object({
  summary: Type.Array(Type.String(), { description: 'The same in sentences, for people.' }),
  step: Type.Union([Type.Literal('files'), Type.Literal('healing'), Type.Literal('copies'), Type.Literal('ended')], {
    description: 'Checksums are verified, damage heals, the copies are compared; in this order.',
  }),
  done: Type.Number({ description: 'Of this step, from 0 to 1.' }),
  bytes: Type.Integer({ description: 'Verified so far, on all nodes.' }),
  records: Type.Integer({ description: 'Compared so far, each copy counted.' }),
  damage: Type.Array(Type.Object({ node: Type.Integer(), message: Type.String() }), {
    description: 'Files with a wrong checksum: the first 100 of each node.',
  }),
  differences: Type.Array(
    Type.Object({
      partition: Type.Integer(),
      nodes: Nodes('Their copies differ from those of the majority.'),
      mayLoseWrites: Type.Boolean({
        description: 'A wrong copy has a write that the others lack.',
      }),
      keyCount: Type.Integer({ description: 'Of the keys whose records differ.' }),
      keys: Type.Array(Type.String(), {
        description: 'The first 10, in quotes, with escaped bytes, and cut after 80 bytes.',
      }),
      kept: Type.Array(Type.Object({ node: Type.Integer(), directory: Type.String() }), {
        description: 'Where the nodes keep their differing records. "caskade dump" prints them.',
      }),
      isReplaced: Type.Boolean({
        description: 'The nodes were told to learn the partition again, or have removed deleted multi-master values.',
      }),
      unresolved: Type.Optional(Type.String({ description: 'Why no copy is replaced.' })),
    }),
  ),
  uncheckedNodes: Nodes('They did not answer, or run a release without the scrub.'),
  uncheckedPartitions: Type.Integer({ description: 'Not all of their copies could be compared.' }),
  damagedNodes: Nodes('They had not healed when the check ended.'),
  nodesWithLosses: Type.Optional(Nodes('They have reported since their start that writes may be lost.')),
  failure: Type.Optional(Type.String({ description: 'Why the check ended early.' })),
})
export type ScrubReport = Static<typeof ScrubResponse>
