import { type Command, isMajority, keeps, type Node, replicasIn, termOf, Violation, type World } from './world.js'

/* When commands are answered, and whether the answers are true: rules 15, 22, 24 and 28. */

export function isServing(world: World, { leaderState, commit, damaged, needsRepair }: Node): boolean {
  if (!leaderState?.termStartIndex || damaged || (needsRepair && keeps(world, 'damaged-range-does-not-serve')))
    return false
  return (
    leaderState.sinceTerm < leaderState.term ||
    commit >= leaderState.termStartIndex ||
    !keeps(world, 'serve-after-first-entry')
  )
}

function holdsLeases(world: World, { id, leaderState, held }: Node): boolean {
  const since = keeps(world, 'lease-names-term') ? leaderState!.sinceTerm : 0
  return isMajority(
    replicasIn(world, leaderState!.term),
    (replica) => replica === id || (held[replica]?.term ?? -1) >= since,
  )
}

/** As if each leader got a read now that depends on no pending entry. */
export function checkReads(world: World): void {
  for (const node of world.nodes) {
    if (node.hasWrongRange && (!node.needsRepair || isServing(world, node)))
      throw new Violation(`node ${node.id} trusts wrong records`)
    if (!isServing(world, node) || !(node.leaderState!.sawLease || holdsLeases(world, node))) continue
    if (node.commit < world.committed.length) answer(node, 'stale read')
    node.leaderState!.sawLease = !keeps(world, 'check-lease-after-read')
  }
}

/** A read that depends on the last entry. */
export function read(world: World, node: Node): void {
  if (!isServing(world, node)) return
  const command = node.journal.includes(world.committed.at(-1)!) ? 'read' : 'stale read'
  node.leaderState!.read = { command, last: node.journal.length }
}

export function endTurn(world: World, node: Node): void {
  const { leaderState } = node
  if (leaderState?.read === undefined) return
  const { command, last } = leaderState.read
  if (!holdsLeases(world, node) && (last <= node.commit || keeps(world, 'waiting-read-needs-lease'))) return
  leaderState.read = undefined
  waitFor(node, command, last)
}

export function stepDown(world: World, node: Node): void {
  const read = node.leaderState?.read
  node.leaderState = undefined
  if (!keeps(world, 'no-repeat-if-unknown'))
    world.refused = [
      ...world.refused,
      ...node.waiters.filter((wait) => wait.command === 'write').map((wait) => wait.entry),
    ]
  if (read === undefined) return
  const number = keeps(world, 'kept-read-needs-later-entry') ? read.last + 1 : read.last
  if (number <= node.journal.length) waitFor(node, read.command, number)
}

export function waitFor(node: Node, command: Command, number: number): void {
  if (number <= node.commit) answer(node, command)
  else node.waiters = [...node.waiters, { command, number, entry: node.journal[number - 1]! }]
}

function answer({ id }: Node, command: Command): void {
  if (command === 'stale read') throw new Violation(`node ${id} answers a read that has missed a committed entry`)
}

export function apply(world: World, node: Node, end: number): void {
  if (end <= node.commit) return
  const applied = node.journal.slice(0, end)
  // A learner may hear late of an entry that has been lost since.
  if (!world.lost.includes(applied.at(-1)!) && applied.some((entry, i) => entry !== world.committed[i]))
    throw new Violation(`node ${node.id} applies an entry that is not committed`)
  node.commit = end
  node.waiters = node.waiters.filter(({ command, number, entry }) => {
    if (number > end && termOf(entry) >= termOf(applied.at(-1))) return true
    if (termOf(applied[number - 1]) === termOf(entry)) answer(node, command)
    else if (command === 'write') world.refused = [...world.refused, entry]
    return false
  })
  if (world.refused.some((entry) => world.committed.includes(entry)))
    throw new Violation('a write is committed, and runs again at another leader')
}
