import { awaitsSavedRecords, recordLastCopies } from './best-copy.js'
import { isServing, stepDown } from './commands.js'
import { mayPromise, promise } from './promises.js'
import { maybeCommit } from './replicating.js'
import {
  activeConfigs,
  entryOf,
  isMajority,
  type Journal,
  keeps,
  type LeaderState,
  type Message,
  type MessageOf,
  type Node,
  newLeaderState,
  prepareAckOf,
  replicasIn,
  replyTo,
  termOf,
  Violation,
  type World,
} from './world.js'

/* Rules 9 to 15. */

const activeReplicas = (world: World, term: number) => activeConfigs(world, term).flatMap(({ replicas }) => replicas)

/** The node reads the row of this term, perhaps late. */
export function maybeStartTerm(world: World, node: Node, term: number): void {
  const { id, leaderState } = node
  if (world.configs[term - 1]?.leader !== id || term < node.promisedTerm || term === leaderState?.term) return
  if (term === node.promisedTerm && keeps(world, 'new-term-after-restart')) return
  if (
    leaderState &&
    isServing(world, node) &&
    (leaderState.term === term - 1 || !keeps(world, 'go-on-only-in-next-term'))
  ) {
    promise(world, node, term, id)
    leaderState.term = term
    becomeLeader(world, node, leaderState, node.journal)
    return
  }
  const isSoleReplica = activeReplicas(world, term).every((replica) => replica === id)
  if (!mayPromise(world, node, term, id, isSoleReplica)) return
  stepDown(world, node)
  promise(world, node, term, id)
  node.leaderState = { ...newLeaderState(term), promises: { [id]: prepareAckOf(node) } }
  chooseJournal(world, node, node.leaderState)
}

/** A new leader also asks while it waits for its own promise. */
export function sendPrepare(world: World, { id, leaderState, requestedTerm }: Node, to: number): void {
  const term = leaderState?.termStartIndex === 0 ? leaderState.term : requestedTerm
  if (world.configs[term - 1]?.leader === id && activeReplicas(world, term).includes(to))
    world.sent = { kind: 'ask', from: id, to, term }
}

export function onPrepare(world: World, node: Node, message: Message): void {
  if (!mayPromise(world, node, message.term, message.from, false)) return
  promise(world, node, message.term, message.from)
  world.sent = { kind: 'promised', ...replyTo(message), promise: prepareAckOf(node) }
}

export function onPrepareAck(world: World, node: Node, { term, from, promise }: MessageOf<'promised'>): void {
  const { leaderState } = node
  if (leaderState?.term !== term || leaderState.termStartIndex > 0) return
  leaderState.promises = { ...leaderState.promises, [from]: promise }
  chooseJournal(world, node, leaderState)
}

function chooseJournal(world: World, node: Node, leaderState: LeaderState): void {
  const { term, promises } = leaderState
  const hasPromised = (id: number) => id in promises
  if (!isMajority(replicasIn(world, term), hasPromised)) return
  const configs = activeConfigs(world, term)
  const mayHaveLost = configs
    .slice(keeps(world, 'whole-owner-in-each-row') ? 0 : -1)
    .some(({ replicas }) => isMajority(replicas, (id) => !promises[id]?.hasIntactLog))
  // Rule 29: an owner with sound records must lead, if there is one.
  const leadsWithDamage = node.damaged && keeps(world, 'damaged-records-do-not-lead')
  if (leadsWithDamage && Object.values(promises).some(({ damaged }) => !damaged)) return
  if (mayHaveLost || leadsWithDamage) {
    const isAwaited = (id: number) => !hasPromised(id) && !world.nodes[id]!.isGone && keeps(world, 'recovery-asks-all')
    if (configs.some(({ replicas }) => replicas.some(isAwaited) || !isMajority(replicas, hasPromised))) return
    if (!keeps(world, 'recover-if-too-few-are-whole')) return
  }
  if (mayHaveLost && awaitsSavedRecords(world, node, leaderState)) return
  leaderState.mayHaveLost = mayHaveLost || leadsWithDamage
  leaderState.source = node.id
  for (const [id, { last, lastTerm, damaged }] of Object.entries(promises)) {
    if (damaged && !keeps(world, 'journal-of-damaged-owner-counts')) continue
    const best = promises[leaderState.source]!
    const byTerm = keeps(world, 'last-term-before-length') ? lastTerm - best.lastTerm : 0
    if ((byTerm || last - best.last) > 0) leaderState.source = Number(id)
  }
  if (leaderState.source === node.id) becomeLeader(world, node, leaderState, node.journal)
  else world.sent = { kind: 'fetch', from: node.id, to: leaderState.source, term }
}

export function onFetch(world: World, { promisedTerm, journal, orphaned }: Node, message: Message): void {
  if (promisedTerm === message.term && orphaned === undefined)
    world.sent = { kind: 'fetched', ...replyTo(message), journal }
}

export function onFetched(world: World, node: Node, { term, from, journal }: MessageOf<'fetched'>): void {
  const { leaderState, commit } = node
  if (leaderState?.term !== term || leaderState.source !== from) return
  // Otherwise it has applied, as a learner, what the owners have lost. Another node must lead.
  if (termOf(journal[commit - 1]) === termOf(node.journal[commit - 1])) becomeLeader(world, node, leaderState, journal)
}

function becomeLeader(world: World, node: Node, leaderState: LeaderState, journal: Journal): void {
  checkJournal(world, leaderState, journal)
  if (node.damaged && !leaderState.mayHaveLost)
    throw new Violation(`the leader of term ${leaderState.term} has damaged records, and does not report it`)
  node.damaged = false
  // It goes on with its records, so nothing is erased.
  node.orphaned = undefined
  node.lastCopies = []
  node.journal = [...journal, entryOf(leaderState.term)]
  leaderState.termStartIndex = node.journal.length
  leaderState.promises = {}
  leaderState.source = undefined
  maybeCommit(world, node, leaderState)
}

function checkJournal(world: World, { term, mayHaveLost }: LeaderState, journal: Journal): void {
  const missing = world.committed.filter((entry, i) => journal[i] !== entry && world.committedIn[i]! < term)
  if (missing.length === 0) return
  if (!mayHaveLost) throw new Violation(`the leader of term ${term} lacks a committed entry, and does not report it`)
  recordLastCopies(world, term, missing)
  // Owners that were added later do not count: they may have it as learners.
  const replicas = activeConfigs(world, term)[0]!.replicas.map((id) => world.nodes[id]!)
  if (
    world.nodes.every((node) => !node.isGone) &&
    replicas.some((node) => node.promisedTerm <= term && node.journal.includes(missing[0]!))
  )
    throw new Violation(`the leader of term ${term} gives up a committed entry that an owner has`)
}
