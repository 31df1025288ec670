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

export function futureFenceMessages(nodes: readonly Member[]): string[] {
  const aheadMs = Math.max(0, ...nodes.map(({ fenceAheadMs = 0 }) => fenceAheadMs))
  if (aheadMs === 0) return []
  return [
    `The minimum timestamp for multi-master writes (the write fence) is ${durationText(aheadMs)} in the ` +
      'future, because a clock was ahead: writes still work, but get timestamps in the future.',
  ]
}

export function futureTimeMessages(nodes: readonly Member[]): string[] {
  const ahead = nodes.filter(({ storedTimeAheadMs = 0 }) => storedTimeAheadMs > 0)
  if (ahead.length === 0) return []
  const duration = durationText(Math.max(...ahead.map(({ storedTimeAheadMs }) => storedTimeAheadMs!)))
  return [
    `The latest timestamp in the data of ${nodeNames(ahead.map(({ node }) => node))} is up to ${duration} in ` +
      'the future, because a clock was ahead: records may expire that much too late.',
  ]
}
