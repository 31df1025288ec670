import { keeps, type MessageOf, type Node, termOf, type World } from './world.js'

/* Rules 39 and 40, for one range of keys. */

export function damageRange(_: World, node: Node): void {
  node.needsRepair = node.hasWrongRange = true
}

/** The node sends its records in the range. The entries that it has applied stand for them. */
export function range(world: World, node: Node, to: number): void {
  if ((node.needsRepair || node.damaged) && keeps(world, 'repair-only-from-intact-range')) return
  const journal = node.journal.slice(0, node.commit)
  world.sent = { kind: 'range', from: node.id, to, term: 0, journal, isWrong: node.hasWrongRange || node.damaged }
}

export function onRange(world: World, node: Node, { journal, isWrong }: MessageOf<'range'>): void {
  const hasEntry = termOf(node.journal[journal.length - 1]) === termOf(journal.at(-1))
  if (!node.needsRepair || (!hasEntry && keeps(world, 'repair-needs-entry-of-source'))) return
  const later = keeps(world, 'repair-replays-later-entries') ? node.journal.slice(journal.length, node.commit) : []
  const included = [...journal, ...later]
  node.needsRepair = false
  node.hasWrongRange =
    isWrong || included.length < node.commit || included.some((entry, i) => entry !== node.journal[i])
}
