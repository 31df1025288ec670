import type { History, Operation, ReplicaCopy, Violation } from '@caskade/cluster/internal/checking'
import { check } from '@caskade/cluster/internal/checking'
import {
  defaultStrongConfig,
  desiredReplicas,
  lww,
  ModelReplicaStore,
  movesWanted,
  type Topology,
  wrongTrees,
} from '@caskade/cluster/testing'
import { type InvariantError, onBrokenInvariant } from '@caskade/engine/internal'
import { takeBrokenInvariants } from '@caskade/engine/testing'
import { partitionOf, partitions } from './clusters/caskade-cluster.js'
import type { MakeCluster } from './clusters/cluster-under-test.js'
import { diskLost } from './faults/disk.js'
import { Nemesis } from './faults/nemesis.js'
import { BucketIndexLoad } from './loads/bucket-index-load.js'
import { ChangeLoad } from './loads/change-load.js'
import { Client } from './loads/client.js'
import { ClockLoad } from './loads/clock-load.js'
import { ClockStepLoad } from './loads/clock-step-load.js'
import { CollectionLoad } from './loads/collection-load.js'
import { ConditionLoad } from './loads/condition-load.js'
import { ExpiryLoad } from './loads/expiry-load.js'
import { HistoryLoad } from './loads/history-load.js'
import { HotKeyLoad } from './loads/hot-key-load.js'
import { IndexLoad } from './loads/index-load.js'
import { KeyOrderLoad } from './loads/key-order-load.js'
import { ListingLoad } from './loads/listing-load.js'
import { NestingLoad } from './loads/nesting-load.js'
import { OperationLog } from './loads/operation-log.js'
import { OrderLoad } from './loads/order-load.js'
import { recordsScanned } from './loads/repair-costs.js'
import { failoverTime, messagesPerOperation, recordBytes } from './loads/request-costs.js'
import { StrongLoad } from './loads/strong-load.js'
import { TransactionLoad } from './loads/transaction-load.js'
import { hadResponsiveQuorum } from './plans/eventual-plans.js'
import type { Plan, PlannedOperation } from './plans/plan.js'
import { hadSmallQuorums } from './plans/small-quorum-policy.js'
import { randomStream } from './world/random-stream.js'
import type { Situation } from './world/situations.js'
import { Trace } from './world/trace.js'
import { type MakeDisk, modelDisk, World, type WorldOptions } from './world/world.js'

export interface RunOptions {
  readonly cluster: MakeCluster
  readonly makeDisk?: MakeDisk
  readonly blockCheck?: WorldOptions['blockCheck']
  /** Called before the run, for example to plan observations. */
  readonly prepare?: (world: World) => void
  /** Called with each line of the trace. */
  readonly log?: (line: string) => void
}

export interface RunResult {
  readonly plan: Plan
  readonly history: History
  /** The last one. */
  readonly topology: Topology | undefined
  readonly violations: readonly Violation[]
  /**
   * Numbers of faults by kind, of frames by what the network did with them, of events, and the counts of the checkers.
   */
  readonly counts: Readonly<Record<string, number>>
  /** The situations that the run has reached. */
  readonly situations: readonly Situation[]
  readonly traceHash: string
}

type FinalObservations = Pick<History, 'probes' | 'finalReads' | 'copies'>

/** Time before the first operation, in which the nodes find each other. */
const warmUpMs = 500
/** After the faults have ended, everything must work again within this time. */
const recoveryMs = 15_000
/** And all partitions must have moved to their target within this time. */
const movesMs = 120_000
/** The longest duration of each phase at the end. */
const phaseMs = 60_000
/** A run reports at most this many broken invariants. */
const brokenRulesMax = 10
const clientsOfPhases = { probe: -1, repair: -2, final: -3, overwrite: -4 } as const

/**
 * Runs a plan. First, clients run their operations while faults happen. Then all faults end. Within a limited time
 * everything must work again and all replicas must converge. The checkers examine what the clients observed and what
 * the disks contain. Each broken invariant is a violation too, even if a node catches the error.
 */
export async function simulationRun(plan: Plan, options: RunOptions): Promise<RunResult> {
  const run = new SimulationRun(plan, options)
  return run.run()
}

class SimulationRun {
  readonly #plan: Plan
  readonly #options: RunOptions
  readonly #trace: Trace
  readonly #world: World
  readonly #log = new OperationLog()
  /** Those of the planned operations. */
  #requestMessages = 0
  #strong: StrongLoad | undefined
  #hotKey: HotKeyLoad | undefined
  #transactions: TransactionLoad | undefined
  #history: HistoryLoad | undefined
  #listings: ListingLoad | undefined
  #indexes: IndexLoad | undefined
  #collections: CollectionLoad | undefined
  #conditions: ConditionLoad | undefined
  #order: OrderLoad | undefined
  #expiries: ExpiryLoad | undefined
  #nesting: NestingLoad | undefined
  #bucketIndexes: BucketIndexLoad | undefined
  #keyOrder: KeyOrderLoad | undefined
  #changes: ChangeLoad | undefined
  #clocks: ClockLoad | ClockStepLoad | undefined
  /** The first violation of each broken rule. */
  readonly #brokenRules = new Map<string, Violation>()
  readonly #keys: { bucket: PlannedOperation['bucket']; key: string }[]

  constructor(plan: Plan, options: RunOptions) {
    this.#plan = plan
    this.#options = options
    this.#trace = new Trace(options.log)
    const { factory, owners } = options.cluster(plan)
    this.#world = new World({
      seed: plan.seed,
      latencyMs: plan.latencyMs,
      syncMs: plan.syncMs,
      factory,
      owners,
      makeDisk: options.makeDisk ?? modelDisk,
      blockCheck: options.blockCheck,
      hasHealth: plan.hasHealth === true,
      locations: plan.locations,
      clockDrift: plan.clockDrift,
      reportsDisconnects: plan.reportsDisconnects,
      losesDisks: plan.faults.some(({ kind }) => kind === diskLost.name),
      trace: this.#trace,
    })
    const names = new Map(
      plan.operations.flatMap(({ bucket, keys }) => keys.map((key) => [`${bucket.name}/${key}`, { bucket, key }])),
    )
    this.#keys = [...names.values()]
  }

  async run(): Promise<RunResult> {
    const stopListening = onBrokenInvariant((error) => this.#onBrokenInvariant(error))
    try {
      return await this.#runPhases()
    } catch (error) {
      // After a broken invariant, the simulator's own checks may meet a state that they cannot handle.
      if (this.#brokenRules.size === 0) throw error
      return this.#abortedResult()
    } finally {
      stopListening()
      // The result reports them, so they must not also fail a test that expects a violation.
      if (this.#brokenRules.size > 0) takeBrokenInvariants()
    }
  }

  #onBrokenInvariant({ rule, stack }: InvariantError): void {
    const { nowMs } = this.#world
    this.#trace.log(nowMs, `broken invariant: ${rule}`)
    if (this.#brokenRules.has(rule) || this.#brokenRules.size === brokenRulesMax) return
    this.#brokenRules.set(rule, { checker: 'invariants', message: `at ${nowMs.toFixed(3)}: ${stack}`, operations: [] })
  }

  #abortedResult(): RunResult {
    const history = this.#historyWith({ probes: [], finalReads: [], copies: [] }, 0)
    const violations = [...this.#brokenRules.values()]
    const counts = { operations: history.operations.length }
    return {
      plan: this.#plan,
      history,
      topology: this.#world.topology,
      violations,
      counts,
      situations: [],
      traceHash: this.#trace.hash,
    }
  }

  async #runPhases(): Promise<RunResult> {
    const plan = this.#plan
    const world = this.#world
    for (let i = 0; i < plan.nodes; i++) world.addNode().jumpClock(plan.clockErrorsMs[i] ?? 0)
    const boot = randomStream(plan.seed, 'boot')
    for (const node of world.nodes) world.at(boot.next() * 50, () => node.start())
    this.#options.prepare?.(world)
    const nemesis = new Nemesis(world, plan.faults)
    await world.run(warmUpMs)
    // So far there were only pings, to the nodes that started later and had refused a connection.
    world.requestMessages = 0
    const clients = this.#startClients(plan.operations)
    if (plan.hasBucketIndexes) this.#bucketIndexes = new BucketIndexLoad(world, plan)
    else if (plan.hasKeyOrder) this.#keyOrder = new KeyOrderLoad(world, plan)
    else if (plan.order) this.#order = new OrderLoad(world, plan)
    else this.#conditions = plan.conditions && new ConditionLoad(world, plan)
    this.#expiries = plan.conditions?.hasExpiryChanges ? new ExpiryLoad(world, plan) : undefined
    this.#nesting = plan.hasNesting ? new NestingLoad(world, plan) : undefined
    this.#changes = plan.changes && new ChangeLoad(world, plan)
    this.#clocks = plan.clocks ? new ClockLoad(world, plan) : plan.clockSteps && new ClockStepLoad(world, plan)
    const hasStrongLoad = plan.strong !== undefined && plan.conditions === undefined && plan.changes === undefined
    const strong = hasStrongLoad ? new StrongLoad(world, partitions, plan.setsStrongKeys) : undefined
    this.#strong = strong
    // Over longer ways leaders are still in recovery when the clients begin, and messages are repeated before their answers come.
    const isQuick = plan.faults.length === 0 && plan.latencyMs[1] <= 30
    strong?.start(isQuick)
    const transactions = hasStrongLoad ? new TransactionLoad(world, partitions) : undefined
    this.#transactions = transactions
    this.#hotKey = plan.strong?.hasHotKey ? new HotKeyLoad(world, partitions) : undefined
    this.#history = plan.strong?.history ? new HistoryLoad(world, partitions) : undefined
    this.#indexes = plan.strong?.indexes ? new IndexLoad(world, partitions) : undefined
    this.#collections = plan.strong?.collections
      ? new CollectionLoad(world, partitions, plan.strong?.hasOnlyCached)
      : undefined
    this.#listings = plan.hasListings ? new ListingLoad(world, plan, this.#log) : undefined
    const done = () => clients.every(({ isDone }) => isDone)
    await world.run(plan.healAtMs)
    nemesis.heal()
    await world.run(plan.healAtMs + 2000, done)
    for (const client of clients) client.stop()
    this.#listings?.stop()
    strong?.stop()
    transactions?.stop()
    this.#hotKey?.stop()
    this.#history?.stop()
    this.#indexes?.stop()
    this.#collections?.stop()
    this.#conditions?.stop()
    this.#expiries?.stop()
    this.#nesting?.stop()
    this.#bucketIndexes?.stop()
    this.#keyOrder?.stop()
    this.#clocks?.stop()
    // Changes that administrators repeat until they are made hold up those that the nodes make.
    await world.run(world.nowMs + phaseMs, () => done() && world.openChanges === 0)
    await world.run(world.nowMs + (plan.recoveryMs ?? recoveryMs))
    this.#requestMessages = world.requestMessages
    world.failures.push(...recordsScanned(plan, world))
    // Also while owners still change.
    if (strong !== undefined) world.failures.push(...(await strong.probe()))
    await this.#waitForMoves()
    if (strong !== undefined && isQuick) world.failures.push(...strong.excess)
    // If a message takes one entry, and each is synced, commands come faster than a slow disk can take them.
    const { durability, messageBytes = 0 } = plan.strong?.config ?? {}
    if (strong !== undefined && (durability === 'process' || messageBytes > 100)) world.failures.push(...strong.refused)
    if (strong !== undefined) world.failures.push(...(await strong.check(world.nowMs + phaseMs)), ...this.#longTurns())
    if (transactions !== undefined) world.failures.push(...(await transactions.check(world.nowMs + phaseMs)))
    if (this.#hotKey !== undefined) world.failures.push(...this.#hotKey.check())
    if (this.#indexes !== undefined) world.failures.push(...(await this.#indexes.check()))
    if (this.#collections !== undefined) world.failures.push(...(await this.#collections.check()))
    if (this.#history !== undefined) world.failures.push(...(await this.#history.check()))
    if (this.#clocks !== undefined) world.failures.push(...this.#clocks.check())
    if (this.#changes !== undefined) world.failures.push(...(await this.#changes.check()))
    if (this.#conditions !== undefined) world.failures.push(...(await this.#conditions.check()))
    if (this.#order !== undefined) world.failures.push(...(await this.#order.check()))
    if (this.#expiries !== undefined) world.failures.push(...(await this.#expiries.check()))
    if (this.#nesting !== undefined) world.failures.push(...(await this.#nesting.check()))
    if (this.#bucketIndexes !== undefined) world.failures.push(...(await this.#bucketIndexes.check()))
    if (this.#keyOrder !== undefined) world.failures.push(...(await this.#keyOrder.check()))
    const probes = await this.#phase('probe')
    // A new bucket makes the nodes drop their hash trees.
    world.failures.push(...this.#wrongTrees())
    await this.#changeOnceMore()
    // A read repairs the differences that it finds. Two reads of every key repair all differences.
    await this.#phase('repair')
    await this.#phase('repair')
    const finalReads = await this.#phase('final')
    await world.run(world.nowMs + 5000)
    const copies = this.#copies()
    // Every key can still be overwritten, even if a wrong clock has given it a stamp in the future.
    const overwrites = await this.#phase('overwrite')
    return this.#result(nemesis, { probes: [...probes, ...overwrites], finalReads, copies })
  }

  #wrongTrees(): string[] {
    return this.#world.nodes.flatMap(({ index, process, store }) =>
      process?.node === undefined || !(store instanceof ModelReplicaStore)
        ? []
        : wrongTrees(process.node.repair.trees, store, process.topology!).map(
            (partition) => `node ${index}: the hash tree of partition ${partition} differs from its records`,
          ),
    )
  }

  #startClients(planned: readonly PlannedOperation[]): Client[] {
    const clients: Client[] = []
    for (const index of new Set(planned.map(({ client }) => client))) {
      const own = planned.filter(({ client }) => client === index)
      const client = new Client(this.#world, `client ${index}`, own, this.#log)
      clients.push(client)
      client.start()
    }
    return clients
  }

  /** Runs the operations of a final phase. They are returned separately from the planned ones. */
  async #phase(phase: keyof typeof clientsOfPhases): Promise<Operation[]> {
    const before = this.#log.operations.length
    const client = new Client(this.#world, phase, this.#phaseOperations(phase), this.#log)
    client.start()
    await this.#world.run(this.#world.nowMs + phaseMs, () => client.isDone)
    return this.#log.takeAfter(before)
  }

  /** Background work may take about a millisecond of a turn, so what it reads is limited. */
  #longTurns(): string[] {
    const { scannedPerTurn, messageBytes } = { ...defaultStrongConfig, ...this.#plan.strong?.config }
    return this.#world.nodes
      .map(({ strongDisk }) => strongDisk.scannedMax)
      .filter(({ records, bytes }) => records > scannedPerTurn || bytes >= messageBytes)
      .map(({ records, bytes }) => `background work has read ${records} records or ${bytes} bytes in one turn`)
  }

  /** Waits until all moves have ended and all nodes know it. */
  async #waitForMoves(): Promise<void> {
    const world = this.#world
    let checked: Topology | undefined
    let isAtRest = false
    // Asked before each task, but it only changes with the topology.
    const hasEnded = () => {
      const { topology } = world
      if (topology === undefined) return true
      if (topology !== checked)
        isAtRest =
          isSettled(topology) &&
          topology.members.every(({ state, id }) => state !== 'out' || world.nodeOf(id).isRetired)
      checked = topology
      return isAtRest
    }
    // A large collection may need a round trip for each of its thousands of small pages.
    const limitMs = this.#collections === undefined ? movesMs : 3 * movesMs
    await world.run(world.nowMs + limitMs, hasEnded)
    if (!hasEnded()) world.failures.push(`moves have not ended ${limitMs} ms after the faults`)
    await world.run(world.nowMs + 3000)
  }

  /** Checks that the topology can be changed through the first, a middle and the last node. */
  async #changeOnceMore(): Promise<void> {
    const world = this.#world
    // A node that is leaving might stop before it answers.
    const staying = world.topology?.members.filter(({ state }) => state === 'joining' || state === 'up') ?? []
    const serving = world.nodes.filter(
      ({ isRetired, process, identity }) =>
        !isRetired && process?.change !== undefined && staying.some(({ id }) => id === identity.id),
    )
    for (const position of new Set([0, serving.length >> 1, serving.length - 1])) {
      const index = serving[position]?.index
      if (index === undefined) return
      const options = { n: 1, r: 1, w: 1, resolution: lww }
      const change = { type: 'createBucket', name: `after${index}`, options } as const
      const seen = world.change(index, change, index.toString(16).padStart(16, 'f'), 10_000)
      await world.run(world.nowMs + 12_000, () => seen.endedAtMs <= world.nowMs)
      if (seen.outcome !== 'ok')
        world.failures.push(`after the faults a change through node ${index} is ${seen.outcome}`)
    }
  }

  #phaseOperations(phase: keyof typeof clientsOfPhases): PlannedOperation[] {
    const base = {
      client: clientsOfPhases[phase],
      thinkMs: 1,
      withContext: false,
      ifAbsent: false,
      expiresInMs: 0,
      timeoutMs: 2000,
      attempts: 1,
      padding: 0,
    }
    if (phase === 'overwrite')
      return this.#keys.flatMap(({ bucket, key }, number) => {
        const coordinator = (number + 1) % this.#plan.nodes
        const each = { ...base, bucket, keys: [key], level: 'quorum', coordinator, withContext: true } as const
        return [
          { ...each, kind: 'get', number: 2 * number },
          { ...each, kind: 'put', number: 2 * number + 1 },
        ] as const
      })
    if (phase !== 'probe')
      return this.#keys.map(({ bucket, key }, number) => {
        const coordinator = number % this.#plan.nodes
        return { ...base, number, kind: 'get', bucket, keys: [key], level: 'all', coordinator }
      })
    // One write and one read through each node, with a separate key for each.
    const serving = this.#world.nodes.filter(({ isRetired }) => !isRetired && this.#plan.buckets.length > 0)
    return serving.flatMap(({ index: coordinator }) => {
      const bucket = this.#plan.buckets[coordinator % this.#plan.buckets.length]!
      const probe = { ...base, bucket, keys: [`probe${coordinator}`], level: 'quorum', coordinator } as const
      return [
        { ...probe, kind: 'put', number: 2 * coordinator },
        { ...probe, kind: 'get', number: 2 * coordinator + 1 },
      ] as const
    })
  }

  #copies(): ReplicaCopy[] {
    const cluster = this.#options.cluster(this.#plan)
    return (this.#conditions?.keys ?? this.#keys).flatMap(({ bucket, key }) => cluster.copies(this.#world, bucket, key))
  }

  #excessCosts(history: History): Violation[] {
    const { topology, nodes, endedProcesses, events } = this.#world
    // The naive cluster has other records and messages.
    if (topology === undefined) return []
    const losses = (events['partition-dropped'] ?? 0) + (events['partition-refetched'] ?? 0)
    return [
      ...messagesPerOperation(this.#plan, history, this.#requestMessages),
      ...failoverTime(this.#plan, history),
      ...recordBytes(this.#plan, history, nodes.length + endedProcesses + losses),
    ]
  }

  #historyWith(after: FinalObservations, damagedNodes: number): History {
    const world = this.#world
    const isExcused = ({ bucket, key, beganAtMs, endedAtMs }: Operation) =>
      world.mayHaveMissedWrites(beganAtMs, endedAtMs) ||
      beganAtMs < (world.excusedUntilMs.get(`${bucket.name}/${partitionOf(key)}`) ?? 0)
    const checked = (each: Operation): Operation => {
      if (isExcused(each)) return { ...each, w: 0, strict: false }
      if (each.level === 'eventual' && hadResponsiveQuorum(this.#plan, each)) return { ...each, w: each.bucket.w }
      return each.kind === 'get' && hadSmallQuorums(world, each) ? { ...each, strict: false } : each
    }
    return {
      operations: this.#log.operations.map(checked),
      ...after,
      listings: (this.#listings?.listings ?? [])
        .filter((each) => each.hadAllReplicas || !hadSmallQuorums(world, each))
        .filter((each) => !world.mayHaveMissedWrites(each.beganAtMs, each.endedAtMs)),
      topologies: world.topologies,
      changes: world.changes,
      finalTopologies: world.finalTopologies(),
      clockErrorMaxMs: Math.max(...world.nodes.map(({ clockErrorMaxMs }) => clockErrorMaxMs)),
      damagedNodes,
      wasAnyOut: world.topology?.members.some(({ outages }) => outages !== undefined) === true,
      // Plans lose a second disk only when the first has been made up for.
      lostDisks: Number(world.nodes.some(({ hasLostDisk }) => hasLostDisk)),
    }
  }

  #result(nemesis: Nemesis, after: FinalObservations): RunResult {
    const plan = this.#plan
    const world = this.#world
    const history = this.#historyWith(after, nemesis.damagedNodes)
    const { violations, counts } = check(history)
    const thrown = world.failures.map((message) => ({ checker: 'exceptions', message, operations: [] }))
    this.#trace.text(JSON.stringify(history))
    return {
      plan,
      history,
      topology: world.topology,
      violations: [...this.#brokenRules.values(), ...thrown, ...violations, ...this.#excessCosts(history)],
      counts: {
        operations:
          this.#order?.counts.answered ??
          this.#conditions?.requests ??
          this.#bucketIndexes?.counts.written ??
          this.#keyOrder?.counts.written ??
          history.operations.length,
        requestMessages: this.#requestMessages,
        ...counts,
        epochs: world.topology?.epoch ?? 0,
        contested: history.operations.filter(({ kind, contested }) => kind !== 'get' && contested).length,
        ...(this.#strong && prefixed('strong', this.#strong.counts)),
        ...(this.#hotKey && { 'strong.sharedReads': this.#hotKey.sharedReads }),
        ...(this.#transactions && { 'strong.transactions': this.#transactions.answered }),
        ...(this.#history && prefixed('history', this.#history.counts)),
        ...(this.#indexes && prefixed('indexes', this.#indexes.counts)),
        ...(this.#collections && prefixed('collections', this.#collections.counts)),
        ...(this.#conditions && prefixed('conditions', this.#conditions.counts)),
        ...(this.#order && prefixed('order', this.#order.counts)),
        ...(this.#expiries && prefixed('expiries', this.#expiries.counts)),
        ...(this.#nesting && prefixed('nesting', this.#nesting.counts)),
        ...(this.#bucketIndexes && prefixed('bucketIndexes', this.#bucketIndexes.counts)),
        ...(this.#keyOrder && prefixed('keyOrder', this.#keyOrder.counts)),
        ...(this.#changes && prefixed('changes', this.#changes.counts)),
        ...(this.#clocks && prefixed('clocks', this.#clocks.counts)),
        ...prefixed('path', world.paths.counts),
        ...prefixed('fault', nemesis.injected),
        ...prefixed('network', { ...world.network.counts }),
        ...prefixed('event', world.events),
      },
      situations: world.situations.reached,
      traceHash: this.#trace.hash,
    }
  }
}

/** All partitions have the owners that they should have, and their leaders have finished recovery. */
function isSettled(topology: Topology): boolean {
  const { moves, rows } = topology
  const target = desiredReplicas(topology)
  const isOwned = rows.every((each, partition) => {
    const { owners, settled } = each.at(-1)!
    return settled && owners.join() === [...target[partition]!].sort((a, b) => a - b).join()
  })
  return isOwned && moves.length === 0 && movesWanted(topology).length === 0
}

function prefixed(prefix: string, counts: Readonly<Record<string, number>>): Record<string, number> {
  return Object.fromEntries(Object.entries(counts).map(([name, count]) => [`${prefix}.${name}`, count]))
}
