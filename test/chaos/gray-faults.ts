import { setTimeout as delay } from 'node:timers/promises'
import { succeedsWithin } from '@caskade/server/verify'
import { callAll, writeBytes } from './bulk-commands.js'
import { allowLostCopy } from './data-faults.js'
import type { Fault, FaultChoices } from './faults.js'
import { addViolation, type LoadedCluster, othersThan } from './loaded-cluster.js'
import { bucketsOf, checkMarked, flipMarked, flushMarked, writeMarked } from './marked-records.js'
import type { NodeProcess } from './node-process.js'
import { type Cluster, memberNumberOf } from './node-processes.js'

const dayMs = 86_400_000
/** Twice the goal, so that a busy machine is no reason for a violation. */
const demotedMsMax = 60_000
/** More than the journal keeps between its checkpoints, so that the backlog is needed. */
const missedBytes = 200 << 20

/** Faults of a node that still answers heartbeats, or that returns after a short time. */
export const grayFaults = {
  rot: (cluster, choices) => corrupt(cluster, choices, [choices.node]),

  'rot-many'(cluster, choices) {
    const others = othersThan(cluster, choices.node).filter(({ isRunning }) => isRunning)
    return corrupt(cluster, choices, [choices.node, ...choices.random.shuffled(others).slice(0, 2)])
  },

  async 'hang-sync'(cluster, choices) {
    choices.node.setSyncsHanging(true)
    await keepSick(cluster, choices, () => delay(300))
    choices.node.setSyncsHanging(false)
  },

  starve: (cluster, choices) => keepSick(cluster, choices, () => choices.node.pause(900).then(() => delay(100))),

  'crash-loop': (cluster, choices) =>
    keepSick(cluster, choices, async () => {
      await choices.node.stop('SIGKILL')
      await choices.node.start()
      // A node that counts as fit gets partitions back in this time.
      await delay(3000 + choices.random.below(2000))
    }),

  async 'clock-ahead'(cluster, { node, forMs, beside }) {
    await node.stop('SIGTERM')
    node.setClockError(dayMs)
    // It need not open its ports with such a clock.
    await node.spawn()
    await delay(3000 + forMs)
    node.setClockError(0)
    await node.server!.ready()
    await beside
    await cluster.nodes.complete()
    await checkMarked(cluster, `after the clock of ${node} was a day ahead`)
    // The fault `clock` may have left times in the future.
    if (cluster.findings.faults.clock === undefined) await checkExpiry(cluster)
  },

  async absence(cluster, { node, random }) {
    await node.stop(random.pick(['SIGKILL', 'SIGTERM']))
    await writeBytes(cluster, missedBytes)
    await node.start()
  },
} satisfies Record<string, Fault>

/** What some of the faults need beforehand, in a complete cluster. */
export const preparations: Partial<Record<string, (cluster: LoadedCluster) => Promise<void>>> = {
  rot: flushMarked,
  'rot-many': flushMarked,
  'clock-ahead': writeMarked,
}

/** Each node gets its damage in other keys, so every record keeps two intact replicas. */
async function corrupt(
  cluster: LoadedCluster,
  { random, beside }: FaultChoices,
  hit: readonly NodeProcess[],
): Promise<void> {
  const { nodes, print } = cluster
  for (const [i, node] of hit.entries())
    await nodes.until('no bit is flipped', async () => void print(`  ${flipMarked(node, i, random)}`), 30_000)
  // Only at one node: multi-master records are repaired by partition, and two damaged owners wait for a dead third one.
  if (cluster.clients.multiMaster) {
    allowLostCopy(cluster, 'damagedNodes')
    const flip = async () => void print(`  ${flipMarked(hit[0]!, 0, random, bucketsOf(hit[0]!))} of the buckets`)
    await nodes.until('no bit is flipped', flip, 30_000)
  }
  await beside
  await nodes.complete()
  const found = await nodes.scrub()
  if (found !== undefined) print(`  the scrub says: ${found.replaceAll('\n', ' ')}`)
  await nodes.complete()
  await checkMarked(cluster, `after bits flipped at ${hit.join(', ')}`)
}

/** Repeats `step` for the time of the fault, or until the node is named as unfit and leads nothing. */
async function keepSick(cluster: LoadedCluster, choices: FaultChoices, step: () => Promise<unknown>): Promise<void> {
  let isOver = false
  const end = (
    choices.untilDemoted
      ? measureDemotion(cluster, choices.node, await memberNumberOf(choices.node))
      : delay(choices.forMs)
  ).finally(() => {
    isOver = true
  })
  while (!isOver) await step()
  await end
}

async function measureDemotion(cluster: LoadedCluster, node: NodeProcess, number: number): Promise<void> {
  const startMs = performance.now()
  const isDemoted = async () => {
    const { nodes, spareNodes } = await othersThan(cluster, node)[0]!.ask<Cluster>('cluster')
    return (
      spareNodes === 0 && nodes.some((each) => each.node === number && each.leads === 0 && each.unfitReasons?.length)
    )
  }
  if (!(await succeedsWithin(demotedMsMax, () => isDemoted().catch(() => false), 400)))
    return addViolation(cluster.findings, `after ${demotedMsMax} ms, ${node} still leads or counts as fit`)
  const ms = Math.round(performance.now() - startMs)
  cluster.findings.demotedAfterMs.push(ms)
  cluster.print(`  unfit and leading nothing after ${ms} ms`)
}

/** A partition whose time is in the future keeps new keys for too long. */
async function checkExpiry(cluster: LoadedCluster): Promise<void> {
  const keys = Array.from({ length: 200 }, (_, i) => `expiring${i}`)
  await callAll(
    cluster,
    keys.map((key) => ['SET', key, '1', 'PX', '200']),
  )
  const reads = keys.map((key) => ['EXISTS', key])
  const areGone = async () => (await callAll(cluster, reads)).every((reply) => reply === ':0\r\n')
  if (!(await succeedsWithin(20_000, areGone, 400)))
    addViolation(cluster.findings, 'after a clock was a day ahead, new keys do not expire')
}
