import type { SeededRandom } from '@caskade/engine/testing'
import type { Step } from './steps.js'
import type { Setting, World } from './world.js'

/* Random histories with a replication factor that changes, and with faults of whole zones and single links. */

const factors = [1, 3, 5]

export const nodesInZone = (zones: readonly number[], zone: number): number[] =>
  [...zones.keys()].filter((id) => zones[id] === zone)

/** 5 to 7 nodes, dealt to 3 to 5 zones in turn. The first owners are therefore spread over the zones. */
export function zonedSetting(random: SeededRandom): Setting {
  const rates = Array.from({ length: 5 + random.below(3) }, () => random.pick([2, 3]))
  const zoneCount = random.pick([3, 3, 4, 5])
  return { rates, owners: random.pick(factors), zones: rates.map((_, id) => id % zoneCount) }
}

/** Moves with their weights. */
export function zoneMoves(world: World, random: SeededRandom, zones: readonly number[]): [number, () => Step[]][] {
  const ids = [...zones.keys()]
  let factor = random.pick(factors)

  /** Adds an owner in a zone that has the fewest, or removes one from a zone that has the most. Rule 6 may refuse it. */
  const approachFactor = (): Step[] => {
    const { leader, replicas } = world.configs.at(-1)!
    if (replicas.length === factor) factor = random.pick(factors)
    if (replicas.length === factor) return []
    const grows = replicas.length < factor
    const rank = (id: number): number => (grows ? 1 : -1) * replicas.filter((each) => zones[each] === zones[id]).length
    const candidates = ids.filter((id) => replicas.includes(id) !== grows)
    const best = Math.min(...candidates.map(rank))
    const changed = random.pick(candidates.filter((id) => rank(id) === best))
    const next = ids.filter((id) => replicas.includes(id) !== (id === changed))
    const successor = next.includes(leader) ? leader : random.pick(next)
    const row: Step = ['row', successor, ...next]
    if (random.chance(0.5)) return [row]
    // Without this help, few histories would complete a change from 1 to 5.
    const toAll = (name: 'ask' | 'append'): Step[] => ids.flatMap((to): Step[] => [[name, successor, to], ['pass']])
    return [row, ['takeUp', successor, world.configs.length + 1], ...toAll('ask'), ...toAll('append'), ['settle']]
  }

  const loseZone = (): Step[] => {
    const lost = nodesInZone(zones, random.pick(zones))
    const others = ids.filter((id) => !lost.includes(id))
    const fault = random.pick<(id: number) => Step>([
      (id) => ['cut', id, ...others],
      (id) => ['powerCut', id, random.below(world.nodes[id]!.journal.length + 1)],
      (id) => ['restart', id],
    ])
    return lost.map(random.chance(0.05) ? (id) => ['loseDisk', id] : fault)
  }

  return [
    [4, approachFactor],
    [1, loseZone],
    [1, () => [['cut', world.configs.at(-1)!.leader, random.pick(ids)]]],
    [3, () => [['reconnect']]],
  ]
}
