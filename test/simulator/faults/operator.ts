import { nodesThatMayEnd } from '@caskade/cluster/internal'
import { defineFault } from '../fault.js'
import type { SimulatedNode } from '../simulated-node.js'
import type { World } from '../world.js'

/** `status` cannot know of a fault that is younger. */
const detectionMs = 20_000
/** After the end of a node, each partition must take a write within this time. */
const recoveryMs = 15_000
const lookEveryMs = 250

/** Whether `status` at this node says that any node may end. */
export function saysAnyMayEnd(world: World, { process, isPaused }: SimulatedNode): boolean {
  const overview = isPaused ? undefined : process?.strong?.overview()
  if (overview === undefined || overview.withoutLeader > 0) return false
  const members = overview.members.map(({ number, deadForMs, unfitReasons = [] }) => {
    const strong = world.nodeOf(process!.topology!.members.find((each) => each.number === number)!.id).process?.strong
    return {
      state: deadForMs === undefined ? ('alive' as const) : ('dead' as const),
      unfitReasons,
      isSilent: strong === undefined,
      refusesWrites: strong?.refusesWrites ?? false,
      damagedPartitions: strong?.damage.partitions ?? 0,
      partitionsBehind: strong?.partitionsBehind ?? 0,
    }
  })
  return nodesThatMayEnd(overview.spareNodes, members) > 0
}

/** Writes to each partition until it answers. `ended` gets those that have not by `recoveryMs`. */
function probe(world: World, ended: (down: number[]) => void): void {
  const down = new Set(world.topology!.rows.keys())
  const untilMs = world.nowMs + recoveryMs
  const attempt = (turn: number) => {
    if (down.size === 0 || world.nowMs >= untilMs) return ended([...down])
    for (const partition of down) {
      const sent = {
        key: `${String.fromCharCode(partition)}operator`,
        command: { kind: 'set', value: `${world.nowMs}` },
      }
      const bytes = Buffer.from(JSON.stringify(sent), 'latin1')
      const node = world.nodes[turn % world.nodes.length]!
      node.command(partition, bytes, true, 2000, (outcome) => outcome === 'ok' && down.delete(partition))
    }
    world.after(2 * lookEveryMs, () => attempt(turn + 1))
  }
  attempt(0)
}

/**
 * A rolling restart by an operator who believes `status`: whenever it says that any node may end, the next one is stopped or
 * killed. It starts again only when all partitions have recovered without it.
 */
export const operator = defineFault<{ first: number; kills: boolean }>({
  name: 'operator',
  durationMaxMs: 60_000,
  draw: (random, { nodes }) => ({ first: random.below(nodes), kills: random.chance(0.5) }),
  begin(world, { first, kills }) {
    let [hasEnded, next] = [false, first]
    const look = () => {
      if (hasEnded) return
      if (!world.nodes.some((node) => saysAnyMayEnd(world, node))) return world.after(lookEveryMs, look)
      const [node, atMs] = [world.nodes[next++ % world.nodes.length]!, world.nowMs]
      if (!node.isUp) return world.after(lookEveryMs, look)
      world.trace.log(atMs, `the operator ends node ${node.index}`)
      if (kills) node.kill()
      else node.stop()
      probe(world, (down) => {
        if (down.length > 0 && world.lastFaultAtMs < atMs - detectionMs)
          world.failures.push(
            `status said at ${atMs} that any node may end, but without node ${node.index} partitions ${down} are down`,
          )
        world.events['operator-restart'] = (world.events['operator-restart'] ?? 0) + 1
        node.start()
        world.after(lookEveryMs, look)
      })
    }
    look()
    return () => {
      hasEnded = true
    }
  },
})
