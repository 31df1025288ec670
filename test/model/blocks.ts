import { apply } from './commands.js'
import { onAppendAck } from './replicating.js'
import { keeps, type MessageOf, type Node, replyTo, termOf, type World } from './world.js'

/* Rules 35 to 37. A block has entries of many partitions. The model follows one of its entries. */

/** Sends the entry `number` in a new block. */
export function block(world: World, node: Node, to: number, number = node.journal.length): void {
  const { id: from, leaderState, journal, boot } = node
  if (!leaderState?.termStartIndex || number <= leaderState.termStartIndex || number > journal.length) return
  const { term } = leaderState
  node.sentBlocks = [...node.sentBlocks, { to, number, term }]
  world.sent = {
    kind: 'block',
    from,
    to,
    term,
    boot,
    block: node.sentBlocks.length,
    number,
    entry: journal[number - 1]!,
  }
}

export function onBlock(world: World, node: Node, message: MessageOf<'block'>): void {
  const { from, term, boot, block, number, entry } = message
  const isAccepted =
    !node.damaged &&
    (node.promisedTerm === term || !keeps(world, 'block-only-of-promised-term')) &&
    (node.journal.length === number - 1 || !keeps(world, 'block-entry-is-next')) &&
    (termOf(node.journal.at(-1)) === term || !keeps(world, 'block-entry-follows-own-term'))
  if (isAccepted) {
    node.journal = [...node.journal, entry]
    node.acknowledged = Math.max(node.acknowledged, number)
    node.acceptedBlocks = [...node.acceptedBlocks, { from, boot, block, number, term }]
  }
  world.sent = { kind: 'took', ...replyTo(message), term: 0, boot, block, isRefused: !isAccepted }
}

/** The answer names neither term nor number: the leader remembers them. */
export function onBlockAck(world: World, node: Node, { from, to, boot, block, isRefused }: MessageOf<'took'>): void {
  const sent = node.sentBlocks[block - 1]
  if (sent?.to !== from || (boot !== node.boot && keeps(world, 'block-answer-names-boot'))) return
  if (isRefused && keeps(world, 'block-answer-names-refusals')) return
  const term = keeps(world, 'block-answer-counts-in-its-term') ? sent.term : node.promisedTerm
  onAppendAck(world, node, { kind: 'appended', from, to, term, matchIndex: sent.number })
}

/** Says that the blocks after `after`, up to the newest one, are committed, or that this partition is an exception. */
export function notice(
  world: World,
  { id: from, sentBlocks, leaderState, commit, boot }: Node,
  to: number,
  after = 0,
): void {
  const isException = sentBlocks
    .slice(after)
    .some((sent) => sent.to === to && !(sent.term === leaderState?.term && sent.number <= commit))
  world.sent = { kind: 'notice', from, to, term: 0, boot, after, upTo: sentBlocks.length, isException }
}

export function onNotice(world: World, node: Node, message: MessageOf<'notice'>): void {
  if (node.damaged || (message.isException && keeps(world, 'notice-names-exceptions'))) return
  for (const { from, boot, block, number, term } of node.acceptedBlocks) {
    if (from !== message.from || block > message.upTo) continue
    if (boot !== message.boot && keeps(world, 'notice-names-boot')) continue
    if (block <= message.after && keeps(world, 'notice-only-for-its-blocks')) continue
    if (node.promisedTerm === term && termOf(node.journal[number - 1]) === term) apply(world, node, number)
  }
}
