import { version } from '../version.js'
import type { Command } from './command-context.js'
import { exitCode } from './exit-code.js'

export interface CommandDefinition {
  name: string
  alias?: string
  /** Whether the command may write raw control characters to a terminal. Other commands' output is escaped. */
  isFullScreen?: boolean
  /** The positional arguments, named `<required>` or `[optional]` in commander's syntax. */
  arguments: readonly (readonly [name: string, help: string])[]
  help: string
  examples: readonly string[]
  /** Imports the command's implementation on demand, so that a short command such as `get` starts fast. */
  load: () => Promise<Command>
}

const targetArgument = ['<target>', 's3://BUCKET/PATH, or a directory'] as const

export const commandDefinitions: readonly CommandDefinition[] = [
  {
    name: 'server',
    arguments: [],
    help: 'Run a node in the foreground',
    examples: [
      'caskade server',
      'caskade server --data-dir /var/lib/caskade --durability sync',
      'caskade server --nodes auto --join 10.0.0.1',
    ],
    load: async () => (await import('./server/server.js')).server,
  },
  {
    name: 'demo',
    arguments: [],
    help: 'Run a temporary cluster on this machine; Ctrl-C stops it and deletes its data',
    examples: ['caskade demo', 'caskade demo --nodes 5'],
    load: async () => (await import('./server/demo.js')).demo,
  },
  {
    name: 'get',
    arguments: [['<key>', 'the key']],
    help: 'Print the value of a key',
    examples: ['caskade get greeting', 'caskade get greeting -o json'],
    load: async () => (await import('./records/record-commands.js')).get,
  },
  {
    name: 'put',
    alias: 'set',
    arguments: [
      ['<key>', 'the key'],
      ['[value]', 'the value, unless --file supplies it'],
    ],
    help: 'Store a value under a key',
    examples: [
      'caskade put greeting hello',
      `caskade put user:1 '{"name": "Ada"}' --type json`,
      'caskade put photo --type binary --file photo.jpg',
    ],
    load: async () => (await import('./records/record-commands.js')).put,
  },
  {
    name: 'del',
    arguments: [['[key]', 'the key, unless --prefix is given']],
    help: 'Delete a key, or all keys with a prefix',
    examples: ['caskade del greeting', 'caskade del --prefix session: --dry-run'],
    load: async () => (await import('./records/record-commands.js')).del,
  },
  {
    name: 'scan',
    arguments: [],
    help: 'List records in key order',
    examples: [
      'caskade scan --prefix debian/python3- --limit 10',
      'caskade scan --prefix msg:7: --lt msg:7:120 --reverse',
      'caskade scan --keys-only -o ndjson',
    ],
    load: async () => (await import('./records/scan.js')).scan,
  },
  {
    name: 'watch',
    arguments: [],
    help: 'Print a change stream: each write as it happens; requires "caskade history on"',
    examples: ['caskade watch --prefix order: --since 10m', 'caskade watch --since snapshot -o ndjson'],
    load: async () => (await import('./records/history-commands.js')).watch,
  },
  {
    name: 'history on',
    arguments: [],
    help: 'Enable the history of writes, or change its retention',
    examples: ['caskade history on', 'caskade history on --keep-for 7d --keep-bytes 20GiB'],
    load: async () => (await import('./records/history-commands.js')).on,
  },
  {
    name: 'history off',
    arguments: [],
    help: 'Disable the history and delete it',
    examples: ['caskade history off'],
    load: async () => (await import('./records/history-commands.js')).off,
  },
  {
    name: 'history status',
    arguments: [],
    help: 'Show the time span that the history retains',
    examples: ['caskade history status', 'caskade history status -o json'],
    load: async () => (await import('./records/history-commands.js')).status,
  },
  {
    name: 'import',
    arguments: [
      [
        '[file]',
        'NDJSON, a JSON array, CSV, a DynamoDB export or a Redis dump.rdb, also with gzip or zstd; - is standard input',
      ],
    ],
    help: 'Import records from a file or a running Redis; rerun the command to resume after an interruption',
    examples: [
      'caskade import packages.ndjson.gz',
      'caskade import users.csv --key id --key-prefix user: --dry-run',
      'caskade import --from redis://10.0.0.9 --follow',
    ],
    load: async () => (await import('./files/import.js')).importFile,
  },
  {
    name: 'export',
    arguments: [
      [
        '[file]',
        'NDJSON, unless the name ends in .csv or .rdb (Redis); .gz or .zst compresses; default or -: standard output',
      ],
    ],
    help: "Export records, buckets and indexes to a file; with --data-dir, a stopped member's multi-master records",
    examples: [
      'caskade export backup.ndjson.gz',
      'caskade export --prefix user: users.csv',
      'caskade export buckets.ndjson --data-dir data/lost/member',
    ],
    load: async () => (await import('./files/export.js')).exportFile,
  },
  {
    name: 'compare',
    arguments: [['<source>', 'redis://[USER[:PASSWORD]@]HOST[:PORT]; with TLS rediss://']],
    help: 'Compare keys, types, values and expiry with a running Redis, and list the differences',
    examples: ['caskade compare redis://10.0.0.9'],
    load: async () => (await import('./move-in/compare.js')).compare,
  },
  {
    name: 'query',
    arguments: [
      ['<index>', 'the name of the index'],
      ['[values...]', "values for the index's leading paths; text that is not JSON is taken as a string"],
    ],
    help: 'Find records with a secondary index',
    examples: ['caskade query by-customer c42', 'caskade query by-customer c42 --gte 2027-01-01 --reverse --limit 10'],
    load: async () => (await import('./records/index-commands.js')).query,
  },
  {
    name: 'index put',
    arguments: [
      ['<name>', 'the name of the index'],
      ['<paths...>', 'one to four JSON paths, such as customer.id'],
    ],
    help: 'Create an index, and wait until the existing records are indexed',
    examples: ['caskade index put by-customer customer.id createdAt --prefix order:'],
    load: async () => (await import('./records/index-commands.js')).put,
  },
  {
    name: 'index list',
    arguments: [],
    help: 'List the indexes and their build progress',
    examples: ['caskade index list'],
    load: async () => (await import('./records/index-commands.js')).list,
  },
  {
    name: 'index check',
    arguments: [['<name>', 'the name of the index']],
    help: 'Verify an index against all records, without stopping writes',
    examples: ['caskade index check by-customer'],
    load: async () => (await import('./records/index-commands.js')).check,
  },
  {
    name: 'index del',
    arguments: [['<name>', 'the name of the index']],
    help: 'Drop an index; the records stay',
    examples: ['caskade index del by-customer'],
    load: async () => (await import('./records/index-commands.js')).del,
  },
  {
    name: 'user put',
    arguments: [
      ['<name>', 'the name of the user'],
      ['<rules...>', 'its permissions as Redis ACL rules, in one pair of quotes'],
    ],
    help: 'Create a user, or replace its permissions',
    examples: ["caskade user put shop '~order:* +@read +@write -@dangerous'", 'caskade user put default off'],
    load: async () => (await import('./user-commands.js')).put,
  },
  {
    name: 'user list',
    arguments: [],
    help: 'List the users and their permissions',
    examples: ['caskade user list'],
    load: async () => (await import('./user-commands.js')).list,
  },
  {
    name: 'user del',
    arguments: [['<name>', 'the name of the user']],
    help: 'Delete a user, and close its connections',
    examples: ['caskade user del shop'],
    load: async () => (await import('./user-commands.js')).del,
  },
  {
    name: 'bucket list',
    arguments: [],
    help: 'List the buckets: key prefixes with their own replication or expiry settings',
    examples: ['caskade bucket list'],
    load: async () => (await import('./cluster/bucket-commands.js')).list,
  },
  {
    name: 'bucket put',
    arguments: [['[prefix]', 'the key prefix of the bucket, unless --default is given']],
    help: 'Create a bucket or change its settings, and move its keys while clients go on',
    examples: [
      'caskade bucket put cart: --kind multi-master --rule siblings',
      'caskade bucket put session: --kind strong --ttl-seconds 3600',
      'caskade bucket put --default --kind multi-master --dry-run',
      'caskade bucket put user: --kind strong --wait',
    ],
    load: async () => (await import('./cluster/bucket-commands.js')).put,
  },
  {
    name: 'bucket del',
    arguments: [['[prefix]', 'the key prefix of the bucket, unless --default is given']],
    help: 'Delete a bucket, and move its keys to the enclosing one',
    examples: ['caskade bucket del session:', 'caskade bucket del --default --wait'],
    load: async () => (await import('./cluster/bucket-commands.js')).del,
  },
  {
    name: 'status',
    isFullScreen: true,
    arguments: [],
    help: 'Show the health of a node and its cluster',
    examples: ['caskade status', 'caskade status --watch', 'caskade status -o json'],
    load: async () => (await import('./status/status.js')).status,
  },
  {
    name: 'doctor',
    arguments: [],
    help: 'Check the addresses, clocks, disks and limits of all nodes, and suggest fixes',
    examples: ['caskade doctor', 'caskade doctor --url http://10.0.0.1:7380 --password-file password'],
    load: async () => (await import('./doctor/doctor-command.js')).doctor,
  },
  {
    name: 'explain',
    arguments: [['<key>', 'the key']],
    help: 'Show which nodes hold a record, and explain the result of a read',
    examples: ['caskade explain greeting'],
    load: async () => (await import('./records/explain.js')).explain,
  },
  {
    name: 'node add',
    arguments: [
      ['[nodes...]', 'HOST or HOST:HTTP-PORT of a running node without records, or the number of a drained one'],
    ],
    help: 'Add nodes to the cluster, and rebalance partitions onto them',
    examples: ['caskade node add --dry-run', 'caskade node add 10.0.0.4 10.0.0.5 --wait'],
    load: async () => (await import('./cluster/node-commands.js')).add,
  },
  {
    name: 'node drain',
    arguments: [['<nodes...>', 'node numbers, as "caskade status" shows them']],
    help: 'Move all partitions off nodes; they stay in the cluster and forward requests',
    examples: ['caskade node drain 4 --wait'],
    load: async () => (await import('./cluster/node-commands.js')).drain,
  },
  {
    name: 'node maintenance',
    arguments: [['<nodes...>', 'node numbers, as "caskade status" shows them']],
    help: 'Postpone re-replication while these nodes are down for planned work',
    examples: ['caskade node maintenance 4 --for 2h', 'caskade node maintenance 4 --for 0'],
    load: async () => (await import('./cluster/node-commands.js')).maintenance,
  },
  {
    name: 'node remove',
    arguments: [['<nodes...>', 'node numbers, as "caskade status" shows them']],
    help: 'Remove dead or live nodes permanently, after their partitions have moved to other nodes',
    examples: ['caskade node remove 4 5 --dry-run', 'caskade node remove 4 5 --wait'],
    load: async () => (await import('./cluster/node-commands.js')).remove,
  },
  {
    name: 'node replace',
    arguments: [
      ['<old>', 'the number of a node, dead or alive'],
      ['<new>', 'HOST or HOST:HTTP-PORT of a running node without records'],
    ],
    help: "Move a node's partitions to a new node, and remove the old one",
    examples: ['caskade node replace 3 10.0.0.4 --wait'],
    load: async () => (await import('./cluster/node-commands.js')).replace,
  },
  {
    name: 'replicas',
    arguments: [['[factor]', 'the new replication factor: 1, 3 or 5']],
    help: 'Show the replication factor of the cluster, or change it',
    examples: [
      'caskade replicas',
      'caskade replicas 5 --raise-buckets --dry-run',
      'caskade replicas 3 --confirm --wait',
    ],
    load: async () => (await import('./cluster/replicas.js')).replicas,
  },
  {
    name: 'backup',
    arguments: [['[name]', 'name of the backup, not a path; default: the date']],
    help: 'Back up a running node, or a closed data directory if the flag --data-dir is given',
    examples: ['caskade backup --keep 7', 'caskade backup before-upgrade', 'caskade backup --data-dir ./data'],
    load: async () => (await import('./backup/backup-commands.js')).backup,
  },
  {
    name: 'backup run',
    arguments: [targetArgument],
    help: 'Back up a node or cluster continuously, for point-in-time recovery',
    examples: [
      'caskade backup run s3://backups/caskade --key-file write.key --keep-days 7',
      'caskade backup run /mnt/backups/caskade --no-encryption --once',
    ],
    load: async () => (await import('./backup/target-commands.js')).run,
  },
  {
    name: 'backup list',
    arguments: [targetArgument],
    help: 'Show which points in time can be restored',
    examples: ['caskade backup list s3://backups/caskade'],
    load: async () => (await import('./backup/target-commands.js')).list,
  },
  {
    name: 'backup verify',
    arguments: [targetArgument],
    help: 'Verify every object of a backup target; with --restore, also restore its latest point in time',
    examples: ['caskade backup verify s3://backups/caskade --key-file restore.key --restore'],
    load: async () => (await import('./backup/target-commands.js')).verify,
  },
  {
    name: 'backup prune',
    arguments: [targetArgument],
    help: 'Delete the objects that are needed only for points in time before the retention period',
    examples: ['caskade backup prune s3://backups/caskade --keep-days 7'],
    load: async () => (await import('./backup/target-commands.js')).prune,
  },
  {
    name: 'restore',
    arguments: [
      ['[backup]', 'the directory of a backup, or the target of "caskade backup run"; required unless --discard'],
    ],
    help: 'Verify a backup and restore it into an empty or new --data-dir, or restore a continuous backup into the empty cluster at --url',
    examples: [
      'caskade restore ./data-backups/before-upgrade --data-dir ./data',
      'caskade restore s3://backups/caskade --key-file restore.key --at 2027-01-31T14:02:07.250Z --url 10.0.0.1',
      'caskade restore --discard --url 10.0.0.1',
    ],
    load: async () => (await import('./backup/backup-commands.js')).restore,
  },
  {
    name: 'key new',
    arguments: [['[directory]', 'where the files of --backup are written; default: the current directory']],
    help: 'Print a new key for encryption at rest; with --backup, create write.key and restore.key for continuous backups',
    examples: ['caskade key new', 'caskade key new --backup'],
    load: async () => (await import('./storage/key-commands.js')).newKey,
  },
  {
    name: 'key status',
    arguments: [['[directory]', 'a data directory, or one with backups; default: --data-dir']],
    help: 'Show which keys the files of a directory are encrypted with',
    examples: ['caskade key status ./data', 'caskade key status ./data --encryption-key-file files.key'],
    load: async () => (await import('./storage/key-commands.js')).status,
  },
  {
    name: 'key rewrite',
    arguments: [['[directory]', 'a data directory that no node has open, or one with backups; default: --data-dir']],
    help: 'Re-encrypt all files of a directory with the newest key; rerun the command to resume after an interruption',
    examples: ['caskade key rewrite ./data --encryption-key-file files.key'],
    load: async () => (await import('./storage/key-commands.js')).rewrite,
  },
  {
    name: 'cert init',
    arguments: [],
    help: 'Create a certificate authority and a cluster secret',
    examples: ['caskade cert init', 'caskade cert init --cert-dir /etc/caskade/tls'],
    load: async () => (await import('./cert-commands.js')).init,
  },
  {
    name: 'cert issue',
    arguments: [
      ['<name>', 'writes NAME.crt and NAME.key, replacing existing files'],
      ['[hosts...]', 'names and IP addresses at which clients reach the node; none: the certificate is for a client'],
    ],
    help: 'Create a key and a certificate for a node or a client',
    examples: ['caskade cert issue node-1 db1.example.com 10.0.0.1', 'caskade cert issue shop --valid-days 90'],
    load: async () => (await import('./cert-commands.js')).issue,
  },
  {
    name: 'node give-up',
    arguments: [['<nodes...>', 'the numbers of all nodes that are permanently lost']],
    help: 'Abandon permanently lost nodes, even a majority; without --accept-loss, only report the possible data loss',
    examples: ['caskade node give-up 2 3', 'caskade node give-up 2 3 --accept-loss'],
    load: async () => (await import('./cluster/give-up.js')).giveUp,
  },
  {
    name: 'upgrade status',
    arguments: [],
    help: 'Show the protocol of the cluster and of each node, and what waits for "upgrade finish"',
    examples: ['caskade upgrade status', 'caskade upgrade status -o json'],
    load: async () => (await import('./cluster/upgrade-commands.js')).status,
  },
  {
    name: 'upgrade finish',
    arguments: [],
    help: "Raise the cluster's protocol once every node runs the new release; afterwards no node can be downgraded",
    examples: ['caskade upgrade finish'],
    load: async () => (await import('./cluster/upgrade-commands.js')).finish,
  },
  {
    name: 'convert',
    arguments: [
      ['<from>', 'a data directory that no node has open'],
      ['<to>', 'an empty or a new directory'],
    ],
    help: 'Copy a data directory into a new one that uses the backend given by --store',
    examples: ['caskade convert ./data ./data-bitcask --store bitcask'],
    load: async () => (await import('./storage/directory-commands.js')).convert,
  },
  {
    name: 'check',
    arguments: [['[directory]', 'a data directory that no node has open; default: --data-dir']],
    help: 'Verify every checksum in a closed data directory; with --cluster, scrub all running nodes',
    examples: ['caskade check ./data', 'caskade check --cluster'],
    load: async () => (await import('./storage/directory-commands.js')).check,
  },
  {
    name: 'compact',
    arguments: [
      ['[directory]', 'a data directory that no process has open; default: the running node or cluster at --url'],
    ],
    help: 'Reclaim the disk space of overwritten, deleted and expired records now',
    examples: ['caskade compact', 'caskade compact --only-node 1', 'caskade compact ./data'],
    load: async () => (await import('./storage/compact.js')).compact,
  },
  {
    name: 'repair',
    arguments: [['[directory]', 'a damaged data directory that no node has open; default: --data-dir']],
    help: 'Salvage the intact records of a corrupt data directory; corrupt files move to lost/',
    examples: ['caskade repair ./data'],
    load: async () => (await import('./storage/directory-commands.js')).repair,
  },
  {
    name: 'dump',
    arguments: [
      [
        '<file>',
        'a file of a data directory: NNNNNN.log, .sst, .data, .hint or .keydir, MANIFEST-NNNNNN or CURRENT; or a directory lost/scrub-TIME',
      ],
    ],
    help: 'Print a data file as text: offsets, fields, records and damage',
    examples: ['caskade dump data/000012.sst', 'caskade dump data/MANIFEST-000001'],
    load: async () => (await import('./storage/directory-commands.js')).dump,
  },
  {
    name: 'bench',
    arguments: [],
    help: 'Benchmark a running node with a short load; its keys begin with caskade-bench: and are deleted at the end',
    examples: ['caskade bench --requests 20000'],
    load: async () => (await import('./bench.js')).bench,
  },
  {
    name: 'verify',
    arguments: [],
    help: 'Test the consistency guarantees of a running cluster; its keys begin with caskade-verify: and are deleted at the end',
    examples: ['caskade verify', `caskade verify --seconds 300 --chaos 'ssh "$NODE_HOST" sudo kill -9 "$NODE_PID"'`],
    load: async () => (await import('./verify/verify-command.js')).verify,
  },
  {
    name: 'size',
    arguments: [],
    help: 'Estimate how many machines a cluster needs, from benchmark results',
    examples: [
      'caskade size --keys 1000000000 --ops 1000000',
      'caskade size --keys 50000000 --ops 80000 --machine-count 3',
      'caskade size --keys 50000000 --ops 80000 --protocol http --batch 100',
      'caskade size --keys 50000000 --ops 80000 --hottest-share 0.05',
    ],
    load: async () => (await import('./size/size.js')).size,
  },
  {
    name: 'config print',
    arguments: [],
    help: 'Show the value and source of every setting',
    examples: ['caskade config print', 'CASKADE_HTTP_PORT=8080 caskade config print -o json'],
    load: async () => (await import('./config-print.js')).configPrint,
  },
  {
    name: 'manual',
    arguments: [['[page]', 'a path or file name from the list, optionally followed by #SECTION']],
    help: 'Print a page of the manual as Markdown; without a page, list all pages',
    examples: [
      'caskade manual',
      'caskade manual tutorial',
      'caskade manual reference/membership.md#a-node-that-returns',
    ],
    load: async () => (await import('./manual.js')).manual,
  },
  {
    name: 'version',
    arguments: [],
    help: 'Print the version of this program',
    examples: ['caskade version'],
    load:
      async () =>
      async ({ out }) => {
        out.write(`${version}\n`)
        return exitCode.ok
      },
  },
]
