import { databasePrefixes, type Entry } from '@caskade/engine'
import { inTurns, runToCompletion, type Steps, visitRecords } from '@caskade/engine/internal'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { keysOf, withoutDatabasePrefix } from '../../../keyspace/keys.js'
import type { Reply } from '../../command.js'
import type { KeylessContext } from '../../command-context.js'
import { ReplyWriter } from '../../reply-writer.js'
import type { Session } from '../../sessions/session.js'
import type { SessionCommandSpec } from '../command-spec.js'
import { narrowedBy } from './key-filter.js'

/** A search for keys in the session's database. */
export interface KeySearch {
  /** The partitions to search, or `undefined` for all. A standalone node always searches all keys. */
  readonly partitions: ReadonlySet<number> | undefined
  /** A glob pattern that narrows the scan. Every key that `matches` accepts must also match this pattern. */
  readonly pattern?: Uint8Array
  readonly matches: (key: Uint8Array) => boolean
}

function searchKeys(
  session: Session,
  { partitions, pattern, matches }: KeySearch,
  visit: (key: Uint8Array) => boolean,
) {
  const { node, database } = session
  const visitEntry = (entry: Entry) => {
    const key = withoutDatabasePrefix(database, entry.key)
    return !session.closed && (!matches(key) || visit(key))
  }
  const narrowed = node.store.capabilities.ordered && narrowedBy(database, pattern)
  return node.router.visit({ database, partitions, order: 'any', ...narrowed }, visitEntry, session.deadline)
}

export async function findKeys(session: Session, search: KeySearch, limit = Number.POSITIVE_INFINITY): Promise<Reply> {
  const found = new ReplyWriter(session.node.limits.outputBytesMax)
  let count = 0
  try {
    await searchKeys(session, search, (key) => {
      found.bulkBytes(key)
      if (found.bytes.length !== session.pendingBytes) session.setPendingBytes(found.bytes.length)
      return ++count < limit
    })
  } finally {
    session.setPendingBytes(0)
  }
  return (out) => {
    out.array(count)
    out.raw(found.bytes.subarray(0, found.length))
  }
}

/**
 * Finds the matching keys without yielding, for use inside MULTI or a script, where no other command may interleave. If
 * `start` is given, all matching keys must begin with it.
 */
export function findKeysNow(
  { node, database }: KeylessContext,
  matches: KeySearch['matches'],
  start?: Uint8Array,
): Uint8Array[] {
  const keys: Uint8Array[] = []
  const visit = (entry: Entry) => {
    const key = withoutDatabasePrefix(database, entry.key)
    if (matches(key)) keys.push(key)
  }
  const prefix =
    start && node.store.capabilities.ordered ? Buffer.concat([databasePrefixes[database]!, start]) : undefined
  runToCompletion(visitRecords(node.store, { ...keysOf(database), prefix }, visit))
  return keys
}

/**
 * Builds the handlers of a command that scans the local store and is implemented as the generator `steps`. Other
 * clients may be served whenever the generator yields, except inside MULTI or a script.
 */
export const inSteps = (
  steps: (session: Session, args: CommandArguments) => Steps<Reply>,
): Pick<SessionCommandSpec, 'run' | 'runAsync'> => ({
  run: (session, args, out) => runToCompletion(steps(session, args))(out),
  runAsync(session, args, out) {
    const reply = inTurns(session.node.router.runtime, steps(session, args))
    return reply instanceof Promise ? reply : void reply(out)
  },
})
