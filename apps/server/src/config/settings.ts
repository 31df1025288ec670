import type { SettingType, SettingValue } from './setting-type.js'

/** Flags, environment variables, config-file keys and the documentation are all made from `settings`. */
export interface Setting {
  /** In kebab-case. `http-port` is also `--http-port` and `CASKADE_HTTP_PORT`. */
  name: string
  /** A flag of one letter. */
  short?: string
  type: SettingType
  min?: number
  max?: number
  default?: SettingValue
  /** Shown as the default of a setting that has no fixed one. */
  unset?: string
  help: string
  /** Its value is never shown. */
  secret?: boolean
  /** The subcommands that have this setting. */
  commands: readonly string[]
}

const server = ['server'] as const
const nodeChanges = ['node add', 'node drain', 'node remove', 'node replace'] as const
const clients = [
  'get',
  'put',
  'del',
  'scan',
  'import',
  'export',
  'status',
  'doctor',
  'explain',
  'bench',
  ...nodeChanges,
] as const
/** What needs the address and the password of a node. */
const connecting = [...clients, 'bucket list', 'bucket put', 'bucket del', 'backup', 'verify'] as const
const serverAndClients = [...server, ...connecting] as const

/** On one machine. */
export const nodesMax = 128

export const settings = [
  // Storage
  {
    name: 'data-dir',
    type: 'path',
    default: './data',
    help: 'directory that holds the data',
    commands: ['server', 'check', 'repair', 'backup', 'restore'],
  },
  {
    name: 'backup-dir',
    type: 'path',
    unset: 'data-dir with -backups after its name',
    help: 'directory in which backups are made; on the file system of data-dir they share its files',
    commands: ['server', 'backup'],
  },
  {
    name: 'store',
    type: { oneOf: ['lsm', 'bitcask'] },
    default: 'lsm',
    help: 'storage backend: keys in order (lsm), or one lookup per read (bitcask)',
    commands: ['server', 'convert'],
  },
  {
    name: 'durability',
    type: { oneOf: ['os', 'interval', 'sync'] },
    default: 'os',
    help:
      'what acknowledged writes survive: a crash of the process (os); of the machine, except for the last ' +
      'sync-interval-ms (interval); of the machine (sync)',
    commands: server,
  },
  {
    name: 'sync-interval-ms',
    type: 'integer',
    min: 1,
    default: 1000,
    help: 'milliseconds between syncs with durability interval',
    commands: server,
  },
  {
    name: 'memtable-bytes',
    type: 'bytes',
    default: 67_108_864,
    help: 'size of a log segment, which is also the memtable',
    commands: server,
  },
  {
    name: 'cache-bytes',
    type: 'bytes',
    default: 67_108_864,
    help: 'size of the cache of decompressed blocks',
    commands: server,
  },
  {
    name: 'mmap',
    type: { oneOf: ['auto', 'off'] },
    default: 'auto',
    help: 'map files into memory if possible (auto), or never (off)',
    commands: ['server', 'check', 'repair'],
  },
  {
    name: 'value-bytes-max',
    type: 'bytes',
    min: 65_536,
    max: 268_435_456,
    default: 8_388_608,
    help: 'longest value that the node accepts',
    commands: server,
  },
  // Network
  { name: 'resp-host', type: 'text', default: '127.0.0.1', help: 'address of the Redis port', commands: server },
  { name: 'resp-port', type: 'port', default: 7379, help: 'Redis port', commands: ['server', 'bench', 'demo'] },
  {
    name: 'cluster-client-port',
    type: 'port',
    unset: 'resp-port + 500',
    help: 'port to which clients of Redis Cluster are sent, on resp-host',
    commands: server,
  },
  {
    name: 'http-host',
    type: 'text',
    default: '127.0.0.1',
    help: 'address of the HTTP port',
    commands: serverAndClients,
  },
  { name: 'http-port', type: 'port', default: 7380, help: 'HTTP port', commands: [...serverAndClients, 'demo'] },
  {
    name: 'peer-host',
    type: 'text',
    default: '127.0.0.1',
    help: 'address for the other nodes of a cluster',
    commands: server,
  },
  {
    name: 'peer-port',
    type: 'port',
    default: 7381,
    help: 'port for the other nodes of a cluster',
    commands: ['server', 'demo'],
  },
  {
    name: 'advertise',
    type: 'text',
    unset: 'peer-host and peer-port',
    help: 'HOST or HOST:PORT at which the other nodes reach this one',
    commands: server,
  },
  {
    name: 'advertise-resp',
    type: 'text',
    unset: 'resp-host and resp-port',
    help: 'HOST or HOST:PORT at which Redis clients reach this node',
    commands: server,
  },
  {
    name: 'advertise-http',
    type: 'text',
    unset: 'http-host and http-port',
    help: 'HOST or HOST:PORT at which HTTP clients reach this node',
    commands: server,
  },
  {
    name: 'advertise-cluster-client',
    type: 'text',
    unset: 'as advertise-resp',
    help: 'HOST or HOST:PORT at which clients of Redis Cluster reach this node',
    commands: server,
  },
  {
    name: 'join',
    type: 'text',
    unset: 'none: the node is on its own until others join it',
    help: 'HOST or HOST:PORT of a node whose cluster this one joins, with its peer port; several with commas',
    commands: server,
  },
  {
    name: 'machine',
    type: 'text',
    unset: 'the host name',
    help: 'name of the machine: copies of a record are on different ones',
    commands: server,
  },
  {
    name: 'zone',
    type: 'text',
    unset: 'none',
    help: 'name of the place of the machine, such as a data center: copies of a record are in different ones',
    commands: server,
  },
  {
    name: 'request-timeout-ms',
    type: 'integer',
    min: 1,
    default: 5000,
    help: 'milliseconds that a command of a client waits for other nodes before it fails',
    commands: ['server', 'verify'],
  },
  {
    name: 'away-max-seconds',
    type: 'integer',
    min: 0,
    default: 604_800,
    help: 'with multi-master buckets, a node that is away for longer is removed, so that deleted records can be collected; 0: never',
    commands: server,
  },
  {
    name: 'move-bytes-per-second',
    type: 'bytes',
    min: 1024,
    default: 33_554_432,
    help: 'how fast the node reads its records to copy partitions to other nodes, and to remove them afterwards',
    commands: server,
  },
  {
    name: 'script-timeout-ms',
    type: 'integer',
    min: 1,
    default: 3000,
    help: 'milliseconds that a Lua script may run before it fails; in a cluster of several nodes at most 200',
    commands: server,
  },
  {
    name: 'notify-keyspace-events',
    type: 'text',
    help: 'keyspace notifications for Redis clients, in the letters of Redis, such as Ex; give all nodes the same',
    commands: server,
  },
  {
    name: 'max-clients',
    type: 'integer',
    min: 1,
    default: 10_000,
    help: 'connections at once, on each port',
    commands: server,
  },
  {
    name: 'password',
    type: 'text',
    secret: true,
    help: 'password for clients; password-file is safer, since other users of the machine can see flags',
    commands: serverAndClients,
  },
  {
    name: 'password-file',
    type: 'path',
    help: 'file with the password on its first line; only its owner may have access (mode 0600)',
    commands: serverAndClients,
  },
  {
    name: 'insecure',
    type: 'boolean',
    default: false,
    help: 'allow addresses that other machines can reach, without a password',
    commands: server,
  },
  {
    name: 'drain-ms',
    type: 'integer',
    default: 10_000,
    help: 'milliseconds that running requests have to end when the node stops',
    commands: server,
  },
  // etcd
  {
    name: 'etcd',
    type: 'text',
    unset: 'none: the nodes keep it',
    help: 'URLs of the members of an etcd that keeps the topology of the cluster, with commas',
    commands: server,
  },
  { name: 'etcd-prefix', type: 'text', default: '/caskade', help: 'beginning of the key in etcd', commands: server },
  { name: 'etcd-user', type: 'text', help: 'user in etcd', commands: server },
  {
    name: 'etcd-password',
    type: 'text',
    secret: true,
    help: 'password of etcd-user; etcd-password-file is safer',
    commands: server,
  },
  {
    name: 'etcd-password-file',
    type: 'path',
    help: 'file with the password of etcd-user on its first line (mode 0600)',
    commands: server,
  },
  {
    name: 'etcd-cacert',
    type: 'path',
    unset: 'those of Node',
    help: 'certificates of the authorities that are trusted for etcd',
    commands: server,
  },
  { name: 'etcd-cert', type: 'path', help: 'certificate that this node shows to etcd', commands: server },
  { name: 'etcd-key', type: 'path', help: 'private key of etcd-cert', commands: server },
  // Log
  {
    name: 'log-level',
    type: { oneOf: ['trace', 'debug', 'info', 'warn', 'error', 'silent'] },
    unset: 'info; warn where the log goes to a terminal',
    help: 'least severe log lines to write',
    commands: server,
  },
  {
    name: 'log-file',
    type: 'path',
    unset: 'standard error',
    help: 'file that log lines (JSON) are appended to',
    commands: server,
  },
  // Commands of the command line
  {
    name: 'url',
    type: 'text',
    unset: 'http-host and http-port',
    help: 'address of the node, such as http://127.0.0.1:7380',
    commands: connecting,
  },
  {
    name: 'timeout-ms',
    type: 'integer',
    min: 1,
    default: 30_000,
    help: 'time limit of a request in milliseconds',
    commands: clients,
  },
  {
    name: 'output',
    short: 'o',
    type: { oneOf: ['table', 'json', 'ndjson'] },
    default: 'table',
    help: 'format of the output',
    commands: [...connecting, 'check', 'repair', 'restore', 'config print'],
  },
  {
    name: 'key-base64',
    type: 'boolean',
    default: false,
    help: 'keys on the command line are base64',
    commands: ['get', 'put', 'del', 'explain'],
  },
  {
    name: 'watch',
    type: 'boolean',
    default: false,
    help: 'go on until Ctrl-C: a full-screen view on a terminal, else a line for each change',
    commands: ['status'],
  },
  { name: 'dry-run', type: 'boolean', default: false, help: 'only show what would move', commands: nodeChanges },
  {
    name: 'wait',
    type: 'boolean',
    default: false,
    help: 'show the progress until all has moved',
    commands: nodeChanges,
  },
  {
    name: 'type',
    short: 't',
    type: { oneOf: ['text', 'json', 'binary'] },
    default: 'text',
    help: 'how to store the value',
    commands: ['put'],
  },
  {
    name: 'file',
    short: 'f',
    type: 'path',
    help: 'read the value from this file; - is standard input',
    commands: ['put'],
  },
  {
    name: 'ttl-seconds',
    type: 'number',
    help: 'seconds until the record expires; for a bucket, of writes without an expiry (0: never)',
    commands: ['put', 'bucket put'],
  },
  {
    name: 'consistency',
    type: { oneOf: ['strong', 'session', 'eventual', 'one', 'quorum', 'all'] },
    unset: 'strong or quorum, by the bucket',
    help: 'which owners take part',
    commands: ['get', 'put', 'del'],
  },
  {
    name: 'context',
    type: 'text',
    help: 'in a multi-master bucket: stands for the values that a get has shown; a write replaces them',
    commands: ['get', 'put', 'del'],
  },
  {
    name: 'kind',
    type: { oneOf: ['strong', 'multi-master'] },
    help: 'of a new bucket: a leader orders the writes, or any owner takes them',
    commands: ['bucket put'],
  },
  {
    name: 'rule',
    type: { oneOf: ['lww', 'siblings'] },
    unset: 'lww',
    help: 'of concurrent writes the latest stays, or all stay',
    commands: ['bucket put'],
  },
  {
    name: 'siblings-max',
    type: 'integer',
    min: 1,
    unset: '16',
    help: 'a write that would make more siblings is refused',
    commands: ['bucket put'],
  },
  {
    name: 'owners',
    type: 'integer',
    min: 1,
    unset: '3',
    help: 'N: owners of each key of a multi-master bucket',
    commands: ['bucket put'],
  },
  {
    name: 'read-quorum',
    type: 'integer',
    min: 1,
    unset: 'a majority',
    help: 'R: owners that must answer a read',
    commands: ['get', 'bucket put'],
  },
  {
    name: 'write-quorum',
    type: 'integer',
    min: 1,
    unset: 'a majority',
    help: 'W: owners that must acknowledge a write',
    commands: ['put', 'del', 'bucket put'],
  },
  {
    name: 'if-not-exists',
    type: 'boolean',
    default: false,
    help: 'write only if there is no such record',
    commands: ['put'],
  },
  {
    name: 'if-version',
    type: 'integer',
    help: 'write or delete only if the record has this version',
    commands: ['put', 'del'],
  },
  { name: 'prefix', short: 'p', type: 'text', help: 'only keys that start with this', commands: ['scan', 'export'] },
  {
    name: 'limit',
    short: 'n',
    type: 'integer',
    unset: 'all',
    help: 'at most this many records',
    commands: ['scan', 'export'],
  },
  {
    name: 'nodes',
    type: 'count',
    min: 1,
    max: nodesMax,
    unset: 'server: as many as data-dir has, or 1; demo: 3',
    help: 'nodes on this machine, each a process; auto: one for each core',
    commands: ['server', 'demo'],
  },
  {
    name: 'keep',
    type: 'integer',
    min: 1,
    unset: 'all',
    help: 'afterwards remove the oldest backups beyond this many; those with a name of their own stay',
    commands: ['backup'],
  },
  { name: 'keys-only', type: 'boolean', default: false, help: 'keys without values', commands: ['scan'] },
  {
    name: 'batch-records',
    type: 'integer',
    min: 1,
    max: 9999,
    default: 1000,
    help: 'records in one request',
    commands: ['import'],
  },
  {
    name: 'batch-bytes',
    type: 'bytes',
    min: 1,
    max: 8_388_608,
    default: 524_288,
    help: 'approximate size of a request',
    commands: ['import'],
  },
  {
    name: 'in-flight',
    type: 'integer',
    min: 1,
    max: 64,
    default: 4,
    help: 'concurrent requests',
    commands: ['import'],
  },
  {
    name: 'restart',
    type: 'boolean',
    default: false,
    help: 'start over instead of resuming an earlier run',
    commands: ['import', 'export'],
  },
  { name: 'progress', type: 'boolean', default: true, help: 'show the progress', commands: ['import', 'export'] },
  {
    name: 'seconds',
    type: 'integer',
    min: 1,
    max: 3600,
    default: 10,
    help: 'how long the clients run',
    commands: ['verify'],
  },
  {
    name: 'chaos',
    type: 'text',
    help: 'shell command that makes the node $NODE_NUMBER fail, process $NODE_PID on $NODE_HOST; runs again when all nodes are back',
    commands: ['verify'],
  },
  {
    name: 'multi-master',
    type: 'boolean',
    default: true,
    help: 'also check multi-master buckets, if there are at least three nodes',
    commands: ['verify'],
  },
  {
    name: 'requests',
    type: 'integer',
    min: 1,
    max: 1_000_000_000,
    default: 100_000,
    help: 'Redis commands of each kind; HTTP requests are a tenth as many',
    commands: ['bench'],
  },
  { name: 'clients', type: 'integer', min: 1, max: 1000, default: 50, help: 'connections', commands: ['bench'] },
  {
    name: 'pipeline',
    type: 'integer',
    min: 1,
    max: 1000,
    default: 16,
    help: 'Redis commands that each connection has under way',
    commands: ['bench'],
  },
  {
    name: 'value-bytes',
    type: 'bytes',
    min: 1,
    max: 8_388_608,
    default: 100,
    help: 'size of a value',
    commands: ['bench'],
  },
] as const satisfies readonly Setting[]

export type SettingName = (typeof settings)[number]['name']

export const settingNamed: ReadonlyMap<string, Setting> = new Map(settings.map((setting) => [setting.name, setting]))

export const variableOf = (name: string): string => `CASKADE_${name.toUpperCase().replaceAll('-', '_')}`
