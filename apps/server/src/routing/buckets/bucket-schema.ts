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

const notes = Type.Array(Type.String(), { description: 'What the move changes for the clients of the keys.' })

export const MovePlan = Type.Object(
  {
    keys: Type.Integer({ description: 'The number of keys that would move. It is too low after 10 problems.' }),
    problems: Type.Array(Type.String(), {
      description: 'Up to 10 keys that prevent the change, each with its reason.',
    }),
    notes,
  },
  { title: 'MovePlan' },
)
export type MovePlan = Static<typeof MovePlan>

export const BucketMove = Type.Object(
  {
    from: Kind,
    to: Kind,
    deletesBucket: Type.Boolean({ description: 'Whether the keys move to the enclosing bucket.' }),
    copiedAs: Type.Optional(BucketSettings),
    keysMoved: Type.Integer(),
    keysTotal: Type.Integer({ description: 'An estimate, because clients go on writing.' }),
    problem: Type.Optional(Type.String({ description: 'Why the move is waiting. It goes on by itself afterwards.' })),
    notes,
  },
  {
    title: 'BucketMove',
    description:
      '`copiedAs` has the old or new settings that hold all keys, for exports. It is absent if the enclosing bucket does.',
  },
)
export type BucketMove = Static<typeof BucketMove>

export const BucketResponse = Type.Object(
  {
    prefix: Type.String(),
    kind: Kind,
    state: Type.Union(
      [
        Type.Literal('creating'),
        Type.Literal('active'),
        Type.Literal('changing'),
        Type.Literal('moving'),
        Type.Literal('deleting'),
      ],
      {
        description:
          'A `changing` bucket serves requests with quorums that satisfy both its old and its new `n`, `r` and `w`. ' +
          'A `moving` one has its new settings, and serves requests while its keys move there.',
      },
    ),
    ...replicationMembers,
    ttlSeconds,
    maxBytes,
    inForce: Type.Optional(Quorums),
    before: Type.Optional(Quorums),
    move: Type.Optional(BucketMove),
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
