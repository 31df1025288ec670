import type { Static } from 'typebox'
import { Type } from '../../schema-type.js'

export const siblingsDefault = 16
const count = (description: string, maximum: number) =>
  Type.Optional(Type.Integer({ minimum: 1, maximum, description }))
const Kind = Type.Union([Type.Literal('strong'), Type.Literal('multi-master')])
export const replicationMembers = {
  n: count('Owners of each key. Default: as many as a partition has, 3.', 15),
  r: count(
    'Owners that answer a quorum read. Default: a majority, or more if w needs it. If a request names both r and w, ' +
      'r + w may be n or less, and reads may then miss acknowledged writes.',
    15,
  ),
  w: count('Owners that acknowledge a quorum write. Default: a majority, or more if r needs it.', 15),
  rule: Type.Optional(
    Type.Union([Type.Literal('lww'), Type.Literal('siblings')], {
      description: 'Of concurrent writes the latest stays (lww, default), or all stay until a client merges them.',
    }),
  ),
  siblingsMax: count(
    `With the rule siblings: a write that would make more is refused. Default ${siblingsDefault}.`,
    255,
  ),
}
const ttlSeconds = Type.Optional(
  Type.Number({ minimum: 0, maximum: 1e10, description: 'The expiry of writes that have none of their own. 0: none.' }),
)

export const BucketSettings = Type.Object(
  { kind: Type.Optional(Kind), ...replicationMembers, ttlSeconds },
  { additionalProperties: false },
)
export type BucketSettings = Static<typeof BucketSettings>

export const Quorums = Type.Object({
  n: Type.Integer({ description: 'Replicas of each key.' }),
  r: Type.Integer({ description: 'Replicas that must answer a quorum read.' }),
  w: Type.Integer({ description: 'Replicas that must acknowledge a quorum write.' }),
})

export const BucketResponse = Type.Object({
  prefix: Type.String(),
  kind: Kind,
  state: Type.Union(
    [Type.Literal('creating'), Type.Literal('active'), Type.Literal('changing'), Type.Literal('deleting')],
    { description: 'changing: it takes requests, with quorums that meet both its earlier n, r and w and these.' },
  ),
  ...replicationMembers,
  ttlSeconds,
  inForce: Type.Optional(
    Type.Object(Quorums.properties, { description: 'While it is changing: the n, r and w that requests use.' }),
  ),
  before: Type.Optional(
    Type.Object(Quorums.properties, {
      description: 'While it is changing: the n, r and w that take the change back at once.',
    }),
  ),
  warning: Type.Optional(
    Type.String({ description: 'If r + w is n or less: the guarantees that the bucket gives up.' }),
  ),
})
export type BucketResponse = Static<typeof BucketResponse>
