import { isMissingData } from '@caskade/cluster/internal'
import { countText } from '../number-text.js'
import type { ClusterReport, Explanation } from './cluster-schema.js'
import { clockSentences, unfitSentences, warmupSentences } from './health-summary.js'
import { nodeNames } from './node-names.js'
import { recopySentences } from './recopy-summary.js'
import { linkSentences, noRedundancySentences, toleranceSentences } from './redundancy-summary.js'
import { lackSentences, lossSentences } from './scrub/damage-summary.js'

const copies = (count: number) => `${count} ${count === 1 ? 'copy' : 'copies'}`

/** How safe the data is, in sentences. */
export function clusterSummary(report: Omit<ClusterReport, 'summary'>): string[] {
  const { nodes, partitions, withoutLeader, copiesWanted, withFewerCopies, fewestCopies, copyingTo } = report
  if (nodes.length === 1 && nodes[0]!.peers === '') return ['One node has all records.']
  const lacks = nodes.flatMap(lackSentences)
  const losses = nodes.flatMap(lossSentences)
  if (nodes.length === 1)
    return [
      `One node has all records. Others join it with: --join ${nodes[0]!.peers}`,
      ...stallSentences(nodes),
      ...nodes.flatMap(unfitSentences),
      ...lacks,
      ...losses,
    ]
  const dead = nodes
    .filter(({ state, recopy }) => state === 'dead' && recopy?.phase !== 'copied')
    .map(({ node }) => node)
  const some = (count: number) =>
    `${count === partitions ? 'All' : `${countText(count)} of`} ${countText(partitions)} partitions`
  const sentences: string[] = []
  if (withoutLeader > 0) sentences.push(`${some(withoutLeader)} have no leader: requests for their keys wait.`)
  const stalls = stallSentences(nodes)
  sentences.push(...stalls)
  if (withFewerCopies > 0) {
    const few =
      copiesWanted === 1
        ? 'no copy on a living node'
        : fewestCopies === copiesWanted - 1
          ? `only ${copies(fewestCopies)}`
          : `fewer than ${copies(copiesWanted)}, some only ${fewestCopies}`
    const begun = nodes.flatMap(({ recopy }) => (recopy?.partitionsLeft === undefined ? [] : recopy.phase))
    const isHeld = begun.includes('held') && !begun.includes('copying')
    const reason =
      copyingTo.length > 0 && !isHeld
        ? `: they are being copied to ${nodeNames(copyingTo)}`
        : dead.length > 0
          ? `, because ${nodeNames(dead)} ${dead.length === 1 ? 'is' : 'are'} dead`
          : ''
    sentences.push(`${some(withFewerCopies)} have ${few}${reason}.`)
  }
  const refusing = nodes.filter(({ state, refusesWrites }) => state === 'alive' && refusesWrites === true)
  for (const { node } of refusing) sentences.push(`The disk of node ${node} refuses writes, so its copies fall behind.`)
  sentences.push(...nodes.flatMap(unfitSentences), ...lacks)
  if (sentences.length === 0) sentences.push(`Every partition has a leader and ${copies(copiesWanted)}.`)
  if (report.etcdProblem !== undefined)
    sentences.push(`Node ${report.node} cannot change leaders or members: ${report.etcdProblem}.`)
  const unfit = nodes.filter((node) => isMissingData(node) || unfitSentences(node).length > 0).length
  if (withoutLeader + stalls.length === 0 && report.pair === undefined)
    sentences.push(...toleranceSentences(report, dead.length + unfit))
  return [
    ...sentences,
    ...noRedundancySentences(report),
    ...linkSentences(nodes),
    ...recopySentences(nodes),
    ...losses,
    ...pairSentences(report.pair),
    ...nodes.flatMap(clockSentences),
    ...nodes.flatMap(warmupSentences),
  ]
}

const namedPartitionsMax = 8

/** One sentence if partitions commit nothing although writes wait. */
export function stallSentences(nodes: ClusterReport['nodes']): string[] {
  const seeing = nodes.filter(({ state, stalledPartitions = [] }) => state === 'alive' && stalledPartitions.length > 0)
  const all = [...new Set(seeing.flatMap(({ stalledPartitions }) => stalledPartitions!))].sort((a, b) => a - b)
  if (all.length === 0) return []
  const more = all.length > namedPartitionsMax ? ` and ${countText(all.length - namedPartitionsMax)} more` : ''
  const named = all.slice(0, namedPartitionsMax).join(', ') + more
  const which =
    all.length === 1 ? `Partition ${named} is stalled: it commits` : `Partitions ${named} are stalled: they commit`
  return [`${which} nothing, although writes wait at ${nodeNames(seeing.map(({ node }) => node))}.`]
}

export function pairSentences(pair: ClusterReport['pair']): string[] {
  if (pair === undefined) return []
  return [
    `Node ${pair.copy} keeps a copy and does not vote: writes do not wait for it.`,
    `If node ${pair.owner} ends, requests wait until it is back. With a third node, any one may end.`,
  ]
}

/** Why a read of a key answers as it does, in sentences. */
export function readSummary({ partition, leader, copies: all }: Omit<Explanation, 'summary' | 'slot'>): string[] {
  const leading = all.find(({ node }) => node === leader)
  if (leading?.leads !== true) {
    const why = leading === undefined || leading.state === 'alive' ? 'has not taken over yet' : `is ${leading.state}`
    return [`Node ${leader} leads partition ${partition}, and ${why}: requests for the key wait.`]
  }
  const { record } = leading
  const finds =
    record === undefined
      ? 'there is no record with this key'
      : `the record has version ${record.version}${record.timestamp === undefined ? '' : `, written ${new Date(record.timestamp).toISOString()}`}`
  const sentences = [`Node ${leader} leads partition ${partition} and answers for the key: ${finds}.`]
  const others = all.filter((copy) => copy !== leading)
  const say = (what: string, those: typeof all) => {
    if (those.length > 0) sentences.push(`${upperFirst(nodeNames(those.map(({ node }) => node)))} ${what}.`)
  }
  const answered = others.filter(({ state }) => state === 'alive')
  const complete = answered.filter((copy) => copy.complete === true)
  const isSame = (copy: (typeof all)[number]) => copy.record?.version === record?.version
  const verb = (those: typeof all, one: string, more: string) => (those.length === 1 ? one : more)
  const same = complete.filter(isSame)
  const behind = complete.filter((copy) => !isSame(copy))
  const learning = answered.filter((copy) => copy.complete !== true)
  const silent = others.filter(({ state }) => state !== 'alive')
  say(`${verb(same, 'has', 'have')} the same`, same)
  say(`${verb(behind, 'has', 'have')} not applied the latest write yet`, behind)
  say(`${verb(learning, 'is', 'are')} still getting a copy of the partition`, learning)
  say(`${verb(silent, 'does', 'do')} not answer`, silent)
  return sentences
}

const upperFirst = (text: string) => text[0]!.toUpperCase() + text.slice(1)
