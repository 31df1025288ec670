import { CaskadeError } from '@caskade/engine'
import { pageNotLoaded } from '@caskade/engine/internal'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { decodeReplies, encodeTransaction } from '../../keyspace/forwarded-command-format.js'
import { storedKey } from '../../keyspace/keys.js'
import { hasChanged, watchedVersionIn } from '../../keyspace/operations.js'
import { partitionError } from '../../routing/request/partition-error.js'
import { allOrNothing, execAbort } from '../caskade-limits.js'
import type { QueuedCommand, Reply } from '../command.js'
import { lockedKeys, mayUseOtherKeys } from '../command-request.js'
import { isForwarded, wholeKeyspaceInMultiError } from '../host/leader-listing.js'
import { ReplyError } from '../record-type.js'
import type { ReplyWriter } from '../reply-writer.js'
import { encodeForLeader, fetchScripts, isScriptMissing } from '../scripts/cluster-scripts.js'
import type { Session, Transaction } from '../sessions/session.js'
import { runCommand } from '../sessions/session-run.js'
import type { CommandSpec } from './command-spec.js'
import { multiMasterKeyOf, runOnOneKey } from './one-key-commands.js'
import { messageRefusal } from './pubsub/publish-commands.js'

/** Estimated memory overhead of a watched key, excluding the key itself. */
const watchedKeyBytes = 120

function multi(session: Session, _: CommandArguments, out: ReplyWriter): void {
  if (session.transaction !== undefined) {
    out.error('ERR MULTI calls can not be nested')
    return
  }
  session.transaction = { queue: [], bytes: 0, database: session.database, isAborted: false }
  out.ok()
}

function discard(session: Session, _: CommandArguments, out: ReplyWriter): void {
  if (session.transaction === undefined) {
    out.error('ERR DISCARD without MULTI')
    return
  }
  session.endTransaction()
  out.ok()
}

const watchedName = ({ database }: Session, args: CommandArguments, index: number) =>
  storedKey(database, args.view(index)).toString('latin1')

/**
 * Validates a WATCH, and returns the argument indexes of the keys that are not watched yet. Returns `undefined` after
 * writing an error reply.
 */
function newlyWatched(session: Session, args: CommandArguments, out: ReplyWriter): number[] | undefined {
  if (session.transaction !== undefined) {
    out.error('ERR WATCH inside MULTI is not allowed')
    return undefined
  }
  const { transactionBytesMax } = session.node.limits
  const indexes = new Map<string, number>()
  let bytes = session.watchedBytes
  for (let i = 1; i < args.count && bytes <= transactionBytesMax; i++) {
    const key = watchedName(session, args, i)
    if (session.watched.has(key) || indexes.has(key)) continue
    indexes.set(key, i)
    bytes += key.length + watchedKeyBytes
  }
  if (bytes <= transactionBytesMax) return [...indexes.values()]
  out.error(`ERR at most ${transactionBytesMax} bytes of keys can be watched: EXEC or UNWATCH first`)
  return undefined
}

function recordWatched(session: Session, key: string, version: number): void {
  const { node } = session
  const bytes = key.length + watchedKeyBytes
  session.watched.set(key, version)
  session.watchedBytes += bytes
  node.clientBytes += bytes
  if (node.clientBytes > node.limits.clientsBytesMax) node.evict()
}

/** Records the version of each watched key. EXEC compares versions, so it also detects writes made over HTTP. */
function watch(session: Session, args: CommandArguments, out: ReplyWriter): void {
  const indexes = newlyWatched(session, args, out)
  if (indexes === undefined) return
  for (const i of indexes) {
    const key = storedKey(session.database, args.view(i))
    recordWatched(session, key.toString('latin1'), watchedVersionIn(session.node.store, key))
  }
  out.ok()
}

/** Runs WATCH in a cluster, where the versions come from the keys' leaders. */
function watchInCluster(session: Session, args: CommandArguments, out: ReplyWriter): Promise<Reply> | undefined {
  const indexes = newlyWatched(session, args, out)
  return indexes && watchAtLeaders(session, args, indexes)
}

async function watchAtLeaders(session: Session, args: CommandArguments, indexes: readonly number[]): Promise<Reply> {
  const versions = await session.node.router.strong!.watch(
    indexes.map((i) => storedKey(session.database, args.view(i))),
    session.deadline,
  )
  return (out) => {
    for (const [key, version] of versions) if (!session.watched.has(key)) recordWatched(session, key, version)
    out.ok()
  }
}

/**
 * Handles keys that did not exist when they were watched, at a time when this node had not yet joined a cluster.
 * Returns true if any of them may have been written since. Only the local store tracks writes to such keys, so their
 * leaders cannot check them. A key counts as written if this node is not a replica of its partition.
 */
function resolveLocalMarks({ watched, node }: Session): boolean {
  for (const [name, version] of watched) {
    if (version >= 0) continue
    const key = Buffer.from(name, 'latin1')
    if (!node.router.strong!.isReplicaOf(key) || watchedVersionIn(node.store, key) !== version) return true
    watched.set(name, 0)
  }
  return false
}

function unwatch(session: Session, _: CommandArguments, out: ReplyWriter): void {
  session.unwatch()
  out.ok()
}

function watchedChanged({ watched, node }: Session): boolean {
  if (watched.size === 0) return false
  const keys = Array.from(watched, ([name, version]) => ({ key: Buffer.from(name, 'latin1'), version }))
  return hasChanged(keys, (key) => watchedVersionIn(node.store, key))
}

function exec(session: Session, _: CommandArguments, out: ReplyWriter): void {
  const { transaction } = session
  if (transaction === undefined) {
    out.error('ERR EXEC without MULTI')
    return
  }
  const { queue, isAborted } = transaction
  if (!isAborted && queue.some(({ command }) => command.script !== undefined))
    session.node.scripts.scheduler.admitExec()
  const changed = !isAborted && watchedChanged(session)
  // EXEC normally loads an uncached B-tree page of a collection asynchronously, and then runs again from the start.
  // Connection and server commands must not run twice, so a transaction with any of them reads pages synchronously.
  const mayRunAgain = !isAborted && !changed && queue.every(({ command }) => command.runOnKeys !== undefined)
  if (!mayRunAgain) {
    void session.node.collections.cache.loads.end()
    session.endTransaction()
  }
  if (isAborted) {
    out.error('EXECABORT Transaction discarded because of previous errors.')
    return
  }
  if (changed) {
    out.nullArray()
    return
  }
  const { node, database } = session
  const runAll = () => allOrNothing(node, out, () => runQueue(session, queue, out))
  try {
    // Write one atomic batch, so that a crash leaves either all of the transaction's writes or none.
    node.effects.atomic(queue.some(({ command }) => command.isWrite) ? () => node.store.atomic(runAll) : runAll)
  } catch (error) {
    session.database = database
    if (error !== pageNotLoaded) session.endTransaction()
    throw error
  }
  session.endTransaction()
}

/**
 * Runs the queued commands and writes EXEC's reply. If the key commands have already run at a leader, `replies` holds
 * their replies.
 */
function runQueue(
  session: Session,
  queue: readonly QueuedCommand[],
  out: ReplyWriter,
  replies?: Iterator<Uint8Array>,
): void {
  session.inExecOrScript = true
  try {
    out.array(queue.length)
    const { node, link } = session
    for (const queued of queue) {
      const { command, args } = queued
      const start = out.length
      const startedMs = node.lastMonotonicMs
      const ranAtLeader = replies !== undefined && isForwarded(node, command)
      if (node.monitors.isOn) node.monitors.show(session, command, args)
      if (ranAtLeader) session.tracking?.afterRead(queued)
      if (ranAtLeader) out.rawUnlimited(replies.next().value)
      else runCommand(session, command, args, out)
      link.ranInExec?.(queued, start, ranAtLeader ? undefined : node.lastMonotonicMs - startedMs)
    }
  } finally {
    session.inExecOrScript = false
  }
}

function refusalInCluster(session: Session, queue: readonly QueuedCommand[]): string | undefined {
  for (const { command, args } of queue) {
    // A command that uses all keys, such as KEYS, is normally rejected when it is queued. It can only be here if it was
    // queued before this node joined a cluster.
    if (command.isWholeKeyspace === true && !isForwarded(session.node, command))
      return wholeKeyspaceInMultiError(command)
    // Validate PUBLISH messages before the commit. They are published after it, when the transaction cannot be rolled
    // back.
    const refusal = command.publishes === true ? messageRefusal(session.node, args, 'ERR') : undefined
    if (refusal !== undefined) return refusal
  }
  return undefined
}

/**
 * Runs EXEC in a cluster. The key commands run atomically at a leader, and the remaining commands then run on this
 * node.
 */
function execInCluster(session: Session, args: CommandArguments, out: ReplyWriter): Promise<Reply> | undefined {
  const { transaction, watched } = session
  if (transaction === undefined || transaction.isAborted) return void exec(session, args, out)
  const { queue } = transaction
  const refusal = refusalInCluster(session, queue)
  if (refusal !== undefined) {
    session.tracking?.discardReads()
    session.endTransaction()
    out.error(execAbort(refusal))
    return undefined
  }
  if (resolveLocalMarks(session)) {
    session.endTransaction()
    out.nullArray()
    return undefined
  }
  const isLocal = watched.size === 0 && !queue.some(({ command }) => isForwarded(session.node, command))
  return isLocal ? void exec(session, args, out) : execAtLeader(session, transaction)
}

/**
 * Encodes a transaction's commands for sending to the leader. The first EVALSHA of each script is sent with the
 * script's source, which can make the transaction much larger. `transactionBytesMax` is therefore checked again.
 */
function encodeCommands(session: Session, commands: readonly QueuedCommand[]): Uint8Array[] {
  const sent = new Set<string>()
  let bytes = 0
  return commands.map((queued) => {
    const encoded = encodeForLeader(session, queued, sent)
    bytes += encoded.length
    if (bytes > session.node.limits.transactionBytesMax) throw partitionError('too long')
    return encoded
  })
}

async function transact(
  session: Session,
  commands: readonly QueuedCommand[],
  encoded: Uint8Array,
): Promise<Uint8Array> {
  const keys = lockedKeys(commands, session.watched.keys())
  const writes = commands.some(({ command }) => command.isWrite)
  session.trackWrites(keys)
  if (writes) for (const queued of commands) session.trackUndeclaredWrites(queued)
  const { reply } = await session.node.router.strong!.transact(
    { keys, hasOtherKeys: commands.some(mayUseOtherKeys), command: encoded, writes },
    session.tracking?.noLoop === true ? session.id : undefined,
    session.deadline,
  )
  return reply
}

async function execAtLeader(session: Session, { queue, bytes }: Transaction): Promise<Reply> {
  const { watched, node } = session
  const forwarded = queue.filter(({ command }) => isForwarded(session.node, command))
  let replies: Uint8Array[] | undefined
  try {
    if (forwarded.some(({ command, args }) => isScriptMissing(node, command, args))) await fetchScripts(node, queue)
    const key = multiMasterKeyOf(node, forwarded, watched.size > 0)
    const encoded = encodeTransaction(watched, encodeCommands(session, forwarded))
    const reply = await (key === undefined
      ? transact(session, forwarded, encoded)
      : runOnOneKey(session, key, forwarded, encoded, session.deadline))
    replies = decodeReplies(reply)
    if (replies === undefined) session.tracking?.discardReads()
    if (!session.closed) session.setPendingBytes(bytes + reply.length)
  } catch (error) {
    // On CASKADE_TOO_LARGE, the leader has rolled back the transaction, and the error message is its reply.
    throw error instanceof CaskadeError && error.code === 'CASKADE_TOO_LARGE' ? new ReplyError(error.message) : error
  } finally {
    session.endTransaction()
  }
  return (out) => {
    session.setPendingBytes(0)
    if (replies === undefined) out.nullArray()
    else runQueue(session, queue, out, replies.values())
  }
}

const transactionFlags = 'noscript loading stale fast allow_busy'

export const transactionCommands: readonly CommandSpec[] = [
  {
    name: 'multi',
    arity: 1,
    flags: transactionFlags,
    since: '1.2.0',
    complexity: 'O(1)',
    summary: 'Begin a transaction',
    neverQueued: true,
    run: multi,
  },
  {
    name: 'exec',
    arity: 1,
    flags: 'noscript loading stale skip_slowlog',
    since: '1.2.0',
    complexity: 'Depends on commands in the transaction',
    summary: 'Run the commands queued since MULTI, atomically',
    neverQueued: true,
    run: (session, args, out) => session.node.scripts.inExec(() => exec(session, args, out)),
    runInCluster: execInCluster,
  },
  {
    name: 'discard',
    arity: 1,
    flags: transactionFlags,
    since: '2.0.0',
    complexity: 'O(N) where N is the number of queued commands.',
    summary: 'Drop the commands queued since MULTI',
    neverQueued: true,
    run: discard,
  },
  {
    name: 'watch',
    arity: -2,
    flags: transactionFlags,
    keys: [1, -1, 1],
    keyFlags: ['RO'],
    since: '2.2.0',
    complexity: 'O(1) for every key.',
    summary: 'Run the next EXEC only if these keys do not change before',
    differs: 'in a cluster, `EXEC` also fails if the leader of a missing watched key has changed',
    neverQueued: true,
    run: watch,
    runInCluster: watchInCluster,
  },
  {
    name: 'unwatch',
    arity: 1,
    flags: transactionFlags,
    since: '2.2.0',
    complexity: 'O(1)',
    summary: 'Forget the watched keys',
    run: unwatch,
  },
]
