import type { Static } from 'typebox'
import { Type } from '../../schema-type.js'

export const CompactionResponse = Type.Object(
  {
    state: Type.Union([Type.Literal('running'), Type.Literal('done'), Type.Literal('failed')]),
    doneBytes: Type.Integer({ description: 'The size of the files that have been rewritten.' }),
    totalBytes: Type.Integer({ description: 'The estimated size of all files to rewrite. It can change.' }),
    diskBytesBefore: Type.Integer({
      description: "The disk space of the records before the compaction, excluding a member's journal.",
    }),
    diskBytesAfter: Type.Optional(Type.Integer({ description: 'The disk space of the records after the compaction.' })),
    failure: Type.Optional(Type.String({ description: 'Why the compaction has failed.' })),
    failureCode: Type.Optional(
      Type.String({ description: 'The error code of the failure, such as CASKADE_DISK_FULL.' }),
    ),
  },
  { title: 'CompactionStatus' },
)
export type CompactionReport = Static<typeof CompactionResponse>

const usageFields = {
  diskBytes: Type.Integer({ description: 'The disk space of the data directory, as `du` shows it.' }),
  liveBytes: Type.Integer({ description: 'An estimate of the part of `diskBytes` that current records take.' }),
}

export const DiskUsageResponse = Type.Object(
  {
    ...usageFields,
    nodes: Type.Array(Type.Object({ node: Type.Integer(), ...usageFields }, { title: 'NodeDiskUsage' }), {
      description: 'The usage of each node. The `diskBytes` and `liveBytes` beside this list are the sums.',
    }),
  },
  { title: 'DiskUsage' },
)
export type DiskUsageReport = Static<typeof DiskUsageResponse>
