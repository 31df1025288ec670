import { SeededRandom } from '@caskade/engine/testing'
import { type HistoryStep, historySteps } from './steps.js'
import { type HistoryRule, newHistoryWorld, nodeCount, partitionCount, Violation } from './world.js'

export interface HistoryFinding {
  readonly violation: string
  readonly history: readonly HistoryStep[]
}

function violationOfSteps(history: readonly HistoryStep[], without?: HistoryRule): string | undefined {
  const world = newHistoryWorld(without)
  try {
    for (const [name, id, other, partition] of history) historySteps[name](world, id, other, partition)
    return undefined
  } catch (error) {
    if (error instanceof Violation) return error.message
    throw error
  }
}

/** Steps that belong together. Chance alone would seldom elect a leader. Some of them are left out, or come later. */
function randomSteps(random: SeededRandom): HistoryStep[] {
  const steps: HistoryStep[] = []
  const leaders = [0, 0]
  const late: HistoryStep[] = []
  // Most faults need several things to happen in one partition.
  const partitions = random.chance(0.5) ? 1 : partitionCount
  const faults = random.pick([0, 1, 1, 2])
  for (let i = 0; i < 50; i++) {
    const partition = i < partitions ? i : random.below(partitions)
    const anyone = random.below(nodeCount)
    const id = random.chance(0.9) ? leaders[partition]! : anyone
    const other = (id + 1 + random.below(nodeCount - 1)) % nodeCount
    const add = (name: HistoryStep[0], from = id, to = other, at = partition) =>
      (random.chance(0.08) ? late : steps).push([name, from, to, at])
    const choice = i < partitions ? 0 : random.below(9 + faults)
    if (choice === 0) {
      const [first, second] = [(anyone + 1 + (other % 2)) % nodeCount, (anyone + 2 - (other % 2)) % nodeCount]
      leaders[partition] = anyone
      for (const name of ['appoint', 'ask', 'lead'] as const) add(name, anyone, first)
      for (const name of ['ask', 'lead'] as const) add(name, anyone, second)
      add('copy', anyone, first)
    } else if (choice <= 2) for (const name of ['write', 'copy'] as const) add(name)
    else if (choice <= 4) for (const name of ['tick', 'note', 'close'] as const) add(name)
    else if (choice === 5) add('clockBack', anyone)
    else if (choice === 6) steps.push(...late.splice(0, 2))
    else if (choice <= 8 && partitions === 1)
      add(random.pick(['copy', 'restart', 'clockBack'] as const), choice === 7 ? id : anyone)
    else if (choice <= 8)
      for (const at of [1, 0, 1, 1]) {
        add('transact', leaders[at]!, other)
        add('copy', leaders[at]!, (leaders[at]! + 1) % nodeCount, at)
      }
    else add(random.chance(0.5) ? 'restart' : 'powerCut', anyone)
  }
  return steps
}

function shortened(history: readonly HistoryStep[], without: HistoryRule | undefined): readonly HistoryStep[] {
  let steps = history
  for (let i = steps.length - 1; i >= 0; i--)
    if (violationOfSteps(steps.toSpliced(i, 1), without) !== undefined) steps = steps.toSpliced(i, 1)
  return steps
}

export function searchHistories(seed: number, count: number, without?: HistoryRule): HistoryFinding | undefined {
  for (let i = 0; i < count; i++) {
    const steps = randomSteps(new SeededRandom(seed + i))
    if (violationOfSteps(steps, without) === undefined) continue
    const history = shortened(steps, without)
    return { violation: violationOfSteps(history, without)!, history }
  }
  return undefined
}

const elect = (id: number, other: number) =>
  ['appoint', 'ask', 'lead', 'copy'].map((name) => `${name} ${id} ${other}`).join(', ')

/** Steps that chance seldom finds, all in partition 0. */
const exactSteps: Partial<Record<HistoryRule, string>> = {
  'note-counts-in-promised-term': `${elect(2, 1)}, ${elect(0, 1)}, write 0 1, tick 0 2, note 2 1, close 2 1,
    appoint 2 1, ask 2 0, lead 2 0, copy 2 1`,
  'whole-with-leaders-time': `appoint 2 1, ask 2 1, lead 2 1, copy 2 0, tick 2 0, note 2 0, close 2 0, powerCut 0 2, copy 2 0,
    clockBack 2 0, powerCut 2 1, appoint 2 0, ask 2 0, ask 2 1, lead 2 1, copy 2 0, write 2 0, copy 2 0`,
}

function exactFinding(rule: HistoryRule): HistoryFinding | undefined {
  const history = (exactSteps[rule]?.split(',') ?? []).map((text): HistoryStep => {
    const [name, id, other] = text.trim().split(' ')
    return [name as HistoryStep[0], Number(id), Number(other), 0]
  })
  const violation = violationOfSteps(history, rule)
  return violation === undefined ? undefined : { violation, history }
}

/** Steps that have a violation without the rule, and none with it. */
export function biteHistory(rule: HistoryRule): HistoryFinding | undefined {
  const found = exactFinding(rule) ?? searchHistories(1, 30_000, rule)
  return found && violationOfSteps(found.history) === undefined ? found : undefined
}
