import { stepDown } from './commands.js'
import { keeps, leaseTime, type Message, type MessageOf, type Node, replyTo, type World } from './world.js'

/* Promises, and the leases that delay them: rules 3, 11, 12, 23 and 25. */

export function promise(world: World, node: Node, term: number, leader: number): void {
  if (term <= node.promisedTerm) return
  if (leader !== node.id) stepDown(world, node)
  node.promisedTerm = term
  node.leader = leader
  node.acknowledged = 0
  if (node.requestedTerm <= term) node.lastLease = undefined
  if (keeps(world, 'promise-syncs-journal')) node.synced = node.journal
}

/** Notes the question, and returns whether the term may be promised now. */
export function mayPromise(world: World, node: Node, term: number, requester: number, isSoleReplica: boolean): boolean {
  if (term <= node.promisedTerm) return term === node.promisedTerm
  const left = node.lastLease ?? node.granted[node.leader] ?? 0
  if (term > node.requestedTerm && keeps(world, 'no-lease-once-asked')) {
    node.lastLease = left
    node.requestedTerm = term
  }
  if (term === 1) return true
  if (node.startWait > 0 && !isSoleReplica && keeps(world, 'promise-waits-after-start')) return false
  if (left === 0 || node.leader === requester || node.leader === node.id) return true
  return !keeps(world, requester === node.id ? 'own-promise-waits-too' : 'promise-waits-for-lease')
}

const leaderTime = (world: World) => (keeps(world, 'lease-allows-for-drift') ? (leaseTime * 2) / 3 : leaseTime)

/** A heartbeat is for all partitions of two nodes, so any node may send one, and it names no term. */
export function sendHeartbeat(world: World, { id }: Node, to: number): void {
  world.sent = { kind: 'beat', from: id, to, term: 0, left: leaderTime(world) }
}

export function onHeartbeat(world: World, node: Node, message: MessageOf<'beat'>): void {
  const { leader, requestedTerm, promisedTerm, releasedTerm } = node
  node.granted = { ...node.granted, [message.from]: leaseTime }
  const follows = leader === message.from && requestedTerm <= promisedTerm && releasedTerm < promisedTerm
  world.sent = { kind: 'beaten', ...replyTo(message), term: follows ? promisedTerm : 0, left: message.left }
}

export function onHeartbeatAck(world: World, node: Node, { from, term, left }: MessageOf<'beaten'>): void {
  if (!keeps(world, 'lease-from-question')) left = leaderTime(world)
  if (left > 0) node.held = { ...node.held, [from]: { term, left } }
}

export function release(world: World, node: Node, to: number): void {
  if (node.leader !== node.id) {
    // It has promised a higher term to another node, perhaps before it has read that row.
    const term = world.configs.findLastIndex(({ leader }, i) => leader === node.id && i + 1 < node.promisedTerm) + 1
    if (term > 0) world.sent = { kind: 'release', from: node.id, to, term }
    return
  }
  if (node.promisedTerm === world.configs.length) return
  if (keeps(world, 'stop-before-release')) stepDown(world, node)
  world.sent = { kind: 'release', from: node.id, to, term: node.promisedTerm }
}

export function onRelease(_: World, node: Node, { term }: Message): void {
  if (term !== node.promisedTerm) return
  node.releasedTerm = term
  node.lastLease = 0
}

export function tick(world: World): void {
  const less = (left: number, { rate }: Node) => Math.max(left - rate, 0)
  for (const node of world.nodes) {
    node.startWait = less(node.startWait, node)
    node.lastLease &&= less(node.lastLease, node)
    node.granted = changeEach(node.granted, (left) => less(left, node) || undefined)
    node.held = changeEach(node.held, ({ term, left }) =>
      left > node.rate ? { term, left: less(left, node) } : undefined,
    )
  }
  world.sent = undefined
  world.delayed = changeEach(world.delayed, (message) => {
    const leader = world.nodes[message.kind === 'beat' ? message.from : message.to]!
    return 'left' in message ? { ...message, left: less(message.left, leader) } : message
  })
}

/** Leaves out what becomes `undefined`. */
function changeEach<T>(record: Record<number, T>, change: (value: T) => T | undefined): Record<number, T> {
  const changed: Record<number, T> = {}
  for (const key in record) {
    const value = change(record[key]!)
    if (value !== undefined) changed[key] = value
  }
  return changed
}
