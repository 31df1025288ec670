import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { Reply } from '../command.js'
import { syntaxError } from '../command-replies.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { Session } from '../sessions/session.js'
import type { CommandSpec } from './command-spec.js'

const alreadyRunning = 'ERR Background save already in progress'

function bgsave({ node, inExecOrScript }: Session, args: CommandArguments, out: ReplyWriter): void {
  if (args.count > 2 || (args.count === 2 && !args.is(1, 'schedule'))) {
    out.error(syntaxError)
    return
  }
  if (node.backups.runningSince !== undefined) {
    out.error(alreadyRunning)
    return
  }
  node.backups.make().catch((error: unknown) => {
    node.log('backup-failed', { reason: Error.isError(error) ? error.message : String(error) })
  })
  out.simple(inExecOrScript ? 'Background saving scheduled' : 'Background saving started')
}

function save({ node }: Session, _: CommandArguments, out: ReplyWriter): Promise<Reply> | undefined {
  if (node.backups.runningSince === undefined) return node.backups.make().then(() => (later) => later.ok())
  out.error(alreadyRunning)
  return undefined
}

/** BGSAVE, SAVE and LASTSAVE, which expose the backups of `caskade backup` under Redis's command names. */
export const backupCommands: readonly CommandSpec[] = [
  {
    name: 'bgsave',
    arity: -1,
    flags: 'admin noscript no_async_loading',
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Start a backup in the directory for backups',
    differs:
      'creates a timestamped [backup](../operations/backup.md) in `backup-dir`. It never deletes old backups: use ' +
      '`caskade backup --keep N`. Durability does not depend on it',
    isAudited: true,
    run: bgsave,
  },
  {
    name: 'save',
    arity: 1,
    flags: 'admin noscript no_async_loading no_multi',
    since: '1.0.0',
    complexity: 'O(N) where N is the number of files.',
    summary: 'Make a backup in the directory for backups, and wait for it',
    differs: 'creates the same backup as `BGSAVE`, without blocking other clients',
    isAudited: true,
    runAsync: save,
  },
  {
    name: 'lastsave',
    arity: 1,
    flags: 'loading stale fast',
    categories: '@admin @dangerous',
    tips: 'nondeterministic_output',
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Get the Unix time of the latest complete backup; before the first one, of the start',
    differs: 'reports the latest backup, whichever interface requested it',
    run: ({ node }, _args, out) => out.integer(Math.floor(node.backups.completedAt / 1000)),
  },
]
