import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { LocalMember } from '../../routing/member/local-member.js'
import type { CommandStatistics } from '../../routing/request/command-statistics.js'
import type { Traffic } from '../../routing/request/traffic.js'
import type { Router } from '../../routing/router.js'
import type { LeaderExecutor } from '../../routing/strong/leader-executor.js'
import type { Command, Commands } from '../command.js'
import type { CommandContext, KeylessContext, KeylessNode, LeaderContext, ScriptRunner } from '../command-context.js'
import type { LoggingNode } from '../error-replies.js'
import type { KeyEventPublisher } from '../pubsub/keyspace/key-event-publisher.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { RespLimits } from '../resp-limits.js'
import type { LatencyEvents } from '../statistics/latency-events.js'
import type { RespCounters } from '../statistics/resp-counters.js'
import type { User } from '../users/user.js'

/**
 * The environment that command handlers and scripts run in, without connections or request routing. `RespNode` provides
 * it on the main thread, and `ThreadNode` in the worker thread for offloaded commands.
 */
export interface CommandHost extends KeylessNode, LoggingNode, Omit<CommandContext, 'store' | 'now' | 'partition'> {
  readonly commands: Commands
  readonly limits: RespLimits
  readonly counters: RespCounters
  readonly scripts: ScriptRunner & { readonly isRunning: boolean }
  readonly notifications: KeyEventPublisher
  readonly leaderContext: LeaderContext
  readonly router: Pick<Router, 'refusal'> & {
    readonly route: Pick<Router['route'], 'runMsMax' | 'messageBytesMax'>
    readonly runtime: Pick<Router['runtime'], 'soon'>
    readonly strong?: { readonly isHealing: boolean } | undefined
  }
  readonly localMember: Pick<LocalMember, 'partitionCount' | 'partitionOf' | 'isStartingMember' | 'buckets'> | undefined
  readonly leader: Pick<LeaderExecutor, 'runningStore'> | undefined
  /** The blocked clients of a standalone node, which must be notified of each write. */
  readonly waiters?: {
    readonly standaloneCount: number
    signalKeysAsReady(command: Command, args: CommandArguments, database: number): void
  }
  readonly traffic?: Traffic
  /** Call counts and run times of the commands that have been executed on this node. */
  readonly statistics: CommandStatistics
  readonly latency: LatencyEvents
  /** The latest DBSIZE of each database, and the store's sequence number at which it was correct. */
  readonly dbsizeCache: Map<number, { sequence: number; keys: number }>
  /** The monotonic time at which the latest command ended. It also serves as the next command's start time. */
  lastMonotonicMs: number
  newScriptCaller(): ScriptCaller
}

/** Stands in for the client's connection when a script calls commands. */
export interface ScriptCaller extends KeylessContext {
  readonly node: CommandHost
  user: User
  /** See `RequestSource.isOnOneKey`. */
  isOnOneKey: boolean
  /** Whether `refusal` can object only to the keys of a command, whichever it is. */
  readonly refusesOnlyKeys?: boolean
  /** Returns the error reply if the command must not run. Logs ACL denials. */
  refusal(command: Command, args: CommandArguments): string | undefined
  hasPermission(command: Command, args: CommandArguments): boolean
  /** Runs a command without keys. */
  run(command: Command, args: CommandArguments, out: ReplyWriter): void
  /** Called before each command on a standalone node. Shows it to MONITOR, and tracks the keys that it reads. */
  observe?(command: Command, args: CommandArguments): void
}
