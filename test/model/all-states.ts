import { hash } from 'node:crypto'
import { type Finding, violationOf } from './random-histories.js'
import type { Rule } from './rules.js'
import type { Step } from './steps.js'
import { newWorld, type World } from './world.js'

/** These steps happen only as often as the bounds say, by default never. All others happen any number of times. */
const bounded = [
  'row',
  'write',
  'read',
  'beat',
  'release',
  'snapshot',
  'block',
  'notice',
  'restart',
  'powerCut',
  'loseDisk',
  'delay',
  'damage',
  'damageJournal',
  'damageRange',
  'range',
]

type Counts = Partial<Record<Step[0], number>>

export interface Bounds extends Counts {
  readonly nodes: number
  readonly owners: number
  /** Whether new rows may have other owners. */
  readonly changes?: boolean
}

export const smallSettings: readonly Bounds[] = [
  { nodes: 3, owners: 3, row: 1, write: 1, read: 1 },
  { nodes: 3, owners: 3, row: 1, beat: 1, release: 1 },
  { nodes: 3, owners: 3, row: 1, write: 1, snapshot: 2 },
  { nodes: 3, owners: 3, row: 1, write: 1, block: 1, notice: 1 },
  { nodes: 2, owners: 2, row: 1, write: 2, block: 2, notice: 1, restart: 1, delay: 1 },
  { nodes: 2, owners: 1, changes: true, row: 3, write: 1 },
  { nodes: 3, owners: 3, row: 1, beat: 1, restart: 1 },
  { nodes: 2, owners: 2, changes: true, row: 1, write: 1, delay: 1 },
  { nodes: 2, owners: 2, changes: true, row: 1, write: 1, powerCut: 2 },
  { nodes: 3, owners: 3, row: 1, write: 1, powerCut: 1 },
  { nodes: 3, owners: 3, row: 1, write: 1, damage: 1 },
  { nodes: 3, owners: 3, row: 1, write: 1, damageJournal: 2 },
  { nodes: 2, owners: 2, row: 1, write: 1, damageRange: 2, range: 2, restart: 1 },
]

interface State {
  readonly world: World
  readonly left: Counts
  readonly history: readonly Step[]
}

/** Goes through every state that can be reached within the bounds, breadth first, up to the first violation. */
export function allStates(
  { nodes, owners: replicaCount, changes = false, ...counts }: Bounds,
  without?: Rule,
): { states: number } & Partial<Finding> {
  const setting = { rates: Array<number>(nodes).fill(3), owners: replicaCount }
  const seen = new Set<string>()
  let states: State[] = [{ world: newWorld(setting, without), left: counts, history: [] }]
  while (states.length > 0) {
    const next: State[] = []
    for (const state of states)
      for (const steps of movesOf(state, changes)) {
        const left = { ...state.left }
        for (const [name] of steps) if (bounded.includes(name)) left[name]!--
        const world = copyOf(state.world)
        const violation = violationOf(world, steps)
        const history = [...state.history, ...steps]
        if (violation !== undefined) return { states: seen.size, violation, setting, history }
        world.sent = undefined
        if (isSame(world, state.world)) continue
        const key = hash('sha1', JSON.stringify([{ ...world, nodes: world.nodes.map(Object.values) }, left]), 'base64')
        if (!seen.has(key)) next.push({ world, left, history })
        seen.add(key)
      }
    states = next
  }
  return { states: seen.size }
}

const copyOf = (world: World): World => ({
  ...world,
  nodes: world.nodes.map((node) => ({ ...node, leaderState: node.leaderState && { ...node.leaderState } })),
})

/** Most moves change nothing. This finds them much sooner than a hash or Node's own comparison. */
function isSame(a: unknown, b: unknown): boolean {
  if (a === b || !(a instanceof Object && b instanceof Object)) return a === b
  const [these, those] = [Object.values(a), Object.values(b)]
  return these.length === those.length && these.every((value, i) => isSame(value, those[i]))
}

function movesOf({ world, left }: State, changes: boolean): Step[][] {
  const isLeft = ([name]: Step) => !bounded.includes(name) || (left[name] ?? 0) > 0
  const ids = world.nodes.map(({ id }) => id)
  const local: Step[] = [['settle']]
  const sending: Step[] = [['resend', 0]]
  for (const changed of changes ? [-1, ...ids] : [-1]) {
    const replicas = ids.filter((id) => world.configs.at(-1)!.replicas.includes(id) !== (id === changed))
    for (const leader of replicas) local.push(['row', leader, ...replicas])
  }
  for (const { id, journal, leaderState } of world.nodes) {
    for (const name of [
      'write',
      'read',
      'endTurn',
      'restart',
      'loseDisk',
      'damage',
      'damageJournal',
      'damageRange',
    ] as const)
      local.push([name, id])
    for (const [i, { leader }] of world.configs.entries()) local.push([leader === id ? 'takeUp' : 'drop', id, i + 1])
    for (let kept = 1; kept <= Math.max(journal.length, 1); kept++) local.push(['powerCut', id, kept])
    for (const to of ids) if (to !== id) sending.push(['range', id, to])
    if (!world.configs.some(({ leader }) => leader === id)) continue
    for (const to of ids.filter((other) => other !== id)) {
      for (const name of ['ask', 'append', 'block', 'notice', 'snapshot', 'beat', 'release'] as const)
        sending.push([name, id, to])
      if (leaderState) sending.push(['hello', to, id])
    }
  }
  const moves: Step[][] = [[['tick'], ['tick']], ...local.filter(isLeft).map((step) => [step])]
  // A message and the answers that follow arrive at once, up to one that is lost or delayed.
  for (const step of sending.filter(isLeft)) {
    const trial = copyOf(world)
    if (violationOf(trial, [step]) !== undefined) moves.push([step])
    for (let count = 0; trial.sent !== undefined; count++) {
      moves.push([step, ['pass', count + 1]])
      if (left.delay) moves.push([step, ['pass', count], ['delay', 0]])
      violationOf(trial, [['pass', 1]])
    }
  }
  return moves
}
