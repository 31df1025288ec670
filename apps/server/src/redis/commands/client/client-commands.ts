import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { keyPermission, keysOfIndex, keysUnder, needsCommand, readsAllKeys, writesAllKeys } from '../../acl-checks.js'
import { helpReply } from '../../command-replies.js'
import type { AsyncHandler, Session } from '../../sessions/session.js'
import type { CommandSpec, SessionCommandSpec } from '../command-spec.js'
import { backupAclChecks, clearAclChecks, historyOnAclChecks, scanAclChecks, writeAclChecks } from './command-acl.js'
import { compact, diskUsage } from './disk-commands.js'
import { backup, dump, load } from './dump-commands.js'
import { hello } from './hello.js'
import { history } from './history-commands.js'
import { index, query } from './index-commands.js'
import { loading } from './loading-commands.js'
import { clear, clearInCluster, scan } from './range-commands.js'
import { argumentsPerOperation, field, readTail, writeTail } from './record-arguments.js'
import { read, write } from './record-commands.js'
import { readSpec, writeSpec } from './record-specs.js'
import { changes, watch } from './watch-commands.js'

const baseSpec = (name: string, arity: number, flags: string, summary: string) => ({
  name: `caskade.${name}`,
  arity,
  flags: `${flags} noscript no_multi`,
  since: '7.0.0',
  complexity: 'O(N) where N is the number of records.',
  summary,
})

const subcommand = (name: string, arity: number, flags: string, summary: string): SessionCommandSpec => ({
  ...baseSpec(name, arity, `${flags} skip_slowlog`, summary),
  name,
})

/**
 * Builds a container command whose subcommands share one handler. They are separate entries because they need different
 * permissions.
 */
function containerCommand(
  name: string,
  summary: string,
  runAsync: AsyncHandler,
  specs: SessionCommandSpec[],
): CommandSpec {
  const lines = specs.flatMap((spec) => [spec.name.toUpperCase(), `    ${spec.summary}.`])
  return {
    ...baseSpec(name, -2, 'skip_slowlog', summary),
    subcommands: [
      ...specs.map((spec) => ({ ...spec, runAsync })),
      {
        ...subcommand('help', 2, 'stale', 'Show the subcommands'),
        run: (_session, _args, out) => helpReply(out, `caskade.${name}`, lines),
      },
    ],
  }
}

/** Whoever may close the database may also delete all its keys. */
const loadingStep = (name: string, arity: number, summary: string): SessionCommandSpec => ({
  ...subcommand(name, arity, 'write', summary),
  categories: '@keyspace @dangerous',
  actsAs: ['flushall'],
  aclChecks: writesAllKeys,
})

/** Builds the ACL check for the keys covered by the index named in argument `at`. */
const indexedKeys = (at: number) => (args: CommandArguments, session: Session) => [
  keysOfIndex(session.node.router, args.view(at).toString()),
]

/**
 * The CASKADE.* commands, which provide what `@caskade/client` needs beyond Redis's commands. See
 * docs/internals/client-commands.md.
 */
export const clientCommands: readonly CommandSpec[] = [
  {
    ...baseSpec('hello', 2, 'stale', 'Get the limits, the nodes and the replicas of all partitions'),
    complexity: 'O(N) where N is the number of partitions.',
    isForAllUsers: true,
    run: hello,
  },
  {
    ...baseSpec('read', -(2 + readTail), 'readonly', 'Get records with their versions, expiries and types'),
    keys: [1, -1 - readTail, 1],
    keyFlags: ['RO access'],
    actsAs: ['get'],
    runOnKeys: read,
    recordSpec: readSpec,
  },
  {
    ...baseSpec('write', -(1 + argumentsPerOperation + writeTail), 'write', 'Write all records or none, at most once'),
    keys: [1, -1 - writeTail, argumentsPerOperation],
    keyFlags: ['RW update'],
    keyPermissionOf: (args, at) => (args.is(at + field.action, 'check') ? keyPermission.any : keyPermission.write),
    aclChecks: writeAclChecks,
    runOnKeys: write,
    recordSpec: writeSpec,
  },
  {
    ...baseSpec('scan', -7, 'readonly', 'Get the next records of a range'),
    actsAs: ['scan'],
    aclChecks: scanAclChecks,
    runAsync: scan,
  },
  containerCommand('index', 'Create, drop, list or check indexes', index, [
    { ...subcommand('create', -5, 'admin', 'Create an index'), isAudited: true },
    { ...subcommand('drop', 3, 'admin', 'Drop an index'), isAudited: true },
    subcommand('list', 2, 'readonly', 'List the indexes'),
    { ...subcommand('check', -3, 'readonly', 'Compare an index with the records'), sessionAclChecks: indexedKeys(2) },
  ]),
  {
    ...baseSpec('query', -2, 'readonly', 'Find records by their values'),
    actsAs: ['get'],
    sessionAclChecks: indexedKeys(1),
    runAsync: query,
  },
  {
    ...baseSpec('clear', -3, 'write skip_slowlog', 'Delete the records of a range'),
    categories: '@keyspace',
    actsAs: ['del'],
    aclChecks: clearAclChecks,
    run: clear,
    runInCluster: clearInCluster,
  },
  {
    ...baseSpec('watch', -4, 'readonly', 'Begin to collect the changes of keys with a prefix'),
    actsAs: ['get'],
    aclChecks: (args) => [keysUnder(args.view(1))],
    run: watch,
  },
  {
    ...baseSpec('changes', 1, 'readonly skip_slowlog', 'Wait for collected changes'),
    actsAs: ['get'],
    // The collector checks the keys of each watcher. A waiting poll still needs the permission for its command.
    sessionAclChecks: () => [],
    runAsync: changes,
    pollsChanges: true,
  },
  containerCommand('history', 'Read the history of all writes, or switch it on or off', history, [
    subcommand('status', -2, 'readonly', 'Show what the history retains'),
    {
      ...subcommand('on', -2, 'admin', 'Switch the history on, or change its settings'),
      sessionAclChecks: historyOnAclChecks,
      isAudited: true,
    },
    { ...subcommand('off', 2, 'admin', 'Switch the history off, and remove it'), isAudited: true },
    {
      ...subcommand('read', -3, 'readonly', 'Get the changes after a cursor'),
      actsAs: ['get'],
      aclChecks: (args) => (args.count > 3 ? [keysUnder(args.view(3))] : []),
      pollsChanges: true,
    },
  ]),
  {
    ...baseSpec('diskusage', -1, 'readonly skip_slowlog', 'Get the disk space and the live data of the nodes'),
    complexity: 'O(N) where N is the number of files.',
    aclChecks: () => [needsCommand('info')],
    runAsync: diskUsage,
  },
  containerCommand('compact', 'Rewrite the files of a node without overwritten, deleted and expired records', compact, [
    subcommand('nodes', 2, 'admin', 'List the numbers of the nodes'),
    { ...subcommand('start', 3, 'admin', 'Start the compaction of a node'), actsAs: ['config|set'], isAudited: true },
    subcommand('status', 3, 'admin', 'Get the progress or the result of the last compaction of a node'),
  ]),
  {
    ...baseSpec('dump', -2, 'admin readonly skip_slowlog', 'Get the next records of all databases, for a backup'),
    actsAs: ['scan', 'get'],
    aclChecks: readsAllKeys,
    runAsync: dump,
  },
  {
    ...baseSpec('load', -5, 'admin write skip_slowlog', 'Write records of any database, for a restore'),
    actsAs: ['set', 'restore'],
    aclChecks: writesAllKeys,
    runAsync: load,
  },
  {
    ...baseSpec('backup', -2, 'admin', 'Get or restore the settings that a backup has, or report its state'),
    aclChecks: backupAclChecks,
    runAsync: backup,
  },
  containerCommand('loading', 'Close the database to clients during a restore or an import', loading, [
    loadingStep('status', 2, 'Show whether the database is closed, and which protections it has'),
    { ...loadingStep('begin', 4, 'Close the database'), isAudited: true },
    loadingStep('join', 3, 'Declare that this connection belongs to a restore or import'),
    {
      ...loadingStep('end', 4, 'Open the database, with the users and the size limit of a backup'),
      aclChecks: (args) => (args.is(3, '{}') ? writesAllKeys() : [...writesAllKeys(), needsCommand('config|set')]),
      isAudited: true,
    },
    {
      ...loadingStep('discard', 2, 'Delete the records of an unfinished restore, and open the database'),
      isAudited: true,
    },
  ]),
]
