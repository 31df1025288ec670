import { isMissingData } from '@caskade/cluster/internal'
import { countText } from '../number-text.js'
import { fewerCopiesMessages, missingQuorumMessages, quorumChangeMessages } from './bucket-status.js'
import { moveText } from './bucket-text.js'
import type { ClusterReport, Explanation } from './cluster-schema.js'
import { clockMessages, stuckTimeMessages, unfitMessages, warmupMessages } from './health-summary.js'
import { nodeNames } from './node-names.js'
import { recopyMessages } from './recopy-summary.js'
import { linkMessages, noRedundancyMessages, toleranceMessages } from './redundancy-summary.js'
import { lossMessages, missingDataMessages } from './scrub/damage-summary.js'
import { pauseSummary } from './space-summary.js'

const copiesText = (count: number) => `${count} ${count === 1 ? 'copy' : 'copies'}`

/** Describes the cluster's availability and redundancy in human-readable sentences. */
export function clusterSummary(report: Omit<ClusterReport, 'summary'>): string[] {
  const { nodes, partitions, withoutLeader, copiesWanted, withFewerCopies, fewestCopies, copyingTo } = report
  if (nodes.length === 1 && nodes[0]!.peers === '') return ['This standalone node has all records.']
  const missingData = nodes.flatMap(missingDataMessages)
  const losses = nodes.flatMap(lossMessages)
  if (nodes.length === 1)
    return [
      `This standalone node has all records. Others join it with: --join ${nodes[0]!.peers}`,
      ...stallMessages(nodes),
      ...nodes.flatMap(unfitMessages),
      ...missingData,
      ...losses,
    ]
  const dead = nodes
    .filter(({ state, recopy }) => state === 'dead' && recopy?.phase !== 'copied')
    .map(({ node }) => node)
  const partitionsText = (count: number) =>
    `${count === partitions ? 'All' : `${countText(count)} of`} ${countText(partitions)} partitions`
  const messages: string[] = []
  const waiting =
    report.buckets === undefined ? 'requests for their keys' : 'conditional writes and requests for strong keys'
  if (withoutLeader > 0) messages.push(`${partitionsText(withoutLeader)} have no leader: ${waiting} wait.`)
  const outages = [...missingQuorumMessages(report), ...stallMessages(nodes)]
  messages.push(...outages)
  if (withFewerCopies > 0) {
    const shortfall =
      copiesWanted === 1
        ? 'no copy on a live node'
        : fewestCopies === copiesWanted - 1
          ? `only ${copiesText(fewestCopies)}`
          : `fewer than ${copiesText(copiesWanted)}, some only ${fewestCopies}`
    const recopyPhases = nodes.flatMap(({ recopy }) => (recopy?.partitionsLeft === undefined ? [] : recopy.phase))
    const isHeld = recopyPhases.includes('held') && !recopyPhases.includes('copying')
    const reason =
      copyingTo.length > 0 && !isHeld
        ? `: ${copyingText(report)}`
        : dead.length > 0
          ? `, because ${nodeNames(dead)} ${dead.length === 1 ? 'is' : 'are'} dead`
          : ''
    messages.push(`${partitionsText(withFewerCopies)} have ${shortfall}${reason}.`)
  }
  if (withoutLeader > 0 && dead.length > 0 && copiesWanted > 1 && 2 * fewestCopies <= copiesWanted)
    messages.push(lostMajorityMessage(dead))
  const refusing = nodes.filter(({ state, refusesWrites }) => state === 'alive' && refusesWrites === true)
  for (const { node } of refusing)
    messages.push(`The disk of node ${node} refuses writes, so the replicas on that node fall behind.`)
  messages.push(...nodes.flatMap(unfitMessages), ...missingData)
  if (messages.length === 0) messages.push(`Every partition has a leader and ${copiesText(copiesWanted)}.`)
  if (report.etcdProblem !== undefined)
    messages.push(`Node ${report.node} cannot change leaders or members: ${report.etcdProblem}.`)
  const unfit = nodes.filter((node) => isMissingData(node) || unfitMessages(node).length > 0).length
  if (withoutLeader + outages.length === 0 && report.pair === undefined)
    messages.push(...toleranceMessages(report, dead.length + unfit))
  return [
    ...messages,
    ...noRedundancyMessages(report),
    ...quorumChangeMessages(report),
    ...(report.keyMove === undefined ? [] : [moveText(report.keyMove.prefix, report.keyMove)]),
    ...fewerCopiesMessages(report),
    ...linkMessages(nodes),
    ...recopyMessages(nodes),
    ...pauseSummary(report.pausedCopies),
    ...losses,
    ...pairMessages(report.pair),
    ...nodes.flatMap(clockMessages),
    ...stuckTimeMessages(nodes),
    ...nodes.flatMap(warmupMessages),
  ]
}

function lostMajorityMessage(dead: readonly number[]): string {
  const [are, them, directories] =
    dead.length === 1 ? ['is', 'it', 'its data directory'] : ['are', 'them', 'their data directories']
  return `The latest writes may be only on ${nodeNames(dead)}, and are not lost while ${directories} ${are} intact: start ${them} again.`
}

function copyingText({ copyingTo, pausedCopies = [] }: Omit<ClusterReport, 'summary'>): string {
  const active = copyingTo.filter((node) => !pausedCopies.some((paused) => paused.node === node))
  return active.length > 0 ? `they are being copied to ${nodeNames(active)}` : 'their copies are paused'
}

const namedPartitionsMax = 8

/**
 * Returns one sentence that names the stalled partitions, if any. A stalled partition commits nothing although writes
 * are waiting.
 */
export function stallMessages(nodes: ClusterReport['nodes']): string[] {
  const reporters = nodes.filter(
    ({ state, stalledPartitions = [] }) => state === 'alive' && stalledPartitions.length > 0,
  )
  const all = [...new Set(reporters.flatMap(({ stalledPartitions }) => stalledPartitions!))].sort((a, b) => a - b)
  if (all.length === 0) return []
  const more = all.length > namedPartitionsMax ? ` and ${countText(all.length - namedPartitionsMax)} more` : ''
  const named = all.slice(0, namedPartitionsMax).join(', ') + more
  const which =
    all.length === 1 ? `Partition ${named} is stalled: it commits` : `Partitions ${named} are stalled: they commit`
  return [`${which} nothing, although writes are waiting on ${nodeNames(reporters.map(({ node }) => node))}.`]
}

export function pairMessages(pair: ClusterReport['pair']): string[] {
  if (pair === undefined) return []
  return [
    `Node ${pair.copy} is an asynchronous replica that does not vote: writes do not wait for it.`,
    `If node ${pair.owner} fails, requests wait until it is back. With a third node, any one node can fail.`,
  ]
}

/** Explains the result of reading a key in a strong bucket, in human-readable sentences. */
export function readSummary({ partition, leader, copies: all }: Omit<Explanation, 'summary' | 'slot'>): string[] {
  const leaderReplica = all.find(({ node }) => node === leader)
  if (leaderReplica?.leads !== true) {
    const reason =
      leaderReplica === undefined || leaderReplica.state === 'alive'
        ? 'has not taken over yet'
        : `is ${leaderReplica.state}`
    return [`Node ${leader} leads partition ${partition}, and ${reason}: requests for the key wait.`]
  }
  const { record } = leaderReplica
  const recordText =
    record === undefined
      ? 'there is no record with this key'
      : `the record has version ${record.version}${record.timestamp === undefined ? '' : `, written ${new Date(record.timestamp).toISOString()}`}`
  const messages = [`Node ${leader} leads partition ${partition} and serves the key: ${recordText}.`]
  const others = all.filter((replica) => replica !== leaderReplica)
  const addMessage = (what: string, replicas: typeof all) => {
    if (replicas.length > 0) messages.push(`${upperFirst(nodeNames(replicas.map(({ node }) => node)))} ${what}.`)
  }
  const responders = others.filter(({ state }) => state === 'alive')
  const complete = responders.filter((replica) => replica.complete === true)
  const isSame = (replica: (typeof all)[number]) => replica.record?.version === record?.version
  const verb = (replicas: typeof all, one: string, more: string) => (replicas.length === 1 ? one : more)
  const same = complete.filter(isSame)
  const behind = complete.filter((replica) => !isSame(replica))
  const incomplete = responders.filter((replica) => replica.complete !== true)
  const silent = others.filter(({ state }) => state !== 'alive')
  addMessage(`${verb(same, 'has', 'have')} the same`, same)
  addMessage(`${verb(behind, 'has', 'have')} not applied the latest write yet`, behind)
  addMessage(`${verb(incomplete, 'is', 'are')} still getting a copy of the partition`, incomplete)
  addMessage(`${verb(silent, 'does', 'do')} not answer`, silent)
  return messages
}

export const upperFirst = (text: string): string => text[0]!.toUpperCase() + text.slice(1)
