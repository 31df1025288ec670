import { runToCompletion } from '@caskade/engine/internal'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { countIn } from '../../../keyspace/database-sizes.js'
import { asClientTask } from '../../../routing/database/ranges/client-task.js'
import { type RangeWatcher, reportTo } from '../../../routing/request/key-selection.js'
import type { Reply } from '../../command.js'
import type { KeylessContext } from '../../command-context.js'
import type { ReplyWriter } from '../../reply-writer.js'
import type { Session } from '../../sessions/session.js'

/** Number of keys that DBSIZE counts between checks of whether any client is still waiting. */
const keysPerCheck = 1024

/** Runs DBSIZE synchronously, for use inside MULTI or a script. */
export function countNow({ node, database }: KeylessContext, _: CommandArguments, out: ReplyWriter): void {
  out.integer(runToCompletion(countIn(node.store, { purpose: 'counted', database })))
}

export async function countKeys(
  session: Session,
  partitions: ReadonlySet<number> | undefined,
  slot?: number,
): Promise<Reply> {
  const { node, database, deadline } = session
  const count = await node.router.count({ database, partitions, slot }, { isWanted: () => !session.closed, deadline })
  return (out) => out.integer(count)
}

export const dbsize = (session: Session): Promise<Reply> =>
  sharedCount(session, (watcher) => countStandalone(session, watcher))

export function dbsizeInCluster(session: Session): Promise<Reply> {
  const { node, database } = session
  const partitions = session.listedPartitions()
  if (partitions !== undefined) return countKeys(session, partitions)
  return sharedCount(session, (watcher) => node.router.count({ database }, watcher))
}

/**
 * Lets concurrent DBSIZE calls share one scan that counts the keys. A client that arrives during a scan waits and
 * shares the next scan, because the running one may miss that client's writes.
 */
async function sharedCount(session: Session, begin: (watcher: RangeWatcher) => Promise<number>): Promise<Reply> {
  const { node, database, deadline } = session
  const { runningCounts } = node
  if (runningCounts.has(database)) await runningCounts.get(database)!.keys.catch(() => {})
  if (runningCounts.has(database)) runningCounts.get(database)!.requesters.push(session)
  else if (session.closed) return () => {}
  else {
    const requesters = [session]
    const isWanted = () => requesters.some(({ closed }) => !closed)
    runningCounts.set(database, {
      requesters,
      keys: begin({ isWanted, deadline }).finally(() => runningCounts.delete(database)),
    })
  }
  const keys = await runningCounts.get(database)!.keys
  return (out) => out.integer(keys)
}

/** Counts the keys on a standalone node. The result is cached until the next write to the store. */
async function countStandalone({ node, database }: Session, watcher: RangeWatcher): Promise<number> {
  const { sequence } = node.store.stats()
  const cached = node.dbsizeCache.get(database)
  if (cached?.sequence === sequence) return cached.keys
  let expiring = false
  const keys = await asClientTask(node.router.env.tasks, 'count', (round) =>
    node.router.visit({ purpose: 'counted', database }, ({ expiresAt }) => {
      if (expiresAt !== 0) expiring = true
      if (++round.done % keysPerCheck === 0) reportTo(watcher, keysPerCheck)
      return true
    }),
  )
  // Do not cache a count that includes expiring keys, because it can become wrong without a write.
  if (!expiring) node.dbsizeCache.set(database, { sequence, keys })
  return keys
}
