import {
  activeConfigs,
  type Journal,
  keeps,
  type LeaderState,
  type Message,
  type Node,
  prepareAckOf,
  replyTo,
  Violation,
  type World,
} from './world.js'

/* Rule 43: a node saves its records before it erases what may be the last copy of an acknowledged write. */

/** Rule 43 at the leader of an uncertain recovery. Asks one owner to save its records, and returns whether it must wait. */
export function awaitsSavedRecords(world: World, node: Node, { term, promises }: LeaderState): boolean {
  if (!keeps(world, 'damaged-journal-keeps-records')) return false
  const [to] = Object.entries(promises).find(([id, { mustSave }]) => mustSave && Number(id) !== node.id) ?? []
  if (to !== undefined) world.sent = { kind: 'keep', from: node.id, to: Number(to), term }
  return to !== undefined
}

export function onSaveRecords(world: World, node: Node, message: Message): void {
  if (node.promisedTerm !== message.term) return
  saveRecords(node)
  world.sent = { kind: 'promised', ...replyTo(message), promise: prepareAckOf(node) }
}

/** The node takes a checkpoint of its store, which outlives all later faults but the loss of the disk. */
export function saveRecords(node: Node): void {
  node.savedEntries = [...new Set([...node.savedEntries, ...(node.orphaned ?? node.journal.slice(0, node.commit))])]
}

/** For the checks: the leader of this term goes on without these committed entries. */
export function recordLastCopies(world: World, term: number, missing: Journal): void {
  for (const id of activeConfigs(world, term)[0]!.replicas) {
    const node = world.nodes[id]!
    const held = missing.filter((entry) => node.orphaned?.includes(entry))
    if (held.length > 0) node.lastCopies = [...new Set([...node.lastCopies, ...held])]
  }
}

/** Call it before the node erases these entries, which its leader lacks. */
export function checkSaved({ id, savedEntries }: Node, entries: Journal): void {
  if (entries.some((entry) => !savedEntries.includes(entry)))
    throw new Violation(`node ${id} erases an acknowledged write that its leader lacks, without keeping it`)
}
