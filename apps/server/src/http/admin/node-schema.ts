import { Task } from '../../admin/cluster-schema.js'
import { Type } from '../../schema-type.js'
import { optionalFlag, optionalText } from '../kv-schema.js'

/* The responses of node-routes.ts, for the OpenAPI document. */

const integer = (description: string) => Type.Integer({ description })
const text = (description: string) => Type.String({ description })
/** An object whose members depend on the storage backend and on the release. */
const statistics = (description: string) => Type.Unknown({ type: 'object', additionalProperties: true, description })

export const Health = Type.Object(
  {
    status: text('`alive`, `ready` or `not ready`.'),
    reasons: Type.Optional(Type.Array(Type.String(), { description: 'Why the node is not ready.' })),
  },
  { title: 'Health' },
)

const Listener = Type.Object(
  { host: Type.String(), port: Type.Integer() },
  { title: 'Listener', description: 'The address on which the node listens.' },
)

export const NodeStatus = Type.Object(
  {
    version: text('The release of Caskade.'),
    pid: integer('The process id.'),
    clockMs: Type.Number({ description: "The node's clock, in Unix milliseconds." }),
    uptimeSeconds: Type.Integer(),
    ready: Type.Boolean({ description: 'Whether `/readyz` returns 200.' }),
    notReadyReasons: Type.Array(Type.String()),
    directory: text('The data directory.'),
    durability: text('The setting `durability`, which says when a write is acknowledged.'),
    valueBytesMax: integer('The size limit of a value.'),
    resp: Listener,
    http: Listener,
    tls: Type.Optional(statistics('The TLS `ports`, and `certificateExpiresAt` in Unix milliseconds.')),
    residentMemoryBytes: Type.Integer(),
    store: statistics('Statistics of the store, such as `diskBytes` and `keysEstimate`.'),
    bucketKeysEstimate: Type.Optional(integer('The estimated number of multi-master keys on this node.')),
    backup: Type.Optional(statistics('The state of the continuous backup.')),
    history: Type.Optional(statistics('Statistics of the history.')),
    eviction: Type.Optional(statistics('Statistics of cache eviction.')),
    bucketLimits: Type.Optional(
      Type.Array(statistics("A bucket's `prefix`, its `maxBytes`, and its `bytes` at the last count."), {
        description: 'The size limits of buckets.',
      }),
    ),
    tasks: Type.Array(Task, { description: 'The background tasks.' }),
  },
  { title: 'NodeStatus' },
)

const UnreachedPeer = Type.Object({ node: Type.Integer(), reason: Type.String() }, { title: 'UnreachedPeer' })
const TransitWarning = Type.Object(
  {
    level: text('`problem` if something is already failing, or `warning` if it is unsafe or will fail soon.'),
    text: Type.String(),
    advice: Type.String(),
  },
  { title: 'TransitWarning' },
)
const ConnectionUsage = Type.Object(
  {
    open: integer('The connections on all client ports.'),
    max: integer('The number of connections that the open-file limit allows.'),
    ownFiles: integer('The number of files that the node reserves for itself.'),
  },
  { title: 'ConnectionUsage' },
)

export const CheckupResponse = Type.Object(
  {
    node: integer('The number of the node, or 0 if it is not a member of a cluster.'),
    peers: optionalText('The peer address of the node, as HOST:PORT.'),
    runId: optionalText('The `run_id` of the Redis command `INFO`.'),
    unreached: Type.Array(UnreachedPeer, { description: 'Live peers to which the node cannot connect.' }),
    refusal: optionalText('Why the node refuses all clients. Absent if it serves them.'),
    closure: optionalText('Why the node refuses data requests, as during a restore, and what ends that.'),
    userRisks: Type.Array(Type.String(), {
      description: 'Unsafe settings of users: `open-default`, `shared-secret` or `unlocked-default`.',
    }),
    transit: Type.Array(TransitWarning, { description: 'Warnings about unencrypted connections and the certificate.' }),
    partitionNotes: Type.Optional(
      statistics('Usage patterns of clients that a cluster with several partitions would reject or run slowly.'),
    ),
    directory: text('The data directory.'),
    isEncrypted: optionalFlag('Whether the data directory is encrypted.'),
    dataBytes: integer('The disk space that the store uses.'),
    freeBytes: integer('The free space of the disk.'),
    fileSystem: text('The kind of file system: `memory`, `network` or `other`.'),
    syncMs: Type.Optional(
      Type.Number({ description: 'The time to write and fsync 4 KiB, as the best of three tries.' }),
    ),
    writeFailure: optionalText('Why the node cannot write to its disk.'),
    openFilesMax: Type.Optional(integer('The open-file limit of the process. Absent if it is unlimited or unknown.')),
    maxClients: integer('The configured limit on client connections.'),
    connections: Type.Optional(ConnectionUsage),
    cores: integer('The CPU cores that are available to the process.'),
    memoryBytes: integer('The memory limit of the process.'),
    usedMemoryBytes: integer('The memory that the process uses, excluding mapped files.'),
  },
  { title: 'Checkup' },
)
