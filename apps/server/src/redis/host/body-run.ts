import { notLent, type PartitionStore } from '@caskade/cluster/internal'
import { pageNotLoaded, reads } from '@caskade/engine/internal'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { asView, inDatabase } from '../../keyspace/key-view.js'
import { isCaskadeFailure } from '../caskade-limits.js'
import { OffloadError } from '../collections/leader-budget.js'
import { type Command, keyIndexes, postponed } from '../command.js'
import type { CommandContext, KeylessContext } from '../command-context.js'
import { keyListLength, prefetchArguments } from '../command-prefetch.js'
import { readsOrDeletes } from '../command-request.js'
import { failureMessage } from '../error-replies.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { CommandHost } from './command-host.js'

/**
 * Runs a command with keys in one database. `context.store` must be the unprefixed store, which contains all databases.
 */
export function runInDatabase(
  node: CommandHost,
  command: Command,
  context: CommandContext,
  database: number,
  args: CommandArguments,
  out: ReplyWriter,
): void {
  const { waiters, traffic } = node
  // A script's commands signal the keys that it really writes.
  if (waiters !== undefined && waiters.standaloneCount !== 0 && command.isWrite && command.script === undefined)
    waiters.signalKeysAsReady(command, args, database)
  if (database === 0 && traffic?.isWatched === true && traffic.shouldSample()) sampleKey(node, command, args)
  const listed = keyListLength(command, args)
  const before = reads.arePlain
  // A read may skip checksums that were verified before, but only if its data is never written to the store again. That
  // rules out scripts, which may write what they read. It also rules out commands whose writes are coalesced
  // (`WriteGroup`), because later commands write the pages that they have read.
  reads.arePlain =
    command.isPlainRead && !node.scripts.isRunning && !(command.joinsGroup === true && context.collections.group.isOpen)
  try {
    if (listed > 1)
      prefetchArguments(inDatabase(context.store, database), args, command.firstKey, command.firstKey + listed)
    if (database === 0 && !node.notifications.isOn && !mayReadEmptyKey(command, args))
      command.runOnKeys!(context, args, out)
    else runInView(node, command, context, database, args, out)
  } finally {
    reads.arePlain = before
  }
}

function mayReadEmptyKey(command: Command, args: CommandArguments): boolean {
  if (!readsOrDeletes(command) || command.recordSpec !== undefined) return false
  for (let i = 1; i < args.count; i++) if (args.length(i) === 0) return true
  return false
}

/**
 * Runs a command on a store wrapper that adds the database prefix and emits keyspace events. This function is separate
 * so that other commands do not allocate its closure.
 */
function runInView(
  node: CommandHost,
  command: Command,
  context: CommandContext,
  database: number,
  args: CommandArguments,
  out: ReplyWriter,
): void {
  if (database !== 0) node.databaseUses++
  const { clock, now, time, valueBytesMax, counters, scripts, collections, partition, partitionCount } = context
  const run = (fullStore: CommandContext['store']) =>
    command.runOnKeys!(
      {
        store: asView(inDatabase(fullStore, database)),
        clock,
        now,
        time,
        valueBytesMax,
        counters,
        scripts,
        collections,
        partition,
        partitionCount,
      },
      args,
      out,
    )
  // Do not derive keyspace events from a script as a whole: each command that it calls emits its own.
  if (command.script !== undefined) run(context.store)
  else node.notifications.observe(context.store, run, { command, args })
}

/**
 * The arguments for the next call of `runNext`, set by `runAtomically`. Passing them in this shared object avoids
 * allocating a closure for each write. Those closures would make up a tenth of all allocations in a cluster.
 */
const next = {} as {
  node: CommandHost
  command: Command
  context: CommandContext
  database: number
  args: CommandArguments
  out: ReplyWriter
}
const runNext = () => runInDatabase(next.node, next.command, next.context, next.database, next.args, next.out)

function runAtomically(
  node: CommandHost,
  command: Command,
  context: CommandContext,
  database: number,
  args: CommandArguments,
  out: ReplyWriter,
): void {
  next.node = node
  next.command = command
  next.context = context
  next.database = database
  next.args = args
  next.out = out
  context.store.atomic(runNext)
}

/**
 * Runs a command with keys, turns errors into its reply, and records its run time. Unless a `WriteGroup` buffers its
 * changes, a write runs in its own atomic batch, so a command that throws has written nothing.
 */
export function runOnKeys(
  node: CommandHost,
  command: Command,
  context: CommandContext,
  database: number,
  args: CommandArguments,
  out: ReplyWriter,
  started = node.monotonic(),
): void {
  const start = out.length
  try {
    if (command.isWrite && !(command.joinsGroup === true && context.collections.group.isOpen))
      runAtomically(node, command, context, database, args, out)
    else runInDatabase(node, command, context, database, args, out)
  } catch (error) {
    out.length = start
    if (error === postponed) return void (context.store as PartitionStore).postpone()
    // The next two errors mean that data must first be fetched from another partition or from disk. A script may catch
    // the error reply and continue. That is harmless, because this execution of the script has no effect and is
    // repeated.
    if (error === notLent)
      return void out.error('ERR the key is in a different partition than the declared keys of the script')
    if (error === pageNotLoaded)
      return void out.error('ERR a page of the collection must first be read from disk, so the script is run again')
    // The command read corrupt data, and will run again on another replica.
    if (node.router.strong?.isHealing === true) return
    if (out.canRollBack && isCaskadeFailure(error)) throw error
    if (error instanceof OffloadError) return
    out.error(failureMessage(node, command.fullName, error))
  }
  addRunTime(node, command, started)
}

/** Runs a command that has `runWithoutSession`. Errors become its reply, unless they roll back an EXEC or a script. */
export function runKeyless(
  node: CommandHost,
  command: Command,
  context: KeylessContext,
  args: CommandArguments,
  out: ReplyWriter,
): void {
  const started = node.monotonic()
  const start = out.length
  try {
    command.runWithoutSession!(context, args, out)
  } catch (error) {
    out.length = start
    if (error === postponed || error === pageNotLoaded || (out.canRollBack && isCaskadeFailure(error))) throw error
    out.error(failureMessage(node, command.fullName, error))
  }
  addRunTime(node, command, started)
}

/**
 * Records the run time of one execution of a command. resp/reply-meter.ts records errors, client latency and the slow
 * log, once per reply.
 */
export function addRunTime(node: CommandHost, command: Command, started: number, now = node.monotonic()): void {
  node.lastMonotonicMs = now
  const microseconds = ((now - started) * 1000) | 0
  node.statistics.add(command.number, microseconds)
  const { latency } = node
  if (latency.threshold !== 0 && microseconds >= latency.threshold * 1000) {
    const event = command.isFast ? 'fast-command' : 'command'
    latency.add(event, Math.floor(microseconds / 1000), Math.floor((node.clock() - node.time.offsetMs) / 1000))
  }
}

/** Records one of the command's keys for the admin page. */
export function sampleKey({ traffic, random }: CommandHost, command: Command, args: CommandArguments): void {
  const indexes = keyIndexes(command, args)
  const index = indexes[Math.floor(random() * indexes.length)]
  traffic!.sample(
    index === undefined || args.length(index) === 0
      ? undefined
      : args.bytes.subarray(args.start(index), args.end(index)),
  )
}
