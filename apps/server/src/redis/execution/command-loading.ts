import { databasePrefixes, keyBytesMax, type RecordLoader } from '@caskade/engine'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { loadEach, loadKeys } from '../../keyspace/key-loading.js'
import { storedKey } from '../../keyspace/keys.js'
import { type Command, keyIndexes } from '../command.js'
import { overwrites } from '../command-request.js'
import { runOnKeys } from '../host/body-run.js'
import type { CommandHost } from '../host/command-host.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { Session } from '../sessions/session.js'

/**
 * Starts loading the keys that a command reads from disk: see `key-loading.ts`. Of a script's keys, only the declared
 * ones are loaded. Returns `undefined` if the command can run now.
 */
export function loadCommand(
  loader: RecordLoader,
  command: Command,
  database: number,
  args: CommandArguments,
): Promise<unknown> | undefined {
  if (command.runOnKeys === undefined && command.name !== 'watch') return undefined
  if (command.recordSpec?.load !== undefined) return command.recordSpec.load(loader, args)
  const { firstKey, lastKey, script, findKeys } = command
  const hasOneKey = firstKey > 0 && lastKey === firstKey && script === undefined && findKeys === undefined
  return hasOneKey && firstKey < args.count
    ? loadArgument(loader, command, database, args, firstKey)
    : loadArguments(loader, command, database, args)
}

/** Loads several keys. This function is separate so that single-key commands do not allocate its closure. */
function loadArguments(
  loader: RecordLoader,
  command: Command,
  database: number,
  args: CommandArguments,
): Promise<unknown> | undefined {
  const indexes = keyIndexes(command, args)
  return loadEach(indexes.length, (i) => loadArgument(loader, command, database, args, indexes[i]!))
}

function loadArgument(
  loader: RecordLoader,
  command: Command,
  database: number,
  args: CommandArguments,
  index: number,
): Promise<void> | undefined {
  if (args.length(index) === 0) return undefined
  const isOverwritten = command.isWrite && overwrites(command, args, index)
  if (isOverwritten && !(database === 0 && loader.isIndexed(args.bytes, args.start(index), args.end(index))))
    return undefined
  if (database === 0) return loader.load(args.bytes, args.start(index), args.end(index))
  if (databasePrefixes[database]!.length + args.length(index) > keyBytesMax) return undefined
  const key = storedKey(database, args.view(index))
  return loader.load(key, 0, key.length)
}

/**
 * Like `loadCommand`, for a connection's next command on a standalone node. For EXEC, loads the watched keys and those
 * of all queued commands.
 */
export function loadNext(
  loader: RecordLoader,
  { transaction, watched, database }: Session,
  command: Command,
  args: CommandArguments,
): Promise<unknown> | undefined {
  if (command.name !== 'exec' || transaction === undefined) return loadCommand(loader, command, database, args)
  const { queue } = transaction
  return (
    loadKeys(
      loader,
      Array.from(watched.keys(), (name) => Buffer.from(name, 'latin1')),
    ) ?? loadEach(queue.length, (i) => loadCommand(loader, queue[i]!.command, queue[i]!.database, queue[i]!.args))
  )
}

/**
 * Like `runOnKeys`, but at a leader. If the command's records or B-tree pages must first be read from disk, the command
 * has no effect, and the leader runs it again later.
 */
export function runLoaded(
  node: CommandHost,
  command: Command,
  database: number,
  args: CommandArguments,
  out: ReplyWriter,
  started?: number,
): void {
  const context = node.leaderContext
  const { loader } = context.store
  if (loader === undefined) runOnKeys(node, command, context, database, args, out, started)
  else if (loadCommand(loader, command, database, args) === undefined)
    withPageLoads(node, loader, runOnKeys.bind(undefined, node, command, context, database, args, out, started))
}

/**
 * Calls `run`, which executes a request on a partition's leader, so that it does not block on reading B-tree pages from
 * disk. If a page is not cached, `loader` reads it asynchronously, and the whole request runs again later. A nested
 * call just calls `run`, because the outer call already handles page loads.
 */
export function withPageLoads<T>(node: CommandHost, loader: RecordLoader | undefined, run: () => T): T {
  const { loads } = node.collections.cache
  if (loader === undefined || loads.hasBegun) return run()
  loads.begin(loader)
  try {
    return run()
  } finally {
    void loads.end()
  }
}
