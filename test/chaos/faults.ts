import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { encodeCommand, RespClient } from '@caskade/client/internal'
import type { SeededRandom } from '@caskade/engine/testing'
import { succeedsWithin } from '@caskade/server/verify'
import { dataFaults } from './data-faults.js'
import { grayFaults, preparations } from './gray-faults.js'
import { cutFor, type LoadedCluster, measureWritable, othersThan } from './loaded-cluster.js'
import { bothWays, oneWay } from './machines.js'
import type { NodeProcess } from './node-process.js'
import type { Cluster } from './node-processes.js'
import { zoneFaults } from './zone-faults.js'

export interface FaultChoices {
  /** The node that is hit, or the first of several. */
  readonly node: NodeProcess
  readonly forMs: number
  /** The cluster is complete, and has no other fault: so times can be compared with the goals. */
  readonly isOnlyFault: boolean
  readonly random: SeededRandom
  /** A fault that makes its node unfit lasts until that node leads nothing. */
  readonly untilDemoted?: boolean
  /** The end of what the plan does meanwhile. Checks that need a complete cluster wait for it. */
  readonly beside?: Promise<void>
}

/** Resolves when the fault has ended. */
export type Fault = (cluster: LoadedCluster, choices: FaultChoices) => Promise<unknown>

export const processFaults = {
  kill: (cluster, { node, forMs, isOnlyFault }) =>
    cluster.nodes.killDuring(node.number, async () => {
      await Promise.all([delay(forMs), isOnlyFault && measureWritable(cluster, node, 'writableAfterKillMs')])
    }),

  pause: (_, { node, forMs }) => node.pause(forMs),

  async restart(_, { node, forMs }) {
    await node.stop('SIGTERM')
    await delay(forMs)
    await node.start()
  },

  /** Two nodes or all are killed, and killed again while they start. */
  storm(cluster, { node, forMs, random }) {
    const nodes = random.chance(0.5) ? cluster.nodes.members : [node, random.pick(othersThan(cluster, node))]
    const hit = async (each: NodeProcess, own: SeededRandom) => {
      await delay(own.pick([0, 0, own.below(2000)]))
      await each.stop('SIGKILL')
      await delay(own.below(forMs))
      for (let starts = own.below(3); starts > 0; starts--) {
        await each.spawn()
        await delay(own.below(1500))
        await each.stop('SIGKILL')
      }
      await each.start()
    }
    return Promise.all(nodes.map((each) => hit(each, random.fork())))
  },
} satisfies Record<string, Fault>

/** The first half is the smaller one. */
const halves = (nodes: readonly NodeProcess[]) =>
  [nodes.slice(0, nodes.length >> 1), nodes.slice(nodes.length >> 1)] as const

export const networkFaults = {
  /** The cable of one node. */
  cut: (cluster, { node, forMs, isOnlyFault }) =>
    cutFor(
      cluster,
      bothWays([node], othersThan(cluster, node)),
      forMs,
      () => isOnlyFault && measureWritable(cluster, node, 'writableAfterCutMs'),
    ),

  split(cluster, { node, forMs, isOnlyFault, random }) {
    const sides = halves([node, ...random.shuffled(othersThan(cluster, node))])
    const write = () => Promise.all(sides.map((side) => writeEventually(cluster, side)))
    return cutFor(cluster, bothWays(...sides), forMs, () => isOnlyFault && delay(forMs / 2).then(write))
  },

  'one-way'(cluster, { node, forMs, random }) {
    const others = othersThan(cluster, node)
    return cutFor(cluster, random.chance(0.5) ? oneWay([node], others) : oneWay(others, [node]), forMs)
  },

  /** Two halves that both reach the node, but not each other. */
  bridge: (cluster, { node, forMs, random }) =>
    cutFor(cluster, bothWays(...halves(random.shuffled(othersThan(cluster, node)))), forMs),

  async flap(cluster, { node, forMs, random }) {
    const periodMs = random.pick([200, 700, 1500])
    for (let times = Math.max(2, forMs / periodMs / 2); times > 0; times--) {
      await cutFor(cluster, bothWays([node], othersThan(cluster, node)), periodMs)
      await delay(periodMs)
    }
  },

  async delay({ machines }, { node, forMs, random }) {
    await machines!.delay(node.number, random.pick([20, 100, 300]))
    await delay(forMs)
    await machines!.endDelay(node.number)
  },
} satisfies Record<string, Fault>

/** Both sides of a split write the same keys. */
async function writeEventually(
  { clients, findings, print }: LoadedCluster,
  side: readonly NodeProcess[],
): Promise<void> {
  const keys = Array.from({ length: 20 }, (_, i) => `split${findings.faults.split}.${i}`)
  const acknowledged = await clients.multiMaster?.writeEventually(keys, side)
  if (acknowledged === undefined) return
  findings.eventualWritesInSplit.push({ nodes: side.length, sent: keys.length, acknowledged })
  print(`  ${side.join(', ')}: ${acknowledged} of ${keys.length} eventual writes acknowledged`)
}

const machineFaults = {
  async clock({ clients: { multiMaster }, print }, { node, forMs, random }) {
    const errorMs = random.pick([-1, 1]) * random.pick([500, 10_000, 3_600_000])
    print(`  by ${errorMs} ms`)
    if (multiMaster)
      multiMaster.faults.clockErrorMaxMs = Math.max(multiMaster.faults.clockErrorMaxMs, Math.abs(errorMs))
    node.setClockError(errorMs)
    await delay(forMs)
    node.setClockError(0)
  },

  async disk({ machines, print }, { node, forMs }) {
    await machines!.fillDisk(node.directory)
    const hasNoticed = await succeedsWithin(10_000, () => writeUntilFull(node).catch(() => false))
    print(`  ${node} ${hasNoticed ? 'leads nothing any more' : 'still leads'}`)
    await delay(forMs)
    await machines!.freeDisk(node.directory)
  },
} satisfies Record<string, Fault>

/** The files of a node have room left. Writes long values, and returns whether the node has given up its partitions. */
async function writeUntilFull(node: NodeProcess): Promise<boolean> {
  const client = await RespClient.connect(node.resp.port, node.resp.host)
  const writes = Array.from({ length: 32 }, (_, i) => encodeCommand(['SET', `filler${i}`, randomBytes(64 << 10)]))
  client.send(Buffer.concat(writes))
  await client.replies(writes.length).finally(() => client.close())
  const { node: self, nodes } = await node.ask<Cluster>('cluster')
  return nodes.some((each) => each.node === self && each.leads === 0)
}

export const memberFaults = {
  add: ({ nodes }) => nodes.add(1),

  async drain(cluster, { node }) {
    await requireRedundancy(cluster)
    await cluster.nodes.drainAndAdd(node)
  },

  async remove(cluster, { node }) {
    await requireRedundancy(cluster)
    await cluster.nodes.remove([node])
  },

  async replace(cluster, { node }) {
    // The cluster is complete before each replacement, so only one disk is missing at a time.
    if (cluster.clients.multiMaster) cluster.clients.multiMaster.faults.lostDisks = 1
    await cluster.nodes.replace(node, () => measureWritable(cluster, node, 'writableAfterKillMs'))
  },
} satisfies Record<string, Fault>

async function requireRedundancy({ nodes }: LoadedCluster): Promise<void> {
  if (nodes.members.length === 3) await nodes.add(1)
}

const generalFaults = {
  ...processFaults,
  ...networkFaults,
  ...machineFaults,
  ...grayFaults,
  ...dataFaults,
  ...memberFaults,
}
const faults = { ...generalFaults, ...zoneFaults }
export type FaultName = keyof typeof faults
/** The faults of plans without zones. */
export const faultNames = Object.keys(generalFaults) as FaultName[]
export const zoneFaultNames = Object.keys(zoneFaults) as FaultName[]

export const needsMachines = (name: FaultName): boolean =>
  name in networkFaults || ['disk', 'page-cache', 'zone-cut', 'link'].includes(name)

/** They begin with a complete cluster, and nothing else happens meanwhile. */
export const needsCalm = (name: FaultName): boolean =>
  name in memberFaults || name in dataFaults || name in preparations || name === 'absence'

export async function cause(cluster: LoadedCluster, name: FaultName, choices: FaultChoices): Promise<void> {
  await preparations[name]?.(cluster)
  await causePrepared(cluster, name, choices)
}

/** Runs an operation, which chooses the moment of the fault. Resolves when both have ended. */
export async function causeBeside(
  cluster: LoadedCluster,
  name: FaultName,
  choices: FaultChoices,
  operation: (beginFault: () => void) => Promise<void>,
): Promise<void> {
  await preparations[name]?.(cluster)
  let beside!: Promise<void>
  const begun = new Promise<void>((resolve) => {
    beside = operation(resolve)
  })
  await Promise.all([beside, begun.then(() => causePrepared(cluster, name, { ...choices, beside }))])
}

async function causePrepared(cluster: LoadedCluster, name: FaultName, choices: FaultChoices): Promise<void> {
  const { findings, print } = cluster
  findings.faults[name] = (findings.faults[name] ?? 0) + 1
  print(name === 'add' ? name : `${name} ${choices.node}${name in memberFaults ? '' : ` for ${choices.forMs} ms`}`)
  await faults[name](cluster, choices)
}
