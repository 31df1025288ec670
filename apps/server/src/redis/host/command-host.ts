import type { Topology } from '@caskade/cluster'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { CommandStatistics } from '../../routing/command-statistics.js'
import type { Partitions } from '../../routing/partitions.js'
import type { Router } from '../../routing/router.js'
import type { Traffic } from '../../routing/traffic.js'
import type { Command, Commands } from '../command.js'
import type { CommandContext, KeylessContext, KeylessNode, LeaderContext, ScriptRunner } from '../command-context.js'
import type { EventLog } from '../error-replies.js'
import type { KeyEventPublisher } from '../pubsub/keyspace/key-event-publisher.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { RespLimits } from '../resp-limits.js'
import type { LatencyEvents } from '../statistics/latency-events.js'
import type { RespCounters } from '../statistics/resp-counters.js'
import type { User } from '../users/user.js'

/**
 * What it takes to run command bodies and scripts. It has no connections and no routes. A node implements it on its event loop,
 * and `ThreadNode` in the thread for large commands.
 */
export interface CommandHost extends KeylessNode, EventLog, Omit<CommandContext, 'store' | 'now' | 'partition'> {
  readonly commands: Commands
  readonly limits: RespLimits
  readonly counters: RespCounters
  readonly scripts: ScriptRunner & { readonly isRunning: boolean }
  readonly notifications: KeyEventPublisher
  readonly leaderContext: LeaderContext
  readonly router: Pick<Router, 'mayHaveOldLeaders' | 'refusal'> & {
    readonly route: Pick<Router['route'], 'runMsMax' | 'messageBytesMax'>
    readonly runtime: Pick<Router['runtime'], 'soon'>
    readonly strong?: { readonly isHealing: boolean } | undefined
  }
  readonly partitions:
    | (Pick<Partitions, 'count' | 'of' | 'runningStore' | 'isStartingMember'> & {
        readonly node: { readonly topology: Pick<Topology, 'protocol'> | undefined }
      })
    | undefined
  /** Blocked clients of a standalone node, which must learn of each write. */
  readonly waiters?: {
    readonly standaloneCount: number
    signalKeysAsReady(command: Command, args: CommandArguments, database: number): void
  }
  readonly traffic?: Traffic
  /** Run times of the bodies that have run here. */
  readonly statistics: CommandStatistics
  readonly latency: LatencyEvents
  /** The latest DBSIZE of each database, and the sequence at which it was correct. */
  readonly dbsizeCache: Map<number, { sequence: number; keys: number }>
  /** `monotonic` at the end of the latest command, which is the start of the next. */
  lastMonotonicMs: number
  newScriptCaller(): ScriptCaller
}

/** Takes the place of a connection for the commands that scripts call. */
export interface ScriptCaller extends KeylessContext {
  readonly node: CommandHost
  user: User
  /** The error reply if the command must not run. A missing right is logged. */
  refusal(command: Command, args: CommandArguments): string | undefined
  hasPermission(command: Command, args: CommandArguments): boolean
  /** Runs a command without keys. */
  run(command: Command, args: CommandArguments, out: ReplyWriter): void
  /** Shows the command to MONITOR. */
  show?(command: Command, args: CommandArguments): void
}
