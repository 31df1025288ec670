import type { Bucket } from '@caskade/cluster/internal/checking'
import type { Level } from '@caskade/cluster/testing'
import type { SeededRandom } from '@caskade/engine/testing'
import { faultKinds } from '../faults/all-faults.js'
import type { FaultKind, PlannedFault } from '../faults/fault.js'
import { randomStream } from '../world/random-stream.js'
import type { Plan, PlannedOperation, StrongPlan } from './plan.js'

export interface SwarmOptions {
  readonly seed: number
  readonly nodes: number
  /** The kinds of faults that may occur. Absent: all. */
  readonly faults?: readonly string[]
  /** The probability of each kind of fault in a run. Absent: 0.35, and one run in ten has no faults. */
  readonly faultChance?: number
  /** Whether it has strong partitions. Absent: a quarter of the runs. */
  readonly strong?: boolean
}

/** A random selection of at least one item. */
function some<T>(random: SeededRandom, choices: readonly T[], chance: number): T[] {
  const chosen = choices.filter(() => random.chance(chance))
  return chosen.length > 0 ? chosen : [random.pick(choices)]
}

const quorums = [
  { r: 2, w: 2 },
  { r: 2, w: 2 },
  { r: 1, w: 3 },
  { r: 3, w: 1 },
]

function drawBuckets(random: SeededRandom): Bucket[] {
  const rules = some(random, ['lww', 'siblings', 'union'] as const, 0.6)
  return rules.map((rule) => ({ name: rule, rule, n: 3, ...random.pick(quorums) }))
}

function drawFaults(
  random: SeededRandom,
  kind: FaultKind,
  plan: { nodes: number; victim: number; second: number | undefined; untilMs: number },
): PlannedFault[] {
  const intensity = random.next()
  const count = 1 + random.between(0, 1 + Math.floor(intensity * 8))
  return Array.from({ length: count }, () => ({
    kind: kind.name,
    atMs: 300 + random.between(0, plan.untilMs - 300),
    durationMs: 1 + Math.floor(random.next() * random.next() * kind.durationMaxMs),
    details: kind.draw(random, { nodes: plan.nodes, victim: plan.victim, second: plan.second, intensity }),
  }))
}

/**
 * Draws the plan of a seed. This is swarm testing (Groce et al., ISSTA 2012): each run omits a random part of all
 * features, and draws the intensity of the others. Features can hide each other's bugs: with frequent deletions, for
 * example, there are never many siblings.
 */
export function drawPlan(options: SwarmOptions): Plan {
  const { seed, nodes, faults, faultChance } = options
  const random = randomStream(seed, 'swarm')
  const healAtMs = random.between(4000, 16_000)
  const drawnBuckets = drawBuckets(random)
  const buckets = nodes < bucketNodesMin ? [] : drawnBuckets
  const { replicas, strong } = drawStrong(options)
  const kinds = [...faultKinds.values()].filter(({ name }) => faults === undefined || faults.includes(name))
  // One run in ten has no faults. In it no operation may fail.
  const isCalm = random.chance(0.1) && faultChance === undefined
  const drawnKinds = isCalm ? [] : kinds.filter((kind) => !kind.strong && random.chance(faultChance ?? 0.35))
  const copies = Math.min(nodes, replicas, strong?.owners ?? replicas)
  const enabled = [...drawnKinds, ...(isCalm || strong === undefined ? [] : drawStrongFaults(seed, kinds))].filter(
    ({ copiesMin = 1 }) => copies >= copiesMin,
  )
  const victim = randomStream(seed, 'victim').between(0, nodes)
  const second = enabled.some(({ name }) => name === 'disk-lost') ? undefined : drawSecond(seed, nodes, victim)
  const plannedFaults = enabled
    .flatMap((kind) => drawFaults(randomStream(seed, kind.name), kind, { nodes, victim, second, untilMs: healAtMs }))
    .sort((a, b) => a.atMs - b.atMs)
  const clockDrift = drawClockDrift(seed)
  return {
    seed,
    nodes,
    latencyMs: random.pick([
      [0.05, 0.5],
      [0.2, 3],
      [1, 30],
      [20, 120],
    ] as const),
    syncMs: random.pick([
      [0.1, 0.5],
      [0.1, 0.5],
      [1, 20],
      [20, 300],
    ] as const),
    clockErrorsMs: drawClockErrors(random, nodes),
    clockDrift,
    reportsDisconnects: randomStream(seed, 'disconnects').chance(0.5),
    replicas,
    buckets,
    siblingsMax: 64,
    operations: buckets.length === 0 ? [] : drawOperations(random, { buckets, nodes, untilMs: healAtMs }),
    strong,
    faults: plannedFaults,
    healAtMs,
    features: [
      ...buckets.map(({ rule, r, w }) => `${rule} r=${r} w=${w}`),
      ...(strong === undefined ? [] : [`strong ${strong.config.durability}`, `owners ${strong.owners} to ${replicas}`]),
      ...(strong?.history ? ['history'] : []),
      ...(clockDrift === 0 ? [] : [`clocks ${clockDrift * 100} % wrong`]),
      ...enabled.map(({ name }) => name),
    ],
  }
}

/** The buckets of a run have three replicas. Smaller clusters have strong partitions only. */
const bucketNodesMin = 3

/**
 * The number of nodes, for who does not choose one: ten. Half of the runs with strong partitions have any number up to
 * ten.
 */
export function drawNodes(seed: number): number {
  const random = randomStream(seed, 'nodes')
  return hasStrong(seed) && random.chance(0.5) ? random.between(1, 11) : 10
}

/** Only a quarter of the runs, as they take longer. */
export const hasStrong = (seed: number) => randomStream(seed, 'strong').chance(0.25)

/** The sizes are small, so that everything happens that needs many writes. */
function drawStrong({ seed, nodes, strong = hasStrong(seed) }: SwarmOptions): Pick<Plan, 'replicas' | 'strong'> {
  if (nodes >= bucketNodesMin && !strong) return { replicas: 3, strong: undefined }
  const random = randomStream(seed, 'strong partitions')
  const replicas = random.pick(nodes < bucketNodesMin ? [1, 2, 3] : [3, 3, 4, 5])
  const replicaCount = random.chance(0.3) ? replicas : random.between(1, 6)
  const config: StrongPlan['config'] = {
    durability: random.pick(['process', 'machine']),
    messageBytes: random.pick([100, 1 << 20]),
    // The model counts writes to the log, not bytes.
    keptBytes: random.pick([0, 20, 1000]),
    checkpointBytes: random.pick([20, 1000]),
    ...(randomStream(seed, 'early trim').chance(0.5) && { earlyTrim: { bytesMin: 4, liveShare: 0 } }),
    scannedPerTurn: random.pick([1, 1000]),
    // Pieces are so short here that there are many, and the network loses some.
    chunkRetryMs: 50,
  }
  const history = randomStream(seed, 'has history').chance(0.5)
  return { replicas, strong: { config, owners: Math.min(replicaCount, nodes), history } }
}

/** Their own random numbers leave those of all others as they are. */
function drawStrongFaults(seed: number, kinds: readonly FaultKind[]): FaultKind[] {
  const random = randomStream(seed, 'strong faults')
  return kinds.filter((kind) => kind.strong && random.chance(0.35))
}

/** In a third of the runs. The nodes tolerate 10 %. */
function drawClockDrift(seed: number): number {
  const random = randomStream(seed, 'clock drift')
  return random.pick([0, 0, 0, 0, 0.01, 0.1])
}

function drawSecond(seed: number, nodes: number, victim: number): number | undefined {
  const random = randomStream(seed, 'second victim')
  return nodes > 1 && random.chance(0.5) ? (victim + random.between(1, nodes)) % nodes : undefined
}

/**
 * In half of the runs the clocks are exact. In the others they are wrong by up to two seconds, which the nodes
 * tolerate.
 */
function drawClockErrors(random: SeededRandom, nodes: number): number[] {
  const size = random.pick([0, 0, 20, 2000])
  return Array.from({ length: nodes }, () => Math.floor((random.next() * 2 - 1) * size))
}

interface Workload {
  readonly clients: number
  readonly keys: readonly string[]
  readonly kinds: readonly PlannedOperation['kind'][]
  readonly levels: readonly Level[]
  readonly thinkMaxMs: number
  readonly timeoutMs: number
  readonly contextChance: number
  readonly expiryChance: number
  readonly conditionChance: number
  readonly attempts: number
  readonly paddingMax: number
}

export function drawOperations(
  random: SeededRandom,
  run: { buckets: readonly Bucket[]; nodes: number; untilMs: number },
): PlannedOperation[] {
  const clients = random.between(2, 9)
  const operations = random.between(60, 400)
  const workload: Workload = {
    clients,
    keys: Array.from({ length: random.pick([1, 3, 8, 20]) }, (_, i) => `key${i}`),
    // Every run has reads and writes.
    kinds: ['put', 'get', ...some(random, ['put', 'get', 'delete', 'getMany'] as const, 0.5)],
    levels: some(random, ['quorum', 'quorum', 'one', 'all', 'eventual', 'session'], 0.5),
    thinkMaxMs: (2 * run.untilMs * clients) / operations,
    timeoutMs: random.pick([300, 1000, 3000]),
    contextChance: random.pick([0.2, 0.8, 1]),
    expiryChance: random.chance(0.25) ? 0.2 : 0,
    conditionChance: random.chance(0.25) ? 0.2 : 0,
    attempts: random.pick([1, 2, 4]),
    paddingMax: random.pick([0, 100, 5000]),
  }
  return Array.from({ length: operations }, (_, number) => drawOperation(random, number, workload, run))
}

function drawOperation(
  random: SeededRandom,
  number: number,
  workload: Workload,
  { buckets, nodes }: { buckets: readonly Bucket[]; nodes: number },
): PlannedOperation {
  const bucket = random.pick(buckets)
  const drawn = random.pick(workload.kinds)
  // Elements of a union cannot be deleted.
  const kind = drawn === 'delete' && bucket.rule === 'union' ? 'put' : drawn
  const key = random.pick(workload.keys)
  const isPut = kind === 'put'
  return {
    number,
    client: random.between(0, workload.clients),
    thinkMs: Math.floor(random.next() * workload.thinkMaxMs),
    kind,
    bucket,
    keys: kind === 'getMany' ? [...new Set([key, ...some(random, workload.keys, 0.3)])] : [key],
    level: levelOf(kind, random.pick(workload.levels)),
    withContext: random.chance(workload.contextChance),
    ifAbsent: isPut && random.chance(workload.conditionChance),
    expiresInMs:
      isPut && bucket.rule !== 'union' && random.chance(workload.expiryChance) ? random.between(100, 6000) : 0,
    coordinator: random.between(0, nodes),
    timeoutMs: workload.timeoutMs,
    attempts: workload.attempts,
    padding: isPut ? random.between(0, workload.paddingMax + 1) : 0,
  }
}

/** The simulated clients do not pass session contexts with `getMany`. */
const levelOf = (kind: PlannedOperation['kind'], level: Level): Level =>
  kind === 'getMany' && level === 'session' ? 'quorum' : level
