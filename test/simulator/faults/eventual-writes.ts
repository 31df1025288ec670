import { storedKey, type Topology } from '@caskade/cluster/testing'
import { partitionOf } from '../clusters/caskade-cluster.js'
import type { ModelDisk } from '../world/disk.js'
import { randomStream } from '../world/random-stream.js'
import type { SimulatedNode } from '../world/simulated-node.js'
import type { World } from '../world/world.js'
import { diskFull } from './disk.js'
import { defineFault } from './fault.js'
import { fullPartition } from './partition.js'
import { massCrash } from './process.js'

export interface EventualOutage {
  readonly nodes: number[]
  readonly how: 'cut' | 'crash' | 'full'
}

/** Shorter than membership takes to notice an outage. */
const timeoutMs = 1800
const writeEveryMs = 40

function beginOutage(world: World, { nodes, how }: EventualOutage, durationMs: number): (() => void)[] {
  if (how === 'cut') return [fullPartition.begin(world, { side: nodes }, durationMs)]
  if (how === 'crash') return [massCrash.begin(world, { nodes }, durationMs)]
  return nodes.map((node) => diskFull.begin(world, { node, left: 'none' }, durationMs))
}

/** Whether a write at the level `one` through this member must succeed, if it reaches only the `usable` members. */
function wouldOneSucceed(topology: Topology, n: number, partition: number, self: number, usable: number[]): boolean {
  const move = topology.moves.find((each) => each.partition === partition)
  const sets = [topology.claim[partition]!, move?.to ?? topology.claim[partition]!].map((each) => each.slice(0, n))
  const minters = sets[move?.phase === 'readNew' ? 1 : 0]!
  // With the traffic of strong partitions, the first minter may seem late, and the write then goes to another.
  const tried = topology.rows.length > 0 ? minters : minters.slice(0, 1)
  const hasMinter = minters.includes(self) || tried.every((member) => usable.includes(member))
  return hasMinter && sets.every((replicas) => replicas.some((member) => usable.includes(member)))
}

/** Whether the node stores the key's record, or a hint with it. */
function hasCopy({ disk }: SimulatedNode, partition: number, key: Uint8Array): boolean {
  const hints = (disk as ModelDisk).store.scanMeta('hint/', undefined, 100_000)
  const hex = Buffer.from(key).toString('hex')
  return disk.read(partition, key) !== undefined || hints.some(({ name }) => name.endsWith(`/${hex}`))
}

function writeAndCheck(
  world: World,
  node: SimulatedNode,
  name: string,
  type: 'put' | 'delete',
  usable: SimulatedNode[],
): void {
  const { topology } = node.process!
  const { name: bucket, number, n, w } = topology!.buckets[0]!
  const [key, partition] = [Buffer.from(name), partitionOf(name)]
  const members = usable.map(({ index }) => index + 1)
  const deadlineMs = node.monotonicMs(timeoutMs)
  const subject = `the eventual ${type} of ${name} through node ${node.index} at ${world.nowMs}`
  node.request(
    (id) => ({ type, id, bucket, key, value: key, level: 'eventual', deadlineMs }),
    (result) => {
      if (result === undefined || result.status === 'error') {
        const isSeen = ({ epoch }: Topology) => epoch > topology!.epoch && epoch <= node.process!.topology!.epoch
        const seen = [topology!, ...world.newestTopologies.map((each) => each.topology).filter(isSeen)]
        if (seen.every((each) => wouldOneSucceed(each, n, partition, node.index + 1, members)))
          world.failures.push(`${subject} ends with ${result?.code}, although one replica would do`)
        return
      }
      const copies = usable.filter((each) => hasCopy(each, partition, storedKey(number, key))).length
      if (copies < w && usable.length >= w)
        world.failures.push(`${subject} has ${copies} of ${w} copies, although ${usable.length} nodes are reachable`)
      const event = copies < w ? 'eventual-write-below-w' : 'eventual-write-with-w'
      world.events[event] = (world.events[event] ?? 0) + 1
    },
  )
}

/**
 * Some nodes fail, and from that moment on clients write at the level `eventual` on each side. A write must have W copies
 * if its side has that many nodes, and must succeed wherever one replica would do. Only `eventualPlan` draws it.
 */
export const eventualWritesChecked = defineFault<EventualOutage>({
  name: 'eventual-writes-checked',
  durationMaxMs: 14_000,
  draw: () => ({ nodes: [], how: 'cut' }),
  begin(world, outage, durationMs) {
    const ends = beginOutage(world, outage, durationMs)
    const random = randomStream(world.options.seed, 'eventual writes')
    const untilMs = world.nowMs + durationMs - timeoutMs
    const sideOf = (isFailed: boolean) => world.nodes.filter(({ index }) => outage.nodes.includes(index) === isFailed)
    const prefix = world.topology!.prefixes?.[0]?.prefix ?? ''
    const write = (number: number): void => {
      if (world.nowMs >= untilMs) return
      const side = sideOf(outage.how === 'cut' && random.chance(0.5))
      const node = random.pick(side)
      if (node.process?.topology !== undefined)
        writeAndCheck(world, node, `${prefix}eventual${number}`, random.chance(0.2) ? 'delete' : 'put', side)
      world.after(writeEveryMs, () => write(number + 1))
    }
    write(0)
    return () => {
      for (const end of ends) end()
    }
  },
})
