import type { Static } from 'typebox'
import { Type } from '../../schema-type.js'

export const siblingsDefault = 16
const count = (description: string, maximum: number) =>
  Type.Optional(Type.Integer({ minimum: 1, maximum, description }))
const Kind = Type.Union([Type.Literal('strong'), Type.Literal('multi-master')], { title: 'BucketKind' })
export const replicationMembers = {
  n: count('The number of replicas of each key. Default: the replication factor of the cluster.', 15),
  r: count(
    'The number of replicas that must respond to a quorum read. Default: a majority, or more if `w` requires it. If a ' +
      'request gives both `r` and `w`, their sum may be `n` or less, and reads may then miss acknowledged writes.',
    15,
  ),
  w: count(
    'The number of replicas that must acknowledge a quorum write. Default: a majority, or more if `r` requires it.',
    15,
  ),
  rule: Type.Optional(
    Type.Union([Type.Literal('lww'), Type.Literal('siblings')], {
      title: 'ConflictRule',
      description:
        'How concurrent writes are resolved. With `lww` (the default) the last write wins, and with `siblings` all values are kept until a client merges them.',
    }),
  ),
  siblingsMax: count(
    `The number of siblings per key above which a write is rejected. Default: ${siblingsDefault}.`,
    255,
  ),
}
const ttlSeconds = Type.Optional(
  Type.Number({
    minimum: 0,
    maximum: 1e10,
    description: 'The time to live in seconds of writes that have no expiry of their own, or 0 for none.',
  }),
)

const maxBytes = Type.Optional(
  Type.Integer({
    minimum: 0,
    maximum: Number.MAX_SAFE_INTEGER,
    description:
      "The size of a strong bucket's keys and values above which its least recently used keys are evicted, or 0 for no limit.",
  }),
)

export const BucketSettings = Type.Object(
  { kind: Type.Optional(Kind), ...replicationMembers, ttlSeconds, maxBytes },
  { title: 'BucketSettings', additionalProperties: false },
)
export type BucketSettings = Static<typeof BucketSettings>

export const Quorums = Type.Object(
  {
    n: Type.Integer({ description: 'The number of replicas of each key.' }),
    r: Type.Integer({ description: 'The number of replicas that must respond to a quorum read.' }),
    w: Type.Integer({ description: 'The number of replicas that must acknowledge a quorum write.' }),
  },
  { title: 'Quorums' },
)

export const BucketResponse = Type.Object(
  {
    prefix: Type.String(),
    kind: Kind,
    state: Type.Union(
      [Type.Literal('creating'), Type.Literal('active'), Type.Literal('changing'), Type.Literal('deleting')],
      {
        description:
          'A `changing` bucket serves requests with quorums that satisfy both its old and its new `n`, `r` and `w`.',
      },
    ),
    ...replicationMembers,
    ttlSeconds,
    maxBytes,
    inForce: Type.Optional(Quorums),
    before: Type.Optional(Quorums),
    warning: Type.Optional(
      Type.String({ description: 'The guarantees that the bucket lacks, if `r` + `w` is `n` or less.' }),
    ),
  },
  {
    title: 'Bucket',
    description:
      'While a bucket is `changing`, `inForce` has the quorums that requests use, and `before` those that revert the change immediately.',
  },
)
export type BucketResponse = Static<typeof BucketResponse>
