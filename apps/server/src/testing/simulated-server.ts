/*
 * `@caskade/server/simulated`: runs the server's key commands, router and background tasks in one process of the
 * simulator (test/simulator). Not published.
 */
import type { RunningNode } from '@caskade/cluster'
import type { LargeRunner, Topology } from '@caskade/cluster/internal'
import { ClusterHistory, type ModelStrongStore, replayingRunner } from '@caskade/cluster/testing'
import { argumentsOf, type CommandArguments } from '../keyspace/command-arguments.js'
import { decodeReplies, encodeRedisCommand, encodeTransaction } from '../keyspace/forwarded-command-format.js'
import { keyName } from '../keyspace/keys.js'
import { unobserved } from '../keyspace/operations.js'
import type { RequestError } from '../keyspace/request-error.js'
import { type CollectionDeps, collectionDeps, localCollectionDeps } from '../redis/collections/collection-deps.js'
import { LeaderBudget } from '../redis/collections/leader-budget.js'
import { type Command, findCommand, keyIndexes, postponed } from '../redis/command.js'
import { LeaderContext } from '../redis/command-context.js'
import { keyRefusal, lockedKeys } from '../redis/command-request.js'
import { dump, load } from '../redis/commands/client/dump-commands.js'
import { CommandTable } from '../redis/commands/command-table.js'
import { compilePattern } from '../redis/commands/keyspace/key-filter.js'
import { multiMasterKeyOf, runOnOneKey } from '../redis/commands/one-key-commands.js'
import { errorReply } from '../redis/error-replies.js'
import { blockingMs } from '../redis/execution/blocking/waiter.js'
import { Waiters } from '../redis/execution/blocking/waiters.js'
import { forwardedKeys } from '../redis/execution/forwarded-request.js'
import { isCommandHeld } from '../redis/execution/held-commands.js'
import { commandRunner, leaderServices } from '../redis/execution/leader-commands.js'
import { PartitionReplies } from '../redis/execution/partition-replies.js'
import { prepareAtQuorum } from '../redis/execution/quorum-command.js'
import { readSharing } from '../redis/execution/read-sharing.js'
import { submitCommand } from '../redis/execution/submit-command.js'
import { submitScriptGroup } from '../redis/execution/submit-script-group.js'
import { ReplyWriter } from '../redis/reply-writer.js'
import { defaultLimits } from '../redis/resp-limits.js'
import { Scripts } from '../redis/scripts/scripts.js'
import { StoreClock } from '../redis/scripts/store-clock.js'
import { ScriptSession } from '../redis/sessions/script-session.js'
import { noConnection, type RespNode, Session } from '../redis/sessions/session.js'
import { LatencyEvents } from '../redis/statistics/latency-events.js'
import { RespCounters } from '../redis/statistics/resp-counters.js'
import { ClientTracking } from '../redis/tracking/client-tracking.js'
import { TrackingTable } from '../redis/tracking/tracking-table.js'
import { defaultUser } from '../redis/users/rules.js'
import { User } from '../redis/users/user.js'
import { type ClusterParts, wireCluster } from '../routing/cluster-parts.js'
import type { OrderedRun } from '../routing/multi-master/ordered-run.js'
import { CommandStatistics } from '../routing/request/command-statistics.js'
import { RequestTimeouts } from '../routing/request/request-timeouts.js'
import { Router } from '../routing/router.js'
import { KeySubscriptions } from '../routing/strong/key-subscriptions.js'
import { type ProcessHost, SimulatedMember } from './simulated-member.js'

export { RequestError } from '../keyspace/request-error.js'
export { KeyWatch } from '../redis/tracking/key-watch.js'
export { LeaderSubscribers } from '../redis/tracking/leader-subscribers.js'
export { Subscription } from '../redis/tracking/subscription.js'
export { RespServer } from '../resp/resp-server.js'
export { UserCatalog } from '../routing/database/user-catalog.js'
export { type ProcessHost, Router }

export interface SimulatedServerOptions {
  readonly host: ProcessHost
  readonly store: ModelStrongStore
  readonly partitions: number
  readonly pageBytes: number
  readonly cacheBytes: number
  /**
   * Maximum number of B-tree pages of a Redis collection that a command may use while it runs on the partition leader.
   * A command that needs more runs on the node that received it instead (`LargeRunner`).
   */
  readonly leaderPages: number
  readonly random: () => number
}

const requestTimeoutMs = 2000
const commands = new CommandTable()

/** Scripts take no simulated time, so the scheduler never interrupts one. This class rolls some back after their writes. */
class InterruptedScripts extends Scripts {
  readonly #random: () => number

  constructor(node: () => RespNode, clock: StoreClock, random: () => number) {
    super(node, clock)
    this.#random = random
  }

  override evaluate(...parameters: Parameters<Scripts['evaluate']>): void {
    super.evaluate(...parameters)
    if (this.#random() < 0.1) throw postponed
  }
}

/** Chains the commands that a client pipelines on one multi-master key. */
export interface KeyPipeline {
  last?: OrderedRun | undefined
}

/**
 * The server side of one simulated node: the real router, Redis commands and background tasks, on top of a
 * `SimulatedMember`. The simulator creates one for each process, and calls `end` when that process dies. Errors that no
 * injected fault can explain are reported as violations.
 */
export class SimulatedServer {
  readonly member: SimulatedMember
  readonly router: Router
  largeCommands = 0
  readonly #host: ProcessHost
  readonly #parts: ClusterParts
  readonly #node: RespNode
  /** Completion callbacks of the calls in flight, which `end` invokes without a result. */
  readonly #pendingCalls = new Set<(nothing?: undefined) => void>()

  constructor(options: SimulatedServerOptions) {
    const { host, store, random, pageBytes } = options
    this.#host = host
    const member = new SimulatedMember(host, store, random)
    const { runtime, records } = member
    const clock = runtime.wallMs
    const parts = wireCluster({ partitionCount: options.partitions, requestTimeoutMs, clock, runtime })
    const { localMember, partitions, leader } = parts
    localMember.node = member as unknown as RunningNode
    const router = new Router({ store: records, clusterParts: parts, onWarning: (_, error) => this.#check(error) })
    const historyStore = { records, derivedBytes: 0, removeRange: store.removeRange.bind(store) }
    member.history = new ClusterHistory(member, historyStore, router.env.tasks, (error) => this.#check(error))
    // Cluster-wide operations on a key range run as a series of subtasks. Keep the subtasks short, so that faults can
    // occur between them.
    router.env.cluster!.jobs.limits = { ms: 100, keys: 60, batchKeys: 25, batchBytes: 2000 }
    this.member = member
    this.router = router
    this.#parts = parts
    const collections: CollectionDeps = {
      ...collectionDeps(random, router, options.cacheBytes),
      pageBytes,
      newId: () => Buffer.from(Array.from({ length: 8 }, () => 256 * random())),
      admit() {},
      budget: new LeaderBudget(router, options.leaderPages),
    }
    const user = new User(defaultUser, commands)
    // A partial `RespNode`, without connections or notifications, and with one user.
    const node: RespNode = {
      gate: { track() {} },
      router,
      localMember,
      partitions,
      leader,
      commands,
      collections,
      clock,
      time: router.store.clock,
      random,
      monotonic: runtime.nowMs,
      partitionCount: options.partitions,
      valueBytesMax: 1 << 20,
      limits: defaultLimits,
      clientBytes: 0,
      counters: new RespCounters(),
      statistics: new CommandStatistics(commands.numbered.length),
      latency: new LatencyEvents(),
      users: { default: user, unrestricted: user },
      config: {},
      tracking: new TrackingTable(router, defaultLimits),
      effects: router.effects,
      dbsizeCache: new Map(),
      scripts: new InterruptedScripts(() => node, new StoreClock(clock), random),
      newScriptCaller: () => new ScriptSession(node),
      traffic: { isWatched: false },
      monitors: { isOn: false },
      largeReplies: { note() {} },
      notifications: { isOn: false, observe: unobserved },
      log() {},
    } as unknown as RespNode
    const waiters = new Waiters(() => node, new KeySubscriptions(localMember))
    this.#node = Object.assign(node, { leaderContext: new LeaderContext(node), waiters })
    const observer = { isOn: false, observe: unobserved, flushed() {} }
    leader.serve({
      ...leaderServices(node),
      readSharing: readSharing(node),
      observer,
      compilePattern,
      largeRunner: this.#largeRunner(options),
      deliver: (batch) => batch,
    })
  }

  /**
   * Returns the runner for commands that are too large to run at the partition leader. To exercise rare paths, it
   * transfers their writes in tiny batches, and delays some commands so long that their locks would expire without a
   * keepalive.
   */
  #largeRunner({ host, store, random, pageBytes }: SimulatedServerOptions): LargeRunner {
    const { newId } = this.#node.collections
    const collections = {
      ...this.#node.collections,
      ...localCollectionDeps(random, 0),
      pageBytes,
      newId,
      budget: undefined,
    }
    const node = { ...this.#node, collections }
    const { run } = commandRunner({ ...node, leaderContext: new LeaderContext(node) })
    const sizes = { stagedBatchBytes: 10 * pageBytes, commitBytes: 30 * pageBytes, bytesMax: 1 << 30 }
    return replayingRunner({
      rules: { ...sizes, newId, partitionOf: store.partitionOf.bind(store) },
      keysOf: (command) => forwardedKeys(node, command),
      run: (records, { command, partition }) => run(records, command, partition),
      later: (action) => host.after(random() < 0.02 ? 1500 : 1, action),
      committed: () => this.largeCommands++,
    })
  }

  /**
   * The server callbacks that the node's strongly consistent partitions use to run commands and handle peer requests.
   */
  get strong() {
    const { history, progress } = this.member
    const { runLocally: run, runInPlace, largeRunner, handlePeerRequest } = this.#parts.leader
    return {
      run,
      runInPlace,
      largeRunner,
      compilePattern,
      told: progress.onResponse,
      tell: (request: Uint8Array, from: number, id: number) =>
        history!.answer(request) ?? handlePeerRequest(request, from, id),
    }
  }

  adopt(topology: Topology): void {
    this.member.history!.adopt(topology)
    this.#parts.localMember.adopt(topology)
  }

  /**
   * Runs `call` in this simulated process, and passes its result or error to `ended`. If the process dies first,
   * `ended` is called with neither a result nor an error.
   */
  use<T>(call: (router: Router) => Promise<T>, ended: (result?: T, error?: RequestError) => void = () => {}): void {
    const end = (result?: T, error?: RequestError) => this.#pendingCalls.delete(end) && ended(result, error)
    this.#pendingCalls.add(end)
    this.#host.act(() => call(this.router).then(end, (error) => end(undefined, this.#check(error))))
  }

  /** Runs a Redis command. `onReply` gets the RESP2 reply as latin1 text, or `undefined` if the process ends first. */
  call(argv: readonly string[], onReply: (reply: string | undefined) => void, pipeline?: KeyPipeline): void {
    this.use(
      () => this.#reply(argv, undefined, pipeline),
      (reply, error) => onReply(error === undefined ? reply : `-${errorReply(error)}`),
    )
  }

  /**
   * Submits a pipeline of EVALs for one partition, with the steps of `RespConnection`. `onGroup` gets the number of
   * scripts in each group. Call it through `use`. Resolves to the replies as latin1 text.
   */
  async scripts(argvs: readonly (readonly string[])[], timeoutMs: number, onGroup: (count: number) => void) {
    const node = this.#node
    const { localMember } = this.#parts
    for (const [, source] of argvs) node.scripts.add(source!, true)
    const args = argvs.map(argumentsOf)
    const commands = args.map((each) => findCommand(node, each))
    const pipeline = { args, commands, count: args.length, features: 0, hasFailedGroup: false }
    const session = new Session(1, node, noConnection)
    const out = new ReplyWriter(defaultLimits.outputBytesMax)
    const { promise, resolve } = Promise.withResolvers<void>()
    const replies = new PartitionReplies(session.id, node, out, resolve)
    session.deadline = new RequestTimeouts(localMember, timeoutMs).deadline()
    node.lastMonotonicMs = node.monotonic()
    for (let i = 0; i < args.length;) {
      const group = submitScriptGroup(session, pipeline, i, args.length, replies, out, localMember.now)
      if (group !== undefined) onGroup(group.count)
      else if (!submitCommand(session, commands[i], args[i]!, replies, out, localMember.now, 0))
        throw new Error(`script ${i} of the pipeline cannot be submitted`)
      i += group?.count ?? 1
    }
    replies.hold()
    await promise
    replies.writeAll(() => {})
    return keyName(out.cut(0))
  }

  /**
   * Connects a client with CLIENT TRACKING, and returns a function that runs its commands, one at a time, with the
   * steps of `RespConnection`. `receive` gets the client's replies and push messages in order, as latin1 text.
   */
  trackingClient(id: number, noLoop: boolean, receive: (text: string) => void): (argv: readonly string[]) => void {
    const node = this.#node
    const subscriber = { append: (messages: Uint8Array) => receive(keyName(messages)) }
    const session = {
      id,
      user: node.users.default,
      subscriber,
      link: { afterSent: (task: () => void) => task() },
      node,
    }
    const tracking = Object.assign(new ClientTracking(session), { noLoop })
    const run = async (argv: readonly string[]): Promise<string> => {
      const args = argumentsOf(argv)
      const next = { command: findCommand(node, args)!, args, database: 0 }
      await Promise.all(tracking.keysToTrack(next).map((key) => node.tracking.subscribe(key)))
      tracking.beforeSubmit(next)
      return this.#reply(argv, id)
    }
    return (argv) =>
      this.use(
        () => run(argv),
        (reply, error) => {
          if (reply === undefined && error === undefined) return
          receive(reply ?? `-${errorReply(error!)}`)
          tracking.answered()
        },
      )
  }

  /** Runs CASKADE.DUMP or CASKADE.LOAD, and resolves to the reply in RESP2. */
  async backupCommand(argv: readonly Uint8Array[]): Promise<Uint8Array> {
    const args = argumentsOf(argv)
    const reply = await (args.is(0, 'caskade.dump') ? dump : load)(new Session(0, this.#node, noConnection), args)
    const out = new ReplyWriter(defaultLimits.outputBytesMax)
    reply(out)
    return Buffer.from(out.cut(0))
  }

  /**
   * Runs the commands as one MULTI/EXEC transaction. Resolves to their replies, or rejects if the transaction is rolled
   * back.
   */
  async exec(queue: readonly (readonly string[])[]): Promise<Uint8Array[] | undefined> {
    const queued = queue
      .map(argumentsOf)
      .map((args) => ({ command: findCommand(this.#node, args)!, args, database: 0 }))
    const command = encodeTransaction(
      new Map(),
      queued.map(({ args }) => encodeRedisCommand(2, 0, args)),
    )
    if (this.#parts.localMember.buckets?.held !== undefined) await this.#whileHeld(queued)
    const key = multiMasterKeyOf(this.#node, queued)
    if (key !== undefined)
      return decodeReplies(await runOnOneKey(new Session(0, this.#node, noConnection), key, queued, command))
    return decodeReplies(
      (await this.#parts.partitions.transact({ keys: lockedKeys(queued), command, writes: true })).reply,
    )
  }

  /**
   * Cleans up after the simulated process has died: completes the calls in flight without a result, and stops the
   * background tasks.
   */
  end(): void {
    for (const end of this.#pendingCalls) end()
    this.router.env.tasks.close()
    this.member.progress.closed()
    this.member.core = undefined
  }

  /**
   * Reports an error to the simulator as an invariant violation, unless an injected fault can explain it. Faults cause
   * only errors that have a code, and never the code `CASKADE_BAD_REQUEST`.
   */
  #check<Failure extends Error>(error: Failure): Failure {
    const isDefect = !('code' in error) || error.code === 'CASKADE_BAD_REQUEST'
    if (isDefect && !this.member.isClosed) this.#host.failed(error)
    return error
  }

  /** Waits for the window of a key move, as `RespConnection` does. */
  async #whileHeld(commands: readonly { command: Command; args: CommandArguments }[]): Promise<void> {
    const { localMember } = this.#parts
    const session = new Session(0, this.#node, noConnection)
    const deadline = localMember.timeouts.deadline()
    const isHeld = () => commands.some(({ command, args }) => isCommandHeld(session, command, args))
    while (isHeld() && localMember.runtime.nowMs() < deadline.atMs) await localMember.windowEnded(deadline)
  }

  #replyAtQuorum(command: Command, args: CommandArguments, pipeline: KeyPipeline = {}): Promise<string> {
    const session = new Session(0, this.#node, noConnection)
    const refusal = keyRefusal(session, command, args)
    if (refusal !== undefined) return Promise.resolve(`-${refusal}\r\n`)
    return new Promise((resolve) => {
      const replies = {
        hasFailed: false,
        answered: (_: number, __: string, reply: Uint8Array) => resolve(keyName(reply)),
      }
      const run = prepareAtQuorum(session, command, encodeRedisCommand(2, 0, args), replies, 0)
      run?.startAfter(pipeline.last)
      pipeline.last = run ?? pipeline.last
    })
  }

  async #reply(argv: readonly string[], client?: number, pipeline?: KeyPipeline): Promise<string> {
    const args = argumentsOf(argv)
    const command = findCommand(this.#node, args)!
    const timeoutMs = blockingMs(command, args)
    if (this.#parts.localMember.buckets?.held !== undefined) await this.#whileHeld([{ command, args }])
    const areMultiMaster = keyIndexes(command, args).map((at) => this.router.multiMasterOf(args.view(at)) !== undefined)
    if (this.#parts.localMember.buckets?.move !== undefined && new Set(areMultiMaster).size > 1)
      return '-TRYAGAIN only a real connection splits a command by the kinds of its keys\r\n'
    if (areMultiMaster[0]) return this.#replyAtQuorum(command, args, pipeline)
    if (timeoutMs === undefined) {
      const keys = lockedKeys([{ command, args, database: 0 }])
      const bytes = encodeRedisCommand(2, 0, args)
      const { reply } = await this.#parts.partitions.transact({ keys, command: bytes, writes: command.isWrite }, client)
      return keyName(reply)
    }
    const reply = await this.#node.waiters.wait(new Session(0, this.#node, noConnection), command, args, timeoutMs)
    const out = new ReplyWriter(defaultLimits.outputBytesMax)
    reply(out)
    return keyName(out.cut(0))
  }
}
