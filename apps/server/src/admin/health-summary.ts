import { clockOffsetMaxMs, type UnfitReason } from '@caskade/cluster/internal'
import { durationText } from '../number-text.js'
import type { ClusterReport } from './cluster-schema.js'
import { nodeNames } from './node-names.js'

type Member = ClusterReport['nodes'][number]

const reasonTexts: Readonly<Record<UnfitReason, string>> = {
  'disk-stalled': 'its disk does not complete fsyncs',
  starved: 'its process gets too little CPU time',
  'wrong-clock': 'its clock is far from the clocks of most other nodes',
  'crash-loop': 'its process keeps crashing',
}

export function unfitMessages({ node, unfitReasons = [], isSilent }: Member): string[] {
  if (unfitReasons.length === 0) return isSilent === true ? [`Node ${node} does not answer.`] : []
  const reasons = unfitReasons.map((reason) => `${reasonTexts[reason as UnfitReason]} (${reason})`)
  return [`Node ${node} is unfit to lead: ${reasons.join(', and ')}.`]
}

export const warmupMessages = ({ node, isWarming }: Member): string[] =>
  isWarming === true ? [`Node ${node} is warming up after its start.`] : []

export function clockMessages({ node, state, clockOffsetMs = 0, isClockCorrected }: Member): string[] {
  if (state === 'dead' || Math.abs(clockOffsetMs) <= clockOffsetMaxMs) return []
  const how = `${durationText(Math.abs(clockOffsetMs))} ${clockOffsetMs > 0 ? 'ahead' : 'behind'}`
  const effect =
    isClockCorrected === true ? 'it uses the time of the other nodes instead' : 'records expire at wrong times'
  return [`The clock of node ${node} is ${how}: ${effect}.`]
}

export function stuckTimeMessages(nodes: readonly Member[]): string[] {
  const ahead = nodes.filter(({ storedTimeAheadMs = 0 }) => storedTimeAheadMs > 0)
  if (ahead.length === 0) return []
  const duration = durationText(Math.max(...ahead.map(({ storedTimeAheadMs }) => storedTimeAheadMs!)))
  return [
    `The time of ${nodeNames(ahead.map(({ node }) => node))} stands still for up to ${duration}, because a clock was ` +
      'ahead before the upgrade: records do not expire meanwhile.',
  ]
}
