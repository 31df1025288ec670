import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { helpReply } from '../../command-replies.js'
import type { RunSliced, Session } from '../../sessions/session.js'
import { keyRight, keysOfIndex, keysUnder, readsAllKeys, writesAllKeys } from '../../uses.js'
import type { CommandSpec, SessionCommandSpec } from '../command-spec.js'
import { usedByBackup, usedByClear, usedByHistoryOn, usedByScan, usedByWrite } from './command-uses.js'
import { backup, dump, load } from './dump-commands.js'
import { hello } from './hello.js'
import { history } from './history-commands.js'
import { index, query } from './index-commands.js'
import { clear, clearInCluster, scan } from './range-commands.js'
import { argumentsPerOperation, field, readTail, writeTail } from './record-arguments.js'
import { read, write } from './record-commands.js'
import { readOptions, writeOptions } from './record-options.js'
import { changes, watch, watchedKeys } from './watch-commands.js'

const described = (name: string, arity: number, flags: string, summary: string) => ({
  name: `caskade.${name}`,
  arity,
  flags: `${flags} noscript no_multi`,
  since: '7.0.0',
  complexity: 'O(N) where N is the number of records.',
  summary,
})

const subcommand = (name: string, arity: number, flags: string, summary: string): SessionCommandSpec => ({
  ...described(name, arity, `${flags} skip_slowlog`, summary),
  name,
})

/** One function runs all its subcommands. They differ in the rights that they need. */
function family(name: string, summary: string, runSliced: RunSliced, specs: SessionCommandSpec[]): CommandSpec {
  const lines = specs.flatMap((spec) => [spec.name.toUpperCase(), `    ${spec.summary}.`])
  return {
    ...described(name, -2, 'skip_slowlog', summary),
    subcommands: [
      ...specs.map((spec) => ({ ...spec, runSliced })),
      {
        ...subcommand('help', 2, 'stale', 'Show the subcommands'),
        run: (_session, _args, out) => helpReply(out, `caskade.${name}`, lines),
      },
    ],
  }
}

/** For a command that has the name of an index in this argument. */
const indexedKeys = (at: number) => (args: CommandArguments, session: Session) => [
  keysOfIndex(session.node.router, args.view(at).toString()),
]

/** What `@caskade/client` needs and Redis's commands lack: docs/server/client-commands.md. */
export const clientCommands: readonly CommandSpec[] = [
  {
    ...described('hello', 2, 'stale', 'Get the limits, the nodes and the owners of all partitions'),
    complexity: 'O(N) where N is the number of partitions.',
    isForAllUsers: true,
    run: hello,
  },
  {
    ...described('read', -(2 + readTail), 'readonly', 'Get records with their versions, expiries and types'),
    keys: [1, -1 - readTail, 1],
    keyFlags: ['RO access'],
    actsAs: ['get'],
    runOnKeys: read,
    records: readOptions,
  },
  {
    ...described('write', -(1 + argumentsPerOperation + writeTail), 'write', 'Write all records or none, at most once'),
    keys: [1, -1 - writeTail, argumentsPerOperation],
    keyFlags: ['RW update'],
    keyRightOf: (args, at) => (args.is(at + field.action, 'check') ? keyRight.any : keyRight.write),
    uses: usedByWrite,
    runOnKeys: write,
    records: writeOptions,
  },
  {
    ...described('scan', 7, 'readonly', 'Get the next records of a range'),
    actsAs: ['scan'],
    uses: usedByScan,
    runSliced: scan,
  },
  family('index', 'Create, drop, list or check indexes', index, [
    { ...subcommand('create', -5, 'admin', 'Create an index'), isAudited: true },
    { ...subcommand('drop', 3, 'admin', 'Drop an index'), isAudited: true },
    subcommand('list', 2, 'readonly', 'List the indexes'),
    { ...subcommand('check', -3, 'readonly', 'Compare an index with the records'), sessionUses: indexedKeys(2) },
  ]),
  {
    ...described('query', -2, 'readonly', 'Find records by their values'),
    actsAs: ['get'],
    sessionUses: indexedKeys(1),
    runSliced: query,
  },
  {
    ...described('clear', -3, 'write skip_slowlog', 'Delete the records of a range'),
    categories: '@keyspace',
    actsAs: ['del'],
    uses: usedByClear,
    run: clear,
    runInCluster: clearInCluster,
  },
  {
    ...described('watch', 3, 'readonly', 'Begin to collect the changes of keys with a prefix'),
    actsAs: ['get'],
    uses: (args) => [keysUnder(args.view(1))],
    run: watch,
  },
  {
    ...described('changes', 1, 'readonly skip_slowlog', 'Wait for collected changes'),
    actsAs: ['get'],
    sessionUses: watchedKeys,
    runSliced: changes,
    pollsChanges: true,
  },
  family('history', 'Read the history of all writes, or switch it on or off', history, [
    subcommand('status', 2, 'readonly', 'Tell what the history keeps'),
    {
      ...subcommand('on', -2, 'admin', 'Switch the history on, or change its settings'),
      sessionUses: usedByHistoryOn,
      isAudited: true,
    },
    { ...subcommand('off', 2, 'admin', 'Switch the history off, and remove it'), isAudited: true },
    {
      ...subcommand('read', 7, 'readonly', 'Get the changes after a cursor'),
      actsAs: ['get'],
      uses: (args) => [keysUnder(args.view(3))],
      pollsChanges: true,
    },
  ]),
  {
    ...described('dump', -2, 'admin readonly skip_slowlog', 'Get the next records of all databases, for a backup'),
    actsAs: ['scan', 'get'],
    uses: readsAllKeys,
    runSliced: dump,
  },
  {
    ...described('load', -5, 'admin write skip_slowlog', 'Write records of any database, for a restore'),
    actsAs: ['set', 'restore'],
    uses: writesAllKeys,
    runSliced: load,
  },
  {
    ...described('backup', -2, 'admin', 'Get or restore the settings that a backup has, or report its state'),
    uses: usedByBackup,
    runSliced: backup,
  },
]
