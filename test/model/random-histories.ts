import { SeededRandom } from '@caskade/engine/testing'
import type { Rule } from './rules.js'
import { run, type Step } from './steps.js'
import { newWorld, type Setting, Violation, type World } from './world.js'
import { nodesInZone, zonedSetting, zoneMoves } from './zones.js'

export interface Finding {
  readonly violation: string
  readonly setting: Setting
  readonly history: readonly Step[]
}

/** Runs the steps, and returns what they have violated. */
export function violationOf(world: World, steps: readonly Step[]): string | undefined {
  try {
    run(world, ...steps)
    return undefined
  } catch (error) {
    if (error instanceof Violation) return error.message
    throw error
  }
}

/** Runs a history for each seed from `first` on, up to the first violation. */
export function randomHistories(
  first: number,
  count: number,
  without?: Rule,
): (Finding & { seed: number }) | undefined {
  for (let seed = first; seed < first + count; seed++) {
    const random = new SeededRandom(seed)
    const setting = seed % 5 === 4 ? zonedSetting(random) : smallSetting(random)
    const world = newWorld(setting, without)
    const moves = randomMoves(world, random, seed, setting)
    const history: Step[] = []
    for (let left = 200; left >= 0; left--) {
      const steps: Step[] = left > 0 ? random.pick(moves)() : [['heal', ...absentNodes(setting, random)]]
      history.push(...steps)
      const violation = violationOf(world, steps)
      if (violation !== undefined) return { seed, ...shorten({ violation, setting, history }, without) }
    }
  }
  return undefined
}

function smallSetting(random: SeededRandom): Setting {
  const rates = Array.from({ length: random.pick([2, 3, 3, 4, 5]) }, () => random.pick([2, 3]))
  return { rates, owners: random.pick([rates.length, 1 + random.below(rates.length)]) }
}

/** The nodes that stay away when the faults end: none, one, or a zone. */
function absentNodes({ rates, zones }: Setting, random: SeededRandom): number[] {
  const id = random.pick([-1, random.below(rates.length)])
  return id < 0 || zones === undefined ? [id] : nodesInZone(zones, zones[id]!)
}

/** Each move is listed several times, and differently often in each history. */
function randomMoves(world: World, random: SeededRandom, seed: number, setting: Setting): (() => Step[])[] {
  const ids = world.nodes.map(({ id }) => id)
  const any = () => random.pick(ids)
  const leader = () => random.pick(world.nodes.filter(({ leaderState }) => leaderState))?.id ?? any()
  const term = () => Math.max(world.configs.length - random.pick([0, 0, 0, 0, 1, 2, 3]), 1)
  const named = (of = term()) => world.configs[of - 1]!.leader
  const number = (id: number) => random.below(world.nodes[id]!.journal.length + 1)
  const powerCut = (id: number): Step => ['powerCut', id, number(id)]
  const delays = random.pick([0.1, 0.3, 0.6])
  const send = (step: Step): Step[] =>
    random.chance(delays)
      ? [step, ['pass', random.pick([0, 1, 1, 2, 3])], ['delay', random.below(4)]]
      : [step, ['pass']]
  const toSome = (name: Step[0], from: number) =>
    ids.flatMap((to) => (to !== from && random.chance(0.6) ? send([name, from, to]) : []))
  const row = (...changed: number[]): Step[] => {
    const replicas = ids.filter((id) => world.configs.at(-1)!.replicas.includes(id) !== changed.includes(id))
    return replicas.length > 0 ? [['row', random.pick(replicas), ...replicas]] : []
  }
  const work: [number, () => Step[]][] = [
    [6, (of = term()) => [['takeUp', named(of), of]]],
    [6, () => toSome('ask', named())],
    [4, () => toSome('append', leader())],
    [6, () => send(['append', leader(), any()])],
    [4, (id = leader()) => send(['append', id, any(), random.pick([0, number(id)]), number(id) + 1])],
    [4, () => send(['resend', random.below(4)])],
    [3, () => send(['hello', any(), leader()])],
    [4, () => [['write', leader()]]],
    [2, () => [['read', leader()]]],
    [2, () => [['endTurn', leader()]]],
    [5, () => [['tick']]],
    [3, () => [['settle']]],
    [1, () => row()],
  ]
  const optional: typeof work = [
    [4, () => toSome('beat', leader())],
    [2, () => send(['snapshot', leader(), any()])],
    [1, () => send(['release', named(), any()])],
    [2, () => row(any())],
    [1, () => row(any(), any())],
    [4, () => [['drop', any(), term()]]],
    [1, () => [['restart', any()]]],
    [2, () => [powerCut(any())]],
    [1, () => [['damage', any()]]],
    [1, () => (random.chance(0.8) ? ids.map(powerCut) : [['loseDisk', any()]])],
  ]
  const next = (id: number) => world.nodes[id]!.journal.length + 1
  const blocks: typeof work = [
    [4, (id = leader()) => [['write', id], ...toSome('block', id)]],
    [4, (to = any()) => send(['block', leader(), to, next(to)])],
    [4, (id = leader()) => send(['notice', id, any(), random.below(world.nodes[id]!.sentBlocks.length + 1)])],
  ]
  const chosen = [...work, ...optional.filter(() => random.chance(0.5)), ...(seed % 3 === 0 ? blocks : [])]
  if (seed % 7 === 6) chosen.push([1, () => [['damageJournal', any()]]])
  if (setting.zones !== undefined) chosen.push(...zoneMoves(world, random, setting.zones))
  if (seed % 4 === 1) chosen.push([1, () => [['damageRange', any()]]], [4, () => toSome('range', any())])
  return chosen.flatMap(([weight, move]) => Array(weight * random.pick([1, 2, 4])).fill(move))
}

/** Removes steps that the violation does not need. */
function shorten({ violation, setting, history }: Finding, without: Rule | undefined): Finding {
  for (const size of [32, 8, 3, 2, 1, 2, 1])
    for (let at = history.length - size; at >= 0; at -= size) {
      const rest = history.toSpliced(at, size)
      if (violationOf(newWorld(setting, without), rest) === violation) history = rest
    }
  return { violation, setting, history }
}
