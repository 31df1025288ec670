import type { RecordLoader } from '@caskade/engine'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { execAbort } from '../caskade-limits.js'
import { type Command, findCommand, hasArity, type Reply } from '../command.js'
import { namedDatabase } from '../commands/keyspace/database-argument.js'
import { bucketRefusal } from '../commands/one-key-commands.js'
import { failureMessage } from '../error-replies.js'
import { addRunTime } from '../host/body-run.js'
import { listsAtLeader, wholeKeyspaceInMultiError } from '../host/leader-listing.js'
import type { ReplyWriter } from '../reply-writer.js'
import { commandRefusal } from '../sessions/command-refusal.js'
import type { AsyncHandler, ServerCommand, Session } from '../sessions/session.js'
import { audit, runCommand } from '../sessions/session-run.js'
import { blockingMs, isNullReply } from './blocking/waiter.js'
import { loadCommand, loadNext } from './command-loading.js'

/** Estimated memory that a command queued by MULTI needs, besides its bytes. */
const queuedCommandBytes = 300
/**
 * Maximum number of times that a command is postponed to load B-tree pages from disk. After that it reads them
 * synchronously, in case pages are evicted as fast as they are loaded.
 */
const pageWaitsMax = 256

/**
 * The result of `dispatch`. A postponed command has had no effect and has no reply. In all other cases, the reply has
 * been written.
 */
type Outcome = 'ran' | 'queued' | 'rejected' | 'postponed'

/**
 * Runs, queues or rejects one command, making the checks in the same order as Redis. If it returns a promise, the reply
 * comes later, and the connection's further commands must wait. For an unknown subcommand, `command` is the parent
 * command.
 */
export function dispatch(
  session: Session,
  command: ServerCommand | undefined,
  args: CommandArguments,
  out: ReplyWriter,
  isInCluster: boolean,
): Outcome | Promise<Reply> {
  const { node } = session
  if (command === undefined) {
    if (!isCrossProtocol(args)) return reject(session, command, unknownCommand(args), out)
    session.link.kill()
    return 'rejected'
  }
  const refusal =
    command.children !== undefined && args.count > 1 ? unknownSubcommand(args) : commandRefusal(session, command, args)
  if (refusal !== undefined) return reject(session, command, refusal, out)
  session.lastCommand = command
  if (session.transaction !== undefined && command.neverQueued !== true)
    return isInCluster && command.isWholeKeyspace === true && !listsAtLeader(node, command)
      ? reject(session, command, wholeKeyspaceInMultiError(command), out)
      : enqueue(session, command, args, out)
  const pending = node.monitors.isOn
    ? node.monitors.watch(session, command, args, runAccepted.bind(undefined, session, command, args, out, isInCluster))
    : runAccepted(session, command, args, out, isInCluster)
  return pending ?? (session.isPostponed ? 'postponed' : 'ran')
}

function runAccepted(
  session: Session,
  command: ServerCommand,
  args: CommandArguments,
  out: ReplyWriter,
  isInCluster: boolean,
): Promise<Reply> | undefined {
  const { node } = session
  const start = out.length
  const run = isInCluster ? (command.runInCluster ?? command.runAsync) : command.runAsync
  if (run !== undefined) {
    session.tracking?.beforeAsync({ command, args, database: session.database }, isInCluster)
    return runAsync(session, command, run, args, out)
  }
  const timeoutMs = command.blocking && blockingMs(command, args)
  if (isInCluster && timeoutMs !== undefined) return block(session, command, args, timeoutMs)
  const { loader } = node.store
  if (!isInCluster && loader?.isNeeded === true) runOrLoad(loader, session, command, args, out)
  else runCommand(session, command, args, out)
  if (timeoutMs !== undefined && !session.isPostponed && isNullReply(out.bytes, start)) {
    out.length = start
    return block(session, command, args, timeoutMs)
  }
  if (node.waiters.standaloneCount !== 0) node.waiters.serveReadyKeys()
  return undefined
}

/** Runs the command, or postpones it while its records or B-tree pages are being read from disk. */
function runOrLoad(
  loader: RecordLoader,
  session: Session,
  command: Command,
  args: CommandArguments,
  out: ReplyWriter,
): void {
  session.loading = loadNext(loader, session, command, args)
  session.isPostponed = session.loading !== undefined
  if (session.isPostponed) return
  const { loads } = session.node.collections.cache
  if (session.pageWaits < pageWaitsMax) loads.begin(loader)
  try {
    runCommand(session, command, args, out)
  } finally {
    const loading = loads.end()
    session.loading = session.isPostponed ? loading : undefined
    session.pageWaits = session.loading === undefined ? 0 : session.pageWaits + 1
  }
}

function failure({ node }: Session, { fullName }: Command, error: unknown): Reply {
  const message = failureMessage(node, fullName, error)
  return (out) => out.error(message)
}

function block(session: Session, command: Command, args: CommandArguments, timeoutMs: number): Promise<Reply> {
  const { tracking, database } = session
  const own = args.clone()
  const blocked = session.node.waiters
    .wait(session, command, own, timeoutMs)
    .catch((error: unknown) => failure(session, command, error))
  return tracking === undefined ? blocked : blocked.finally(() => tracking.afterBlock({ command, args: own, database }))
}

/** Starts loading the keys of a later pipelined command, while an earlier command waits for the disk. */
export function loadAhead(session: Session, args: CommandArguments): void {
  const { node, database } = session
  const command = findCommand(node, args)
  if (command !== undefined && hasArity(command, args.count))
    void loadCommand(node.store.loader!, command, database, args)
}

function reject(session: Session, command: Command | undefined, message: string, out: ReplyWriter): Outcome {
  const { node, transaction } = session
  if (session.predatesRefusal && message === node.config.refusal) session.closeAfterReply = true
  if (command?.name === 'exec') {
    session.endTransaction()
    out.error(execAbort(message))
  } else {
    if (transaction !== undefined) transaction.isAborted = true
    out.error(message)
  }
  return 'rejected'
}

function enqueue(session: Session, command: ServerCommand, args: CommandArguments, out: ReplyWriter): Outcome {
  const { node } = session
  const transaction = session.transaction!
  // Also reject commands that have only an asynchronous handler (`runAsync`), because EXEC runs its queued commands
  // synchronously.
  if (command.flagNames.includes('no_multi') || (command.run ?? command.runOnKeys) === undefined) {
    return reject(session, command, 'ERR Command not allowed inside a transaction', out)
  }
  if (!transaction.isAborted) {
    const refusal = bucketRefusal(session, { command, args, database: transaction.database })
    if (refusal !== undefined) return reject(session, command, refusal, out)
    const own = args.clone()
    const bytes = own.bytes.length + own.offsets.byteLength + queuedCommandBytes
    if (transaction.bytes + bytes > node.limits.transactionBytesMax) {
      const max = node.limits.transactionBytesMax
      const problem = `ERR a transaction may have at most ${max} bytes of commands: DISCARD it and split it`
      return reject(session, command, problem, out)
    }
    transaction.queue.push({ command, args: own, database: transaction.database })
    if (command.name === 'select') transaction.database = namedDatabase(args, 1) ?? transaction.database
    transaction.bytes += bytes
    node.clientBytes += bytes
    if (node.clientBytes > node.limits.clientsBytesMax) node.evict()
  }
  out.simple('QUEUED')
  return 'queued'
}

function runAsync(
  session: Session,
  command: ServerCommand,
  run: AsyncHandler,
  args: CommandArguments,
  out: ReplyWriter,
): Promise<Reply> | undefined {
  const { node } = session
  const started = node.monotonic()
  const start = out.length
  const own = args.clone()
  if (command.isWrite) session.wrote = true
  audit(session, command)
  const fail = (error: unknown): Reply => failure(session, command, error)
  let pending: Promise<Reply> | undefined
  try {
    pending = run(session, own, out)
  } catch (error) {
    out.length = start
    pending = Promise.resolve(fail(error))
  }
  if (pending === undefined) {
    addRunTime(node, command, started)
    return undefined
  }
  if ((command.aclChecks ?? command.sessionAclChecks) !== undefined && command.flagNames.includes('readonly'))
    session.runningRead = { command, args: own }
  return pending.catch(fail).then((reply) => (later) => {
    session.runningRead = undefined
    // Record the whole elapsed time as the command's run time, including the pauses in which other clients were served.
    // The command's client had to wait during those pauses too.
    addRunTime(node, command, started)
    const at = later.length
    try {
      reply(later)
    } catch (error) {
      later.length = at
      fail(error)(later)
    }
  })
}

/**
 * Detects an HTTP request, which a web page can make a browser send to this port. Redis closes the connection on the
 * same two words.
 */
function isCrossProtocol(args: CommandArguments): boolean {
  return args.is(0, 'host:') || args.is(0, 'post')
}

const echoedMax = 128

function unknownCommand(args: CommandArguments): string {
  let shown = ''
  for (let i = 1; i < args.count && shown.length < echoedMax; i++) {
    shown += `'${args.printable(i, echoedMax - shown.length)}' `
  }
  return `ERR unknown command '${args.printable(0, echoedMax)}', with args beginning with: ${shown}`
}

function unknownSubcommand(args: CommandArguments): string {
  return `ERR unknown subcommand '${args.printable(1, echoedMax)}'. Try ${args.text(0).toUpperCase()} HELP.`
}
