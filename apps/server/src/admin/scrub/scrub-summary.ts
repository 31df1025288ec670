import { bytesText, countOf, countText } from '../../number-text.js'
import { nodeNames } from '../node-names.js'
import type { ScrubReport } from './scrub-schema.js'

type ScrubStats = Omit<ScrubReport, 'summary'>

export const hasFoundDamage = ({ damage, differences, damagedNodes }: ScrubStats): boolean =>
  damage.length + differences.length + damagedNodes.length > 0

export const isComplete = ({ uncheckedNodes, uncheckedPartitions, failure }: ScrubStats): boolean =>
  uncheckedNodes.length + uncheckedPartitions === 0 && failure === undefined

const namedPartitionsMax = 20

function differenceMessages(differences: ScrubStats['differences'], showsKeys: boolean): string[] {
  // List unrepaired differences first, because they need an operator.
  const named = differences.toSorted((a, b) => Number(a.isReplaced) - Number(b.isReplaced)).slice(0, namedPartitionsMax)
  const messages = named.map(({ partition, keyCount, keys, unresolved }) => {
    const list = showsKeys ? `: ${keys.join(', ')}${keyCount > keys.length ? ' and others' : ''}` : ''
    const reason = unresolved === undefined ? '' : ` Nothing was changed, because ${unresolved}.`
    return `The copies of partition ${partition} differ in ${countOf(keyCount, 'key')}${list}.${reason}`
  })
  if (differences.length > named.length)
    messages.push(`"-o json" lists all ${countOf(differences.length, 'partition')} whose copies differ.`)
  const kept = differences
    .flatMap(({ kept }) => kept)
    .map(
      ({ node, directory }) => `Node ${node} has saved its differing records: run "caskade dump ${directory}" there.`,
    )
  return [...messages, ...new Set(kept)]
}

export function scrubSummary(report: ScrubStats, showsKeys = true): string[] {
  const { step, bytes, records, damage, differences, uncheckedNodes, uncheckedPartitions, damagedNodes, failure } =
    report
  const messages = damage.map(({ node, message }) => `Node ${node}: ${message}.`)
  for (const node of new Set(differences.flatMap(({ nodes }) => nodes))) {
    const count = differences.filter(({ nodes }) => nodes.includes(node)).length
    messages.push(`Node ${node} had records that differed from the majority in ${countOf(count, 'partition')}.`)
  }
  messages.push(...differenceMessages(differences, showsKeys))
  const losses = differences.filter(({ mayLoseWrites, isReplaced }) => mayLoseWrites && isReplaced).length
  if (losses > 0) messages.push(`Writes may have been lost in ${countOf(losses, 'partition')}.`)
  if (failure !== undefined) messages.push(`The check stopped early: ${failure}.`)
  if (uncheckedNodes.length > 0)
    messages.push(`Not checked, because there was no answer: ${nodeNames(uncheckedNodes)}.`)
  if (uncheckedPartitions > 0)
    messages.push(`The replicas of ${countOf(uncheckedPartitions, 'partition')} could not be compared.`)
  messages.push(`Verified ${bytesText(bytes)} of files, and compared ${countText(records)} copies of records.`)
  if (step !== 'ended') return messages
  const left = differences.filter(({ isReplaced }) => !isReplaced).length
  if (left > 0)
    messages.push(
      `The replicas of ${countOf(left, 'partition')} still differ. ` +
        'Write the listed keys again or delete them, and check again.',
    )
  if (damagedNodes.length > 0)
    messages.push(
      `Still damaged: ${nodeNames(damagedNodes)}. "caskade status" shows the progress of the repair, or what to do.`,
    )
  else if (left === 0) messages.push(conclusion(report, losses > 0))
  return messages
}

function conclusion(report: ScrubStats, mayHaveLost: boolean): string {
  if (!hasFoundDamage(report))
    return isComplete(report) ? 'No damage was found.' : 'No damage was found in what could be checked.'
  if (!isComplete(report)) return 'Damage was found, and the check is incomplete: run it again.'
  if (!mayHaveLost && report.nodesWithLosses !== undefined)
    return (
      'The replicas agree again, but writes may have been lost: ' +
      `see the log of ${nodeNames(report.nodesWithLosses)}.`
    )
  return mayHaveLost
    ? 'The replicas agree again. Writes that only a minority of them had were discarded.'
    : 'The damage has been repaired.'
}
