import { activitiesIn, desiredReplicas, type FrameActivity, type Topology } from '@caskade/cluster/testing'
import type { SimulatedNode } from './simulated-node.js'
import type { World } from './world.js'

export const bucketMechanisms = [
  'hint-replay',
  'repair',
  'tombstone-collection',
  'refetch',
  'move',
  're-replication',
  'partition-drop',
  'handoff',
  'listing',
  'topology-change',
] as const
export const strongMechanisms = ['leader-recovery', 'snapshot', 'backlog-replay'] as const
export const mechanisms = [...bucketMechanisms, ...strongMechanisms]

/** Work of several steps, which a restart can interrupt. */
export type Mechanism = (typeof mechanisms)[number]

/** The situations in which mistakes hide: docs/internals/cluster/testing.md#situations. */
export const allSituations = [
  'two-siblings',
  'two-siblings-listed',
  'two-dead-during-change',
  ...(['listing', 'comparison', 'pull', 'snapshot', 'history'] as const).map((name) => `short-page.${name}` as const),
  ...mechanisms.map((name) => `restart.${name}` as const),
] as const

export type Situation = (typeof allSituations)[number]

/** Whether any partition has yet to get other replicas. */
export function isChanging(topology: Topology): boolean {
  const differ = (a: readonly number[], b: readonly number[]) =>
    a.length !== b.length || a.some((member) => !b.includes(member))
  const desired = desiredReplicas(topology)
  return topology.moves.length > 0 || topology.rows.some((each, i) => differ(each.at(-1)!.owners, desired[i]!))
}

const deadCheckMs = 500

/**
 * Records the situations that a run really reaches, and reports the steps of mechanisms as milestones. It only reads
 * the nodes' state, so it does not change the run.
 */
export class Situations {
  readonly #world: World
  readonly #reached = new Set<Situation>()
  /** One entry for each fault that waits for a mechanism. Without any, most observations are skipped. */
  readonly #awaited = new Set<{ readonly name: Mechanism }>()
  /** What each node's counters showed after its previous turn. */
  readonly #counters = new Map<SimulatedNode, { collected: number; reads: number }>()
  #nextDeadCheckAtMs = 0

  constructor(world: World) {
    this.#world = world
  }

  get reached(): Situation[] {
    return [...this.#reached]
  }

  add(situation: Situation): void {
    this.#reached.add(situation)
  }

  /** Makes sure that the mechanism's steps are reported. Returns a function that ends this. */
  lookFor(name: Mechanism): () => void {
    const entry = { name }
    this.#awaited.add(entry)
    return () => void this.#awaited.delete(entry)
  }

  step(name: Mechanism, ...nodes: SimulatedNode[]): void {
    this.#world.reached({ type: 'mechanism', name, nodes: nodes.map(({ index }) => index) })
  }

  onFrame(from: SimulatedNode, to: SimulatedNode, frame: Uint8Array): void {
    if (this.#awaited.size === 0) return
    const topology = to.process?.topology
    if (topology === undefined) return
    const decodesStrong =
      topology.rows.length > 0 &&
      [...this.#awaited].some(({ name }) => name === 'snapshot' || name === 'leader-recovery')
    for (const activity of activitiesIn(frame, topology.partitions, decodesStrong)) {
      if ('hasMore' in activity && activity.hasMore) this.add(`short-page.${activity.kind}`)
      this.step(mechanismOf(activity, to, topology), from, to)
    }
  }

  onTurn(node: SimulatedNode): void {
    if (this.#world.nowMs >= this.#nextDeadCheckAtMs) this.#countDead(node)
    if (this.#awaited.size === 0) return
    const collection = node.process!.node?.repair.collection
    const now = { collected: collection?.collected ?? 0, reads: node.strongDisk.storage.backlog.reads }
    const before = this.#counters.get(node) ?? now
    this.#counters.set(node, now)
    if (now.collected > before.collected && collection!.cursors.size > 0) this.step('tombstone-collection', node)
    if (now.reads > before.reads) this.step('backlog-replay', node)
  }

  /** When a node reports a drop, neither the drop nor the hints that replace its records are durable yet. */
  onEvent(node: SimulatedNode, name: string, details: Readonly<Record<string, string | number>>): void {
    if (name !== 'partition-dropped') return
    const { topology, node: buckets } = node.process!
    const wasOut = topology!.members.some(({ id, outages }) => id === node.identity.id && outages?.times)
    this.step(wasOut && buckets!.hints.partitions.has(Number(details.partition)) ? 'handoff' : 'partition-drop', node)
  }

  /** A member counts as dead if it is down, and the failure detector of a running node says so. */
  #countDead({ process }: SimulatedNode): void {
    const world = this.#world
    this.#nextDeadCheckAtMs = world.nowMs + deadCheckMs
    const { topology, node } = process!
    if (topology === undefined || node === undefined) return
    const down = topology.members.filter(({ id, state }) => state !== 'removed' && !world.nodeOf(id).isUp)
    if (down.filter(({ number }) => node.dead.includes(number)).length >= 2 && isChanging(topology))
      this.add('two-dead-during-change')
  }
}

function mechanismOf(activity: FrameActivity, receiver: SimulatedNode, { moves, members, claim }: Topology): Mechanism {
  if (activity.kind !== 'pull') return activity.kind
  const { partition } = activity
  if (receiver.process!.node?.local.watermarks.incomplete.has(partition)) return 'refetch'
  if (!moves.some((move) => move.partition === partition)) return 'repair'
  return members.some(({ number, state }) => state === 'out' && claim[partition]!.includes(number))
    ? 're-replication'
    : 'move'
}
