import { bucketLosses, withMovesFinished } from '@caskade/cluster/internal'
import { moveBlockers, planChanges } from '@caskade/cluster/internal/changes'
import { bucketOverviews, type Topology, type TopologyChange } from '@caskade/cluster/testing'
import { randomStream } from '../world/random-stream.js'
import type { SimulatedNode } from '../world/simulated-node.js'
import type { World } from '../world/world.js'
import { probeWrites } from '../world/write-probe.js'
import { eventualWritesChecked } from './eventual-writes.js'
import { defineFault } from './fault.js'

/* An operator's commands about replicas and quorums, with the server's checks. Only `quorum-plans.ts` draws them. */

const changeMs = 3000
const checkEveryMs = 250
/** While `status` names no unavailable keys, each partition must serve a read and a write within this time, which covers failure detection. */
const healthyMs = 20_000

/** What a node knows when it gets a command. */
interface View {
  readonly node: SimulatedNode
  readonly topology: Topology
  readonly dead: readonly number[]
}

function viewOf(node: SimulatedNode): View | undefined {
  const { topology, node: core } = node.process ?? {}
  if (topology === undefined || core === undefined) return undefined
  const dead = topology.members.filter(({ number, state }) => state !== 'removed' && core.dead.includes(number))
  return { node, topology, dead: dead.map(({ number }) => number) }
}

/** The view of the first running node that has the newest topology. */
const newestView = (world: World): View | undefined =>
  world.nodes.map(viewOf).find((view) => view?.topology.epoch === world.topology!.epoch)

function count(world: World, event: string): void {
  world.events[event] = (world.events[event] ?? 0) + 1
  world.trace.log(world.nowMs, `operator: ${event}`)
}

/** Proposes a change once. `ended` learns whether it is known to have been made. */
function commit(
  world: World,
  { node }: View,
  change: TopologyChange,
  ended: (isMade: boolean, epoch?: number) => void,
): void {
  const random = randomStream(world.options.seed, `${world.nowMs} ${JSON.stringify(change)}`)
  const id = [0, 1].map(() => random.between(0, 0x1_0000_0000).toString(16).padStart(8, '0')).join('')
  world.trace.log(world.nowMs, `operator at node ${node.index}: ${JSON.stringify({ ...change, copies: undefined })}`)
  world.openChanges++
  node.change(change, id, changeMs, (result) => {
    world.openChanges--
    ended(result?.status === 'ok', result?.status === 'ok' ? result.epoch : undefined)
  })
}

/** Makes a change unless its plan refuses it. Returns false if it does. */
function command(world: World, view: View, change: TopologyChange, made = (): void => {}): boolean {
  const isRefused = planChanges(view.topology, [change], view.dead).status === 'refused'
  if (isRefused) count(world, 'change-refused')
  else commit(world, view, change, (isMade) => isMade && made())
  return !isRefused
}

/** Changes n, r and w of a bucket. If `takesBack` is set, the end of the fault asks for the earlier values again. */
export const quorumsChanged = defineFault<{
  chosen: number
  n: number
  w: number
  takesBack: boolean
  isSmall?: boolean
}>({
  name: 'quorums-changed',
  durationMaxMs: 9000,
  draw: (random) => ({
    chosen: random.below(60),
    n: random.pick([1, 2, 3, 3, 4, 5, 5]),
    w: random.below(60),
    takesBack: random.chance(0.7),
  }),
  begin(world, { chosen, takesBack, ...drawn }) {
    const view = newestView(world)
    if (view === undefined) return () => {}
    const { buckets, settings } = view.topology
    const index = chosen % buckets.length
    const { name, ...before } = buckets[index]!
    const n = Math.min(drawn.n, settings.replicas)
    const w = drawn.w % 2 === 0 ? (n >> 1) + 1 : 1 + ((drawn.w >> 1) % n)
    const isAccepted = command(world, view, {
      type: 'alterBucket',
      name,
      options: { n, w, r: drawn.isSmall ? 1 : n - w + 1 },
    })
    return () => {
      const later = newestView(world)
      if (!isAccepted || !takesBack || later === undefined) return
      const { change } = later.topology.buckets[index]!
      const options = change?.from ?? { n: before.n, r: before.r, w: before.w }
      const mustWork = change !== undefined && !world.events['machines-given-up']
      const isTakenBack = command(world, later, { type: 'alterBucket', name, options }, () => {
        const stayed = world.topology!.epoch === later.topology.epoch + 1 && world.topology!.buckets[index]!.change
        if (mustWork && stayed) world.failures.push(`the change of ${name} goes on, although it was taken back`)
        if (mustWork) count(world, later.dead.length > 0 ? 'taken-back-with-dead-node' : 'taken-back')
      })
      if (mustWork && !isTakenBack) world.failures.push(`the unfinished change of ${name} cannot be taken back`)
    }
  },
})

/** Changes the replication factor, but not below `least`. If `takesBack` is set, the end of the fault restores it. */
export const factorChanged = defineFault<{ replicas: number; least: number; raises: boolean; takesBack: boolean }>({
  name: 'factor-changed',
  durationMaxMs: 4000,
  draw: (random) => ({
    replicas: random.pick([1, 3, 5, 5]),
    least: 1,
    raises: random.chance(0.4),
    takesBack: random.chance(0.7),
  }),
  begin(world, { replicas, least, raises, takesBack }) {
    const view = newestView(world)
    if (view === undefined) return () => {}
    const settings = { replicas: Math.max(replicas, least) }
    const isAccepted = command(world, view, { type: 'setSettings', settings, raisesBuckets: raises })
    return () => {
      const later = newestView(world)
      if (isAccepted && takesBack && later !== undefined)
        command(world, later, { type: 'setSettings', settings: { replicas: view.topology.settings.replicas } })
    }
  },
})

/**
 * Machines are lost for good. The operator follows the runbooks until they are no members any more: `remove`, and
 * `give-up` if that is refused, cannot be committed, or says that it waits for the lost machines.
 */
export const machinesLost = defineFault<{ nodes: number[] }>({
  name: 'machines-lost',
  durationMaxMs: 1,
  draw: () => ({ nodes: [] }),
  begin(world, { nodes }) {
    for (const node of nodes.map((index) => world.nodes[index]!)) {
      node.crash()
      node.isRetired = true
    }
    const untilMs = world.nowMs + 80_000
    let hasRemoveFailed = false
    const again = (): void => world.after(checkEveryMs, step)
    const step = (): void => {
      const { members } = world.topology!
      const lost = members.filter(({ number, state }) => nodes.includes(number - 1) && state !== 'removed')
      if (lost.length === 0 || world.nowMs > untilMs) {
        if (lost.length > 0) world.failures.push(`the runbooks have not ended for the lost nodes ${nodes}`)
        world.openChanges--
        return
      }
      const view = newestView(world)
      const numbers = lost.map(({ number }) => number)
      if (view === undefined || !numbers.every((number) => view.dead.includes(number))) {
        again()
        return
      }
      // Both commands accept the loss that `give-up` reports, and the checkers excuse no other.
      const excuse = (topology: Topology): void => {
        for (const { name, mayLoseWrites, withoutCopy } of bucketLosses(topology, numbers)) {
          // The report names a bucket by its prefix, if it has one.
          const bucket = topology.prefixes?.find(({ prefix }) => prefix === name)?.multiMaster ?? name
          for (const partition of [...mayLoseWrites, ...withoutCopy])
            world.excusedUntilMs.set(`${bucket}/${partition}`, world.nowMs)
        }
      }
      excuse(view.topology)
      const removals = lost.flatMap(({ number, state }) =>
        state === 'leaving' ? [] : ({ type: 'remove', member: number } as const),
      )
      const isRefused = planChanges(view.topology, removals, view.dead).status === 'refused'
      const isBlocked = moveBlockers(view.topology, view.dead).irreplaceable.length > 0
      const others = world.nodes.filter(({ isRetired }) => !isRetired)
      const canGiveUp = others.every((node) => node.process?.topology?.epoch === view.topology.epoch)
      if ((isRefused || isBlocked || hasRemoveFailed) && canGiveUp) {
        const copies = others.flatMap(({ process }) => process!.strong?.ownCopies ?? [])
        count(world, 'machines-given-up')
        commit(world, view, { type: 'giveUp', members: numbers, copies }, (isMade, epoch = 0) => {
          if (epoch > view.topology.epoch + 1) excuse(withMovesFinished(view.topology))
          hasRemoveFailed = !isMade
          again()
        })
      } else if (removals.length > 0 && !isRefused)
        commit(world, view, removals[0]!, (isMade) => {
          hasRemoveFailed = !isMade
          again()
        })
      else again()
    }
    world.openChanges++
    again()
    return () => {}
  },
})

/** Whether `status` at this node names no partition without a leader, and no bucket without a quorum. */
function saysAllKeysWork(node: SimulatedNode): boolean {
  const view = viewOf(node)
  if (view === undefined || (view.topology.rows.length > 0 && node.process!.overview?.withoutLeader !== 0)) return false
  return bucketOverviews(view.topology, view.dead).every(({ unreadable, unwritable }) => unreadable + unwritable === 0)
}

/** Reads and writes every partition of every bucket again and again, and compares the outcome with `status`. */
export const statusChecked = defineFault<{ node: number }>({
  name: 'status-checked',
  durationMaxMs: 60_000,
  isHarmless: true,
  draw: (random, { nodes }) => ({ node: random.below(nodes) }),
  begin(world, details) {
    const node = world.nodes[details.node]!
    let [hasEnded, isProbing, unhealthyAtMs] = [false, false, 0]
    const probe = (beganAtMs: number): void =>
      probeWrites(
        world,
        [node],
        healthyMs,
        (down) => {
          if (down.length > 0 && unhealthyAtMs < beganAtMs)
            world.failures.push(`status has been healthy since ${beganAtMs}, but ${down.join(', ')} are down`)
          count(world, 'status-checked')
          world.after(2000, () => {
            isProbing = false
          })
        },
        true,
      )
    const check = (): void => {
      if (hasEnded && !isProbing) return
      if (!saysAllKeysWork(node)) unhealthyAtMs = world.nowMs
      else if (!isProbing) {
        isProbing = true
        probe(world.nowMs)
      }
      world.after(checkEveryMs, check)
    }
    check()
    return () => {
      hasEnded = true
    }
  },
})

export const quorumFaults = [quorumsChanged, factorChanged, machinesLost, statusChecked, eventualWritesChecked]
