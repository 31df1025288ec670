import type { Static } from 'typebox'
import { Type } from '../../schema-type.js'

export const CompactionResponse = Type.Object({
  state: Type.Union([Type.Literal('running'), Type.Literal('done'), Type.Literal('failed')]),
  doneBytes: Type.Integer({ description: 'Size of the files that have been rewritten.' }),
  totalBytes: Type.Integer({ description: 'Size of all files to rewrite. The estimate can change.' }),
  diskBytesBefore: Type.Integer({ description: "Disk space of the records. A member's journal is not included." }),
  diskBytesAfter: Type.Optional(Type.Integer({ description: 'The same when it is done.' })),
  failure: Type.Optional(Type.String({ description: 'Why it has failed.' })),
})
export type CompactionReport = Static<typeof CompactionResponse>
