import { partitionOfSlot } from '@caskade/cluster'
import { type PartitionStore, storedKeys } from '@caskade/cluster/internal'
import { type ScanOptions, slotOfKey } from '@caskade/engine'
import { realRuntime } from '@caskade/engine/internal'
import { BucketTable } from '../../../keyspace/bucket-table.js'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { Effects } from '../../../keyspace/effects.js'
import { commandKind, encodeRedisCommand } from '../../../keyspace/forwarded-command-format.js'
import { inBuckets } from '../../../keyspace/key-view.js'
import { runRecordCommand } from '../../../keyspace/operations.js'
import { type PublishedMessage, relayedBytesMax } from '../../../routing/member/published-message-format.js'
import { CommandStatistics } from '../../../routing/request/command-statistics.js'
import type { Request } from '../../../routing/request/request.js'
import { refusalOf } from '../../../routing/request/request-refusal.js'
import { ReplyLanes } from '../../../routing/strong/reply-lanes.js'
import { noAclChecks } from '../../acl-checks.js'
import { type CollectionDeps, localCollectionDeps } from '../../collections/collection-deps.js'
import type { Command } from '../../command.js'
import { LeaderContext } from '../../command-context.js'
import { keyRefusal } from '../../command-request.js'
import { CommandTable } from '../../commands/command-table.js'
import { runKeyless } from '../../host/body-run.js'
import type { ScriptCaller } from '../../host/command-host.js'
import { KeyEventPublisher } from '../../pubsub/keyspace/key-event-publisher.js'
import { scriptOf } from '../../scripts/script-cache.js'
import { Scripts } from '../../scripts/scripts.js'
import { StoreClock } from '../../scripts/store-clock.js'
import { LatencyEvents } from '../../statistics/latency-events.js'
import { RespCounters } from '../../statistics/resp-counters.js'
import { defaultUser } from '../../users/rules.js'
import { type Denial, denialReply, User } from '../../users/user.js'
import { commandRunner, type LeaderHost } from '../leader-commands.js'
import { ThreadCursors } from './thread-cursors.js'
import { compact, type DeferredEffects, type NodeCalls, type ThreadJob } from './thread-messages.js'

const cacheBytes = 32 << 20

const commands = new CommandTable()

function scriptCaller(node: LeaderHost, calls: NodeCalls): ScriptCaller {
  const denialOf = (command: Command, args: CommandArguments): Denial | undefined =>
    caller.user.isRestricted && command.needsPermission
      ? caller.user.denial(command, command.aclChecks?.(args) ?? noAclChecks, args)
      : undefined
  const caller: ScriptCaller = {
    node,
    user: node.users.unrestricted,
    database: 0,
    inExecOrScript: true,
    isOnOneKey: false,
    hasPermission: (command, args) => denialOf(command, args) === undefined,
    refusal(command, args) {
      const denial = denialOf(command, args)
      if (denial === undefined) return keyRefusal(caller, command, args)
      const { command: denied, ...cause } = denial
      calls.refused(caller.user.name, cause, denied.fullName)
      return denialReply(caller.user, denial)
    },
    run(command, args, out) {
      if (command.runWithoutSession !== undefined) runKeyless(node, command, caller, args, out)
      // Commands that need the server's own state, such as INFO, cannot run in this worker thread, so run them on the
      // main thread.
      else out.raw(calls.run(encodeRedisCommand(out.protocol, caller.database, args)))
    },
  }
  return caller
}

/**
 * Runs one command that a leader has offloaded, in the worker thread.
 *
 * It builds a `CommandHost` from the job's settings, so the same handlers run as at a leader. `runLarge` may call `run`
 * several times, until all records have been fetched. Side effects are therefore collected in `deferred` instead of
 * being applied. State that exists only on the main thread is reached through `NodeCalls`.
 */
export class ThreadNode {
  /** The side effects of the latest call of `run`, which the main thread applies afterwards. */
  deferred: DeferredEffects = { messages: [], leavesGarbage: false }
  readonly newId: () => Buffer
  readonly cursors: ThreadCursors
  readonly #job: ThreadJob
  readonly #calls: NodeCalls
  readonly #monotonic: () => number
  readonly #buckets: BucketTable | undefined
  readonly #collections: ReturnType<typeof localCollectionDeps>

  constructor(job: ThreadJob, calls: NodeCalls, monotonic: () => number) {
    this.#job = job
    this.#calls = calls
    this.cursors = new ThreadCursors(job.limits.cursorBytesMax, calls)
    this.#monotonic = monotonic
    this.#buckets = job.topology.prefixes && new BucketTable(job.topology)
    this.#collections = localCollectionDeps(realRuntime.random, cacheBytes)
    this.newId = this.#collections.newId
  }

  readonly partitionOf = (key: Uint8Array, start: number, end: number): number =>
    partitionOfSlot(slotOfKey(key, start, end), this.#job.partitionCount)

  run(store: PartitionStore): Uint8Array {
    const { command, partition, partitionCount } = this.#job
    if (command[0] === commandKind.reads) return runRecordCommand(inBuckets(store, this.#buckets), command)
    const node = this.#newNode(store)
    const run = (bytes: Uint8Array): Uint8Array => {
      const view = inBuckets(store, this.#buckets)
      // Use the script scheduler's EXEC mode, in which a script gets its full time limit immediately. Otherwise the
      // script would start with a short limit, and be aborted and rerun with longer ones.
      const reply = node.scripts.scheduler.runExec(() => {
        node.scripts.scheduler.admitExec()
        return commandRunner(node).run(view, bytes, partition)
      })
      if (this.deferred.messages.length > 0) store.afterCommit(() => {})
      return reply
    }
    return command[0] === commandKind.inLane
      ? new ReplyLanes(partitionCount).run(store, command, partition, run)
      : run(command)
  }

  #newNode(runningStore: PartitionStore): LeaderHost {
    const { limits, valueBytesMax, pageBytes, partitionCount, nowMs, time, eventClasses, sources } = this.#job
    const calls = this.#calls
    const deferred = { messages: [] as PublishedMessage[], leavesGarbage: false }
    this.deferred = deferred
    const reportGarbage = (): void => {
      deferred.leavesGarbage = true
    }
    const collections: CollectionDeps = {
      ...this.#collections,
      pageBytes,
      budget: undefined,
      admit() {},
      admitRedo: () => false,
      reportGarbage,
    }
    const scripts = new Scripts(() => node, new StoreClock(() => nowMs))
    for (const source of sources) scripts.cache.add(scriptOf(source), true)
    const forCommands = { time, valueBytesMax, counters: new RespCounters(), scripts, collections, partitionCount }
    const unrestricted = new User(defaultUser, commands)
    const compactMessage = ({ isSharded, channel, payload }: PublishedMessage): PublishedMessage => ({
      isSharded,
      channel: compact(channel),
      payload: compact(payload),
    })
    const node: LeaderHost = {
      ...forCommands,
      leaderContext: new LeaderContext(forCommands),
      commands,
      limits,
      notifications: new KeyEventPublisher(() => node, eventClasses),
      clock: () => nowMs,
      monotonic: this.#monotonic,
      lastMonotonicMs: this.#monotonic(),
      random: realRuntime.random,
      log: calls.log,
      effects: new Effects(),
      statistics: new CommandStatistics(commands.numbered.length),
      latency: new LatencyEvents(),
      dbsizeCache: new Map(),
      databaseUses: 0,
      newScriptCaller: () => scriptCaller(node, calls),
      localMember: {
        partitionCount,
        partitionOf: this.partitionOf,
        isStartingMember: false,
        buckets: this.#buckets,
      },
      leader: { runningStore },
      store: { capabilities: { ordered: true }, scan: (range: ScanOptions) => storedKeys(runningStore, range) },
      cursors: this.cursors,
      router: {
        refusal: (request: Request) => refusalOf(request, this.#buckets),
        route: { runMsMax: Number.POSITIVE_INFINITY, messageBytesMax: relayedBytesMax },
        runtime: { soon() {} },
      },
      pubsub: {
        get isFull(): boolean {
          return calls.hasTooManyMessages()
        },
        channels: {
          receivers: (message: PublishedMessage) =>
            calls.receivers(compactMessage({ ...message, payload: new Uint8Array() })),
        },
        publish: (message: PublishedMessage) => deferred.messages.push(compactMessage(message)),
      },
      users: {
        unrestricted,
        named(name: string): User | undefined {
          const stored = calls.user(name)
          return stored && new User(stored, commands)
        },
      },
    }
    return node
  }
}
