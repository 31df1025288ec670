import { onSaveRecords } from './best-copy.js'
import { block, notice, onBlock, onBlockAck, onNotice } from './blocks.js'
import { checkReads, endTurn, read, stepDown } from './commands.js'
import { maybeStartTerm, onFetch, onFetched, onPrepare, onPrepareAck, sendPrepare } from './leader-recovery.js'
import { onHeartbeat, onHeartbeatAck, onRelease, promise, release, sendHeartbeat, tick } from './promises.js'
import { damageRange, onRange, range } from './range-repair.js'
import {
  append,
  discardState,
  onAppend,
  onAppendAck,
  onResyncRequest,
  onSnapshot,
  sendResyncRequest,
  snapshot,
  write,
} from './replicating.js'
import { activeConfigs, emptyMemory, isMajority, keeps, type Node, termOf, Violation, type World } from './world.js'

/** Its name and arguments. A step that is not possible does nothing. */
export type Step = readonly [keyof typeof worldSteps | keyof typeof nodeSteps, ...number[]]

const receivers = {
  ask: onPrepare,
  promised: onPrepareAck,
  keep: onSaveRecords,
  fetch: onFetch,
  fetched: onFetched,
  append: onAppend,
  appended: onAppendAck,
  block: onBlock,
  took: onBlockAck,
  notice: onNotice,
  snapshot: onSnapshot,
  range: onRange,
  hello: onResyncRequest,
  beat: onHeartbeat,
  beaten: onHeartbeatAck,
  release: onRelease,
}

const worldSteps = {
  tick,
  heal,
  /** The newest message arrives, then the answer to it, and so on: `count` messages in all. */
  pass(world: World, count = 4) {
    for (; count > 0 && world.sent !== undefined; count--) {
      const { sent } = world
      const node = world.nodes[sent.to]!
      world.sent = undefined
      const isCut = world.cutLinks.some((link) => link.includes(sent.from) && link.includes(sent.to))
      if (!node.isGone && sent.to !== sent.from && !isCut) receivers[sent.kind](world, node, sent as never)
    }
  },
  /** Keeps a copy of the newest message. */
  delay(world: World, slot: number) {
    if (world.sent !== undefined) world.delayed = { ...world.delayed, [slot]: world.sent }
  },
  resend(world: World, slot: number) {
    world.sent = world.delayed[slot]
  },
  /** From now on, all messages between node `id` and these others are lost. */
  cut(world: World, id: number, ...others: number[]) {
    world.cutLinks = [...world.cutLinks, ...others.map((other) => [id, other] as const)]
  },
  reconnect(world: World) {
    world.cutLinks = []
  },
  /** Rules 1 and 6. */
  row(world: World, leader: number, ...replicas: number[]) {
    const configs = activeConfigs(world, world.configs.length + 1).slice(
      keeps(world, 'compare-all-unsettled-rows') ? 0 : -1,
    )
    const changes = configs.map(
      (config) => world.nodes.filter(({ id }) => config.replicas.includes(id) !== replicas.includes(id)).length,
    )
    if (!replicas.includes(leader) || (Math.max(...changes) > 1 && keeps(world, 'one-owner-at-a-time'))) return
    if (configs.length > 1 && changes.at(-1)! > 0 && !keeps(world, 'owners-may-change-back')) return
    world.configs = [...world.configs, { leader, replicas, settled: false }]
  },
  /** Rule 2. */
  settle(world: World) {
    const { configs, committed } = world
    if (termOf(committed.at(-1)) === configs.length)
      world.configs = configs.with(-1, { ...configs.at(-1)!, settled: true })
  },
}

/** The first argument of each is the node. */
const nodeSteps = {
  takeUp: maybeStartTerm,
  ask: sendPrepare,
  append,
  block,
  notice,
  snapshot,
  range,
  damageRange,
  hello: sendResyncRequest,
  beat: sendHeartbeat,
  release,
  write,
  read,
  endTurn,
  restart,
  /** Rule 8: the node reads the row of this term, perhaps late. */
  drop(world: World, node: Node, term: number) {
    const config = world.configs[term - 1]
    if (config === undefined || config.replicas.includes(node.id) || node.journal.length === 0) return
    if (!config.settled && keeps(world, 'drop-only-if-settled')) return
    if (term < node.promisedTerm && keeps(world, 'no-drop-for-old-row')) return
    stepDown(world, node)
    promise(world, node, term, config.leader)
    discardState(node)
    node.hasIntactLog = true
    if (!keeps(world, 'promise-outlives-data')) node.promisedTerm = 0
  },
  /** Rules 4 and 5: `kept` entries remain, and all that was synced. That may undo a cut. */
  powerCut(world: World, node: Node, kept: number) {
    const start = node.journal.slice(0, kept)
    node.journal = node.synced = start.every((entry, i) => entry === node.synced[i]) ? node.synced : start
    node.commit = Math.min(node.commit, kept)
    if (keeps(world, 'power-cut-ends-whole')) node.hasIntactLog = false
    restart(world, node)
  },
  /** Rule 29. A leader may still commit the entries that it has. */
  damage(world: World, node: Node) {
    node.damaged = true
    if (node.leaderState?.termStartIndex === 0) stepDown(world, node)
  },
  /** The node starts with a corrupt journal. In the worst case no entry is readable, and only the records remain. */
  damageJournal(world: World, node: Node) {
    node.orphaned ??= node.journal
    node.journal = node.synced = []
    node.commit = 0
    node.damaged = true
    node.hasIntactLog = false
    restart(world, node)
    node.promisedTerm = world.configs.length
  },
  loseDisk(world: World, node: Node) {
    restart(world, node)
    node.isGone = true
  },
}

function restart(world: World, node: Node): void {
  Object.assign(node, emptyMemory)
  node.boot++
  node.needsRepair &&= keeps(world, 'damaged-range-survives-restart')
  if (!keeps(world, 'promise-survives-restart')) node.promisedTerm = termOf(node.journal.at(-1))
}

/** Throws a `Violation` if a promise of the partition is broken. */
export function run(world: World, ...steps: readonly Step[]): void {
  for (const [name, ...rest] of steps) {
    if (name in worldSteps) Reflect.apply(worldSteps[name as keyof typeof worldSteps], undefined, [world, ...rest])
    else {
      const node = world.nodes[rest.shift()!]!
      world.sent = undefined
      if (!node.isGone) Reflect.apply(nodeSteps[name as keyof typeof nodeSteps], undefined, [world, node, ...rest])
    }
    checkReads(world)
  }
}

/**
 * The faults end, and the partition must take a write again. The nodes `absent`, such as those of a zone, hear nothing, but go on
 * sending heartbeats (-1: none). Then a write is expected only if a majority of the last settled row works and is whole.
 */
function heal(world: World, ...absent: number[]): void {
  run(world, ['reconnect'])
  const deaf = absent.filter((id) => id >= 0)
  const working = world.nodes.filter(({ id, isGone }) => !deaf.includes(id) && !isGone)
  const works = (id: number) => working.includes(world.nodes[id]!)
  const term = world.configs.length + 1
  const configs = activeConfigs(world, term)
  const { replicas } = configs[0]!
  const isCertain = isMajority(replicas, (id) => works(id) && world.nodes[id]!.hasIntactLog)
  const canRecover = deaf.length === 0 && configs.every((config) => isMajority(config.replicas, works))
  if (!isCertain && !canRecover) return
  // Not a former learner that has applied what the owners have lost: it would ask for another leader.
  const lastTermOf = (id: number) => termOf(world.nodes[id]!.journal.at(-1))
  const undamaged = replicas.filter((id) => works(id) && !world.nodes[id]!.damaged)
  if (undamaged.length === 0 && !canRecover) return
  const leaders = undamaged.length > 0 ? undamaged : replicas.filter(works)
  const leader = leaders.reduce((a, b) => (lastTermOf(b) > lastTermOf(a) ? b : a))
  // A new owner with sound records would have to lead, in a row with other owners.
  if (
    undamaged.length === 0 &&
    configs.some((config) => config.replicas.some((id) => works(id) && !world.nodes[id]!.damaged))
  )
    return
  run(world, ['row', leader, ...replicas])
  for (let round = 0; round < 4; round++) {
    for (const from of deaf) for (const { id } of working) run(world, ['beat', from, id], ['pass'])
    run(world, ['tick'], ['takeUp', leader, term])
    for (const { id } of working) run(world, ['ask', leader, id], ['pass', 4 + 2 * world.nodes.length])
  }
  if (world.nodes[leader]!.needsRepair) {
    if (working.every(({ needsRepair, damaged }) => needsRepair || damaged)) return
    for (const { id } of working) run(world, ['append', leader, id], ['pass'], ['range', id, leader], ['pass'])
  }
  for (let round = 0; round < 2; round++) {
    run(world, ['write', leader])
    for (const { id } of working) run(world, ['hello', id, leader], ['pass'], ['append', leader, id], ['pass'])
  }
  if (termOf(world.committed.at(-2)) !== term)
    throw new Violation('enough owners work, but the partition takes no write')
  if (working.some(({ damaged }) => damaged)) throw new Violation('a node has caught up, but its records are damaged')
  if (working.some(({ hasIntactLog }) => !hasIntactLog)) throw new Violation('a node has caught up, but is not whole')
}
