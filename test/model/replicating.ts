import { checkSaved, saveRecords } from './best-copy.js'
import { apply, isServing, waitFor } from './commands.js'
import { promise } from './promises.js'
import {
  entryOf,
  type Journal,
  keeps,
  type LeaderState,
  type MessageOf,
  type Node,
  replicasIn,
  replyTo,
  termOf,
  Violation,
  type World,
} from './world.js'

/* Rules 16 to 22, 26, 27 and 31. A leader sends to any node: one that is no owner is a learner. */

export function write(world: World, node: Node): void {
  if (!isServing(world, node)) return
  node.journal = [...node.journal, entryOf(node.promisedTerm, ++world.writes)]
  waitFor(node, 'write', node.journal.length)
  maybeCommit(world, node, node.leaderState!)
}

/** Sends the entries after `before`, up to `end`. */
export function append(world: World, node: Node, to: number, before = 0, end = node.journal.length): void {
  const { id: from, leaderState, commit, promisedTerm: term } = node
  const journal = node.journal.slice(0, end)
  if (!leaderState?.termStartIndex || before > journal.length) return
  const toBoot =
    commit < leaderState.termStartIndex && keeps(world, 'whole-only-after-report') ? 0 : (node.boots[to] ?? 0)
  world.sent = { kind: 'append', from, to, term, journal, before, commit, last: node.journal.length, toBoot }
}

export function onAppend(world: World, node: Node, message: MessageOf<'append'>): void {
  const { journal, before, commit, last, toBoot } = message
  if (!follow(world, node, message, before) || node.journal.length < before) return
  if (differs(node, journal, before) && keeps(world, 'entry-before-must-match')) return
  const end = journal.length
  let same = before
  while (same < end && (same < node.commit || !differs(node, journal, same + 1))) same++
  if (same < end || (end >= node.commit && !keeps(world, 'cut-only-at-conflict')))
    node.journal = [...node.journal.slice(0, same), ...journal.slice(same)]
  apply(world, node, Math.min(commit, keeps(world, 'apply-only-compared') ? end : node.journal.length))
  const isNew = toBoot === node.boot || !keeps(world, 'whole-only-by-new-message')
  const hasThemAgain = end >= node.acknowledged
  if (end >= last && isNew && (hasThemAgain || !keeps(world, 'whole-only-with-forgotten-entries')))
    node.hasIntactLog = true
  syncTerm(world, node)
  const matchIndex = keeps(world, 'acknowledge-only-compared') ? end : node.journal.length
  acknowledge(world, node, message, matchIndex)
}

export function snapshot(world: World, node: Node, to: number): void {
  const { id, leaderState, journal, commit, damaged, needsRepair, hasWrongRange: isWrong } = node
  if (!leaderState?.termStartIndex || damaged || (needsRepair && keeps(world, 'damaged-range-is-in-no-snapshot')))
    return
  world.sent = { kind: 'snapshot', from: id, to, term: leaderState.term, journal: journal.slice(0, commit), isWrong }
}

/** It takes two messages: at the first one the node gives up what it has. Anything may happen before the second one. */
export function onSnapshot(world: World, node: Node, message: MessageOf<'snapshot'>): void {
  const { journal } = message
  if (!follow(world, node, message, journal.length)) return
  if (node.journal.length === 0) {
    node.journal = node.synced = journal
    node.hasWrongRange ||= message.isWrong
    apply(world, node, journal.length)
  } else if (differs(node, journal, journal.length) || !keeps(world, 'ignore-known-snapshot')) {
    discardState(node)
    return
  }
  syncTerm(world, node)
  acknowledge(world, node, message, journal.length)
}

function acknowledge(world: World, node: Node, message: MessageOf<'append' | 'snapshot'>, matchIndex: number): void {
  node.acknowledged = Math.max(node.acknowledged, matchIndex)
  world.sent = { kind: 'appended', ...replyTo(message), matchIndex }
}

const differs = (node: Node, journal: Journal, number: number) =>
  termOf(node.journal[number - 1]) !== termOf(journal[number - 1])

/** Returns whether the node takes the message. It compares what it has applied from the entry `start` on. */
function follow(world: World, node: Node, message: MessageOf<'append' | 'snapshot'>, start: number): boolean {
  const { term, from, journal } = message
  if (term < node.promisedTerm && keeps(world, 'refuse-lower-terms')) return false
  promise(world, node, term, from)
  node.leader = from
  if (node.damaged) {
    if (keeps(world, 'giving-up-ends-whole')) node.hasIntactLog = false
    discardState(node)
  }
  const end = Math.min(node.commit, journal.length)
  if (end >= start && differs(node, journal, end) && keeps(world, 'learner-begins-anew')) {
    if (keeps(world, 'overwritten-records-are-kept')) saveRecords(node)
    checkSaved(node, node.journal.slice(end - 1, node.commit))
    node.hasIntactLog = false
    discardState(node)
  }
  return true
}

export function discardState(node: Node): void {
  checkSaved(node, node.lastCopies)
  node.orphaned = undefined
  node.lastCopies = []
  node.journal = node.synced = node.waiters = []
  node.commit = 0
  node.damaged = node.needsRepair = node.hasWrongRange = false
}

/** Syncs as little as rule 19 allows. */
function syncTerm(world: World, node: Node): void {
  const first = entryOf(termOf(node.journal.at(-1)))
  if (!node.synced.includes(first) && keeps(world, 'sync-new-term'))
    node.synced = node.journal.slice(0, node.journal.indexOf(first) + 1)
}

export function sendResyncRequest(world: World, { id, hasIntactLog, boot }: Node, to: number): void {
  if (!hasIntactLog) world.sent = { kind: 'hello', from: id, to, term: 0, boot }
}

export function onResyncRequest(_: World, node: Node, { from, boot }: MessageOf<'hello'>): void {
  node.boots = { ...node.boots, [from]: Math.max(boot, node.boots[from] ?? 0) }
}

export function onAppendAck(world: World, node: Node, { term, from, matchIndex }: MessageOf<'appended'>): void {
  const { leaderState } = node
  if (!leaderState?.termStartIndex || (leaderState.term !== term && keeps(world, 'acknowledgement-names-term'))) return
  leaderState.matchIndex = {
    ...leaderState.matchIndex,
    [from]: Math.max(matchIndex, leaderState.matchIndex[from] ?? 0),
  }
  maybeCommit(world, node, leaderState)
}

export function maybeCommit(world: World, node: Node, leaderState: LeaderState): void {
  const replicas = replicasIn(world, leaderState.term)
  const counted = keeps(world, 'learners-do-not-count') ? replicas : world.nodes.map(({ id }) => id)
  const reached = counted
    .map((id) => (id === node.id ? node.journal.length : (leaderState.matchIndex[id] ?? 0)))
    .sort((a, b) => b - a)
  const end = reached[keeps(world, 'commit-needs-majority') ? replicas.length >> 1 : 0]!
  if (end <= node.commit || (termOf(node.journal[end - 1]) !== leaderState.term && keeps(world, 'count-only-own-term')))
    return
  syncTerm(world, node)
  checkCommit(world, leaderState, node.journal.slice(0, end))
  leaderState.mayHaveLost = false
  node.hasIntactLog = true
  apply(world, node, end)
}

function checkCommit(world: World, { term, mayHaveLost }: LeaderState, journal: Journal): void {
  const { committed, committedIn } = world
  const same = journal.findIndex((entry, i) => entry !== committed[i])
  if (same < 0) return
  if (same < committed.length && !(mayHaveLost && committedIn.at(-1)! < term))
    throw new Violation(`two committed entries have the number ${same + 1}`)
  world.lost = [...world.lost, ...committed.slice(same)]
  world.committed = journal
  world.committedIn = journal.map((_, i) => (i < same ? committedIn[i]! : term))
}
