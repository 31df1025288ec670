import { type Tolerance, toleratedFailures } from '@caskade/cluster/internal'
import { randomStream } from '../world/random-stream.js'
import type { SimulatedNode } from '../world/simulated-node.js'
import type { World } from '../world/world.js'
import { probeWrites } from '../world/write-probe.js'
import { defineFault } from './fault.js'
import { fullPartition } from './partition.js'

/** `status` cannot know of a fault that is younger. */
const detectionMs = 20_000
/** After the end of a node, each partition must take a write within this time. */
const recoveryMs = 15_000
const checkEveryMs = 250
const nothing: Tolerance = { nodes: 0, machines: 0, zones: 0 }

/** The failures that `status` at this node says are tolerated. */
export function statedTolerance(world: World, { process, isPaused }: SimulatedNode): Tolerance {
  const overview = isPaused ? undefined : process?.overview
  if (overview === undefined || overview.withoutLeader > 0) return nothing
  const members = overview.members.map(({ number, host, zone, deadForMs, unfitReasons = [] }) => {
    const other = world.nodeOf(process!.topology!.members.find((each) => each.number === number)!.id).process
    const strong = other?.strong
    return {
      node: number,
      host,
      zone,
      state: deadForMs === undefined ? ('alive' as const) : ('dead' as const),
      unfitReasons,
      isSilent: strong === undefined,
      refusesWrites: strong?.refusesWrites ?? false,
      damagedPartitions: strong?.damage.partitions ?? 0,
      partitionsBehind: Math.max(strong?.partitionsBehind ?? 0, other?.node?.repair.verification.partitions ?? 0),
      brokenLinks: other?.brokenLinks ?? [],
    }
  })
  const { spareNodes: nodes, spareMachines: machines, spareZones: zones } = overview
  return toleratedFailures({ nodes, machines, zones }, members)
}

export const saysAnyMayEnd = (world: World, node: SimulatedNode): boolean => statedTolerance(world, node).nodes > 0

/** Failures that an operator causes, and how they end. */
interface Strike {
  readonly nodes: readonly SimulatedNode[]
  readonly event: string
  end(): void
}

/** Causes one failure after the other. Each ends only when all partitions have recovered without its nodes. */
function strikeRepeatedly(world: World, next: () => Strike | undefined): () => void {
  let hasEnded = false
  let open: Strike | undefined
  const check = () => {
    if (hasEnded) return
    open = next()
    if (open === undefined) return world.after(checkEveryMs, check)
    const [{ nodes, event }, atMs] = [open, world.nowMs]
    const names = nodes.map(({ index }) => index)
    world.trace.log(atMs, `the operator ends nodes ${names}`)
    const others = world.nodes.filter((node) => !nodes.includes(node))
    probeWrites(world, others, recoveryMs, (down) => {
      if (down.length > 0 && world.lastFaultAtMs < atMs - detectionMs)
        world.failures.push(`status said at ${atMs} that nodes ${names} may end, but ${down.join(', ')} are down`)
      world.events[event] = (world.events[event] ?? 0) + 1
      open?.end()
      open = undefined
      world.after(checkEveryMs, check)
    })
  }
  check()
  return () => {
    hasEnded = true
    open?.end()
    open = undefined
  }
}

/** A rolling restart by an operator who believes `status`: whenever it says that any node may end, the next one does. */
export const operator = defineFault<{ first: number; kills: boolean }>({
  name: 'operator',
  durationMaxMs: 60_000,
  isHarmless: true,
  draw: (random, { nodes }) => ({ first: random.below(nodes), kills: random.chance(0.5) }),
  begin(world, { first, kills }) {
    let next = first
    return strikeRepeatedly(world, () => {
      if (!world.nodes.some((node) => saysAnyMayEnd(world, node))) return undefined
      const node = world.nodes[next++ % world.nodes.length]!
      if (!node.isUp) return undefined
      if (kills) node.kill()
      else node.stop()
      return { nodes: [node], event: 'operator-restart', end: () => node.start() }
    })
  },
})

/** Whatever `status` at some node says is tolerated happens: so many nodes, machines or zones are killed or cut off. */
export const statedFailures = defineFault<{ stream: number }>({
  name: 'stated-failures',
  durationMaxMs: 60_000,
  isHarmless: true,
  draw: (random) => ({ stream: random.below(1000) }),
  begin(world, { stream }) {
    const random = randomStream(world.options.seed, `stated failures ${stream}`)
    let restedAtMs = 0
    return strikeRepeatedly(world, () => {
      // Nobody can know of a change of the topology before it is made.
      if (world.openChanges > 0 || world.nowMs < restedAtMs) return undefined
      const tolerance = statedTolerance(world, random.pick(world.nodes))
      const kind = random.pick(['nodes', 'machines', 'zones', 'zones'] as const)
      if (tolerance[kind] === 0) return undefined
      const domainOf = ({ index }: SimulatedNode) => {
        const { host, zone } = world.locationOf(index)
        return { nodes: `${index}`, machines: `${zone} ${host}`, zones: zone }[kind]
      }
      const failed = new Set<string>()
      while (failed.size < tolerance[kind]) failed.add(domainOf(random.pick(world.nodes)))
      const nodes = world.nodes.filter((node) => failed.has(domainOf(node)))
      const heal = random.chance(0.3)
        ? fullPartition.begin(world, { side: nodes.map(({ index }) => index) }, 0)
        : undefined
      if (heal === undefined) for (const node of nodes) node.kill()
      const end = () => {
        // Nor can `status` know at once that a node which was cut off has fallen behind.
        restedAtMs = world.nowMs + 2000
        heal?.()
        for (const node of nodes) node.start()
      }
      return { nodes, event: `stated-failure-of-${kind}`, end }
    })
  },
})
