import { listPage, runToCompletion } from '@caskade/engine/internal'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { keysOf } from '../../../keyspace/keys.js'
import { writesAllKeys } from '../../acl-checks.js'
import type { Reply } from '../../command.js'
import { syntaxError } from '../../command-replies.js'
import type { ReplyWriter } from '../../reply-writer.js'
import { type RespNode, type Session, writeState } from '../../sessions/session.js'
import type { CommandSpec } from '../command-spec.js'

/** The database to flush, or `undefined` for all databases. */
type FlushTarget = number | undefined

function areValid(args: CommandArguments, out: ReplyWriter): boolean {
  if (args.count === 1 || (args.count === 2 && (args.is(1, 'sync') || args.is(1, 'async')))) return true
  out.error(syntaxError)
  return false
}

/** Deletes the keys synchronously, for use inside MULTI. */
function flushNow({ store, notifications, tracking }: RespNode, database: FlushTarget): void {
  tracking.invalidateAll()
  notifications.flushed(database)
  const range = database === undefined ? { keysOnly: true } : keysOf(database)
  for (const { key } of runToCompletion(listPage(store, range)).entries) store.deleteSync(key)
}

async function flush(session: Session, database: FlushTarget): Promise<Reply> {
  const { node } = session
  node.dbsizeCache.clear()
  node.tracking.invalidateAll()
  if (node.localMember !== undefined) session.writeStates.fill(writeState.acknowledged)
  // Only database 0 has buckets.
  if (!database) for (const bucket of node.localMember?.buckets?.multiMaster ?? []) session.bucketWrites.addAll(bucket)
  await node.router.clear(database, session.deadline)
  // Set `wrote` again: `clear` may have deleted keys in later event loop turns, and the reply must wait until those
  // deletions are durable too.
  session.wrote = true
  return (out) => out.ok()
}

const flushCommand = (name: string, summary: string, targetOf: (session: Session) => FlushTarget): CommandSpec => ({
  name,
  arity: -1,
  flags: 'write',
  categories: '@keyspace @dangerous',
  tips: 'request_policy:all_shards response_policy:all_succeeded',
  since: '1.0.0',
  complexity: 'O(1); O(N) inside MULTI and in a cluster, where N is the number of keys.',
  summary,
  run: (session, args, out) => {
    if (!areValid(args, out)) return
    flushNow(session.node, targetOf(session))
    out.ok()
  },
  isWholeKeyspace: true,
  aclChecks: writesAllKeys,
  isAudited: true,
  runAsync: (session, args, out) => (areValid(args, out) ? flush(session, targetOf(session)) : undefined),
})

export const flushCommands: readonly CommandSpec[] = [
  flushCommand('flushall', 'Remove the keys of all databases', () => undefined),
  flushCommand('flushdb', 'Remove the keys of the selected database', ({ database }) => database),
]
