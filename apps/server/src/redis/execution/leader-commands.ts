import type { RunCommand } from '@caskade/cluster'
import type { PrefetchCommands, RunInPlace } from '@caskade/cluster/internal'
import { CaskadeError } from '@caskade/engine'
import { CommandArguments } from '../../keyspace/command-arguments.js'
import {
  commandKind,
  decodeTransaction,
  encodeFailure,
  encodeReplies,
  encodeVersions,
  hasUserFlag,
  isRedisCommand,
  readRedisCommand,
} from '../../keyspace/forwarded-command-format.js'
import { loadKeys } from '../../keyspace/key-loading.js'
import { inDatabase } from '../../keyspace/key-view.js'
import { storedKey } from '../../keyspace/keys.js'
import { hasChanged, versionIn } from '../../keyspace/operations.js'
import { RequestError } from '../../keyspace/request-error.js'
import { OneKeyStore } from '../../routing/multi-master/conditions/one-key-store.js'
import type { CommandServices } from '../../routing/strong/leader-executor.js'
import { allOrNothing, limitReply } from '../caskade-limits.js'
import { findCommand } from '../command.js'
import { hasFirstKey, PipelinePrefetch } from '../command-prefetch.js'
import type { CommandHost } from '../host/command-host.js'
import { listAtLeader, listsAtLeader } from '../host/leader-listing.js'
import { ReplyError } from '../record-type.js'
import { ReplyWriter } from '../reply-writer.js'
import { ScriptFetches } from '../scripts/cluster-scripts.js'
import type { Scripts } from '../scripts/scripts.js'
import type { RespNode } from '../sessions/session.js'
import type { Users } from '../users/users.js'
import { runLoaded, withPageLoads } from './command-loading.js'
import { forwardedRequest } from './forwarded-request.js'

/** Placeholder reply for a postponed command. */
const noReply = new Uint8Array()

export interface LeaderHost extends CommandHost {
  readonly scripts: Scripts
  readonly users: Pick<Users, 'unrestricted' | 'named'>
}

/**
 * Creates the functions that run encoded Redis commands, WATCH requests and EXECs at a leader. If `fetches` is given,
 * unknown scripts are fetched from other nodes.
 */
export function commandRunner(node: LeaderHost, fetches?: ScriptFetches): Pick<CommandServices, 'run' | 'runInPlace'> {
  const args = new CommandArguments()
  const out = new ReplyWriter(node.limits.outputBytesMax)
  const { scripts, leaderContext: context } = node
  const run = (bytes: Uint8Array, at = 0) => {
    out.protocol = bytes[at] === 3 ? 3 : 2
    const flagged = readRedisCommand(bytes, args, at)
    const database = flagged & ~hasUserFlag
    const command = findCommand(node, args)
    if (command?.script !== undefined) {
      if (fetches?.mustWait(command, args)) return context.store.postpone()
      scripts.caller = flagged === database ? node.users.unrestricted : node.users.named(args.text(--args.count))
      if (scripts.caller === undefined)
        return limitReply(out, 'NOPERM the leader of this key does not know this user yet, or the user was deleted')
    }
    if (command !== undefined && listsAtLeader(node, command)) listAtLeader(node, command, database, args, out)
    else if (command?.runOnKeys === undefined)
      limitReply(
        out,
        `ERR the leader of this key does not know the command '${args.printable(0, 128)}': upgrade all nodes`,
      )
    else runLoaded(node, command, database, args, out)
  }
  const versions = (bytes: Uint8Array) => {
    const database = readRedisCommand(bytes, args)
    const found: number[] = []
    const { loader } = context.store
    if (
      loader &&
      loadKeys(
        loader,
        Array.from({ length: args.count }, (_, i) => storedKey(database, args.view(i))),
      )
    )
      return noReply
    for (let i = 0; i < args.count; i++)
      found.push(versionIn(inDatabase(context.store, database), args.bytes, args.start(i), args.end(i)))
    return encodeVersions(found)
  }
  const transaction = (bytes: Uint8Array) => {
    const { watched, commands } = decodeTransaction(bytes)
    if (
      context.store.loader &&
      loadKeys(
        context.store.loader,
        watched.map(({ key }) => key),
      )
    )
      return noReply
    if (hasChanged(watched, (key) => versionIn(context.store, key))) return encodeReplies(undefined)
    // An EXEC on a multi-master key cannot be offloaded, and uses no collections.
    const budget = context.store instanceof OneKeyStore ? undefined : node.collections.budget
    let needsLeader: boolean | undefined
    if (budget !== undefined) budget.needsLeader = () => (needsLeader ??= forwardedRequest(node, bytes) === undefined)
    const runAll = () =>
      commands.map((command) => {
        budget?.nextCommand(commands.length)
        run(command)
        return out.length
      })
    const ends = node.effects.atomic(() => context.store.atomic(() => allOrNothing(node, out, runAll)))
    return encodeReplies(ends.map((end, i) => out.bytes.subarray(ends[i - 1] ?? 0, end)))
  }
  const runAny: RunCommand = (store, bytes, partition) => {
    context.enter(store, partition)
    out.clear()
    try {
      if (bytes[0] === commandKind.versions) return versions(bytes)
      if (bytes[0] === commandKind.transaction)
        return scripts.scheduler.runExec(() => withPageLoads(node, store.loader, () => transaction(bytes)))
    } catch (error) {
      if (error instanceof ReplyError) return encodeFailure({ code: 'CASKADE_TOO_LARGE', message: error.message })
      // The store failed before any command had run.
      if (error instanceof CaskadeError || error instanceof RequestError) return encodeFailure(error)
      throw error
    }
    run(bytes)
    return out.take()
  }
  const reply = { bytes: out.bytes, start: 0, end: 0 }
  const runInPlace: RunInPlace = (store, { bytes, start }, partition) => {
    context.enter(store, partition)
    out.clear()
    run(bytes, start)
    reply.bytes = out.bytes
    reply.end = out.length
    return reply
  }
  return { run: runAny, runInPlace }
}

/** Creates the services with which a node runs and prefetches Redis commands for the partitions that it leads. */
export function leaderServices(node: RespNode): Pick<CommandServices, 'run' | 'runInPlace' | 'prefetch'> {
  const args = new CommandArguments()
  const pipeline = new PipelinePrefetch()
  const prefetch: PrefetchCommands = (commands) => {
    for (const forwarded of commands) {
      if (forwarded.isStep || !isRedisCommand(forwarded)) continue
      const database = readRedisCommand(forwarded.bytes, args, forwarded.start) & ~hasUserFlag
      const command = findCommand(node, args)
      if (hasFirstKey(command, args)) pipeline.add(node.store, command, args, database)
    }
    pipeline.run(node.store, false)
  }
  return { ...commandRunner(node, new ScriptFetches(node)), prefetch }
}
