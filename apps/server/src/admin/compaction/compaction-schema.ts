import type { Static } from 'typebox'
import { Type } from '../../schema-type.js'

export const CompactionResponse = Type.Object({
  state: Type.Union([Type.Literal('running'), Type.Literal('done'), Type.Literal('failed')]),
  doneBytes: Type.Integer({ description: 'Size of the files that have been rewritten.' }),
  totalBytes: Type.Integer({ description: 'Size of all files to rewrite. The estimate can change.' }),
  diskBytesBefore: Type.Integer({ description: "Disk space of the records. A member's journal is not included." }),
  diskBytesAfter: Type.Optional(Type.Integer({ description: 'The same when it is done.' })),
  failure: Type.Optional(Type.String({ description: 'Why it has failed.' })),
  failureCode: Type.Optional(Type.String({ description: 'The error code of the failure, such as CASKADE_DISK_FULL.' })),
})
export type CompactionReport = Static<typeof CompactionResponse>

const usageFields = {
  diskBytes: Type.Integer({ description: 'Disk space of the data directory, as `du` shows it.' }),
  liveBytes: Type.Integer({ description: 'An estimate of the part of `diskBytes` that current records take.' }),
}

export const DiskUsageResponse = Type.Object({
  ...usageFields,
  nodes: Type.Array(Type.Object({ node: Type.Integer(), ...usageFields }), {
    description: 'The figures of each node. `diskBytes` and `liveBytes` beside this list are their sums.',
  }),
})
export type DiskUsageReport = Static<typeof DiskUsageResponse>
