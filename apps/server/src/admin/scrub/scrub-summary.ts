import { bytesText, countOf, countText } from '../../number-text.js'
import { nodeNames } from '../node-names.js'
import type { ScrubReport } from './scrub-schema.js'

type Figures = Omit<ScrubReport, 'summary'>

export const hasFoundDamage = ({ damage, differences, damagedNodes }: Figures): boolean =>
  damage.length + differences.length + damagedNodes.length > 0

export const isComplete = ({ uncheckedNodes, uncheckedPartitions, failure }: Figures): boolean =>
  uncheckedNodes.length + uncheckedPartitions === 0 && failure === undefined

export function scrubSummary(report: Figures): string[] {
  const { step, bytes, records, damage, differences, uncheckedNodes, uncheckedPartitions, damagedNodes, failure } =
    report
  const sentences = damage.map(({ node, message }) => `Node ${node}: ${message}.`)
  for (const node of new Set(differences.flatMap(({ nodes }) => nodes))) {
    const count = differences.filter(({ nodes }) => nodes.includes(node)).length
    sentences.push(`The copies of node ${node} were wrong in ${countOf(count, 'partition')}.`)
  }
  const losses = differences.filter(({ mayLoseWrites }) => mayLoseWrites).length
  if (losses > 0) sentences.push(`Writes may be lost in ${countOf(losses, 'partition')}.`)
  if (failure !== undefined) sentences.push(`The check has ended early: ${failure}.`)
  if (uncheckedNodes.length > 0) sentences.push(`Not checked, for lack of an answer: ${nodeNames(uncheckedNodes)}.`)
  if (uncheckedPartitions > 0)
    sentences.push(`Not compared: the copies of ${countOf(uncheckedPartitions, 'partition')}.`)
  sentences.push(`Verified ${bytesText(bytes)} of files, and compared ${countText(records)} copies of records.`)
  if (step !== 'ended') return sentences
  if (damagedNodes.length > 0)
    sentences.push(`Still damaged: ${nodeNames(damagedNodes)}. "caskade status" says what happens, or what to do.`)
  else if (hasFoundDamage(report)) sentences.push('The damage has healed.')
  else sentences.push(isComplete(report) ? 'All is sound.' : 'What could be checked is sound.')
  return sentences
}
