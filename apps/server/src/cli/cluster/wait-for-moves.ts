import { setTimeout as sleep } from 'node:timers/promises'
import { bucketNames } from '@caskade/cluster/internal'
import type { ClusterReport } from '../../admin/cluster-schema.js'
import type { MovesReport } from '../../admin/members/member-schema.js'
import { nodeNames } from '../../admin/node-names.js'
import { pauseSummary } from '../../admin/space-summary.js'
import { countOf, countText, durationText } from '../../number-text.js'
import type { NodeClient } from '../client/node-client.js'
import type { CommandContext } from '../command-context.js'

/**
 * Bounds of the interval for polling the rebalancing progress. The interval grows over time, because each poll makes
 * work for all nodes.
 */
const [pauseMinMs, pauseMaxMs] = [250, 1000]
/** Interval between progress lines in a file or pipe. On a terminal, one line is overwritten instead. */
const lineEveryMs = 2000

/**
 * Shows progress until rebalancing is complete. Returns a text with the elapsed time and the cluster's health summary.
 */
export async function waitForMoves(nodes: NodeClient[], { err }: CommandContext): Promise<string> {
  const startedAtMs = performance.now()
  let total = 0
  let shownAtMs = 0
  let wasPaused = false
  for (let pauseMs = pauseMinMs; ; await sleep(pauseMs), pauseMs = Math.min(pauseMaxMs, pauseMs * 1.2)) {
    const { moves, summary } = await fetchMoves(nodes)
    const elapsedMs = performance.now() - startedAtMs
    if (err.isTTY === true) err.write('\r\x1b[K')
    if (moves.done) return `Done after ${durationText(elapsedMs)}.\n${summary.join('\n')}\n`
    total = Math.max(total, moves.copiesLeft)
    if (moves.pausedCopies !== undefined && !wasPaused) err.write(`${pauseSummary(moves.pausedCopies).join('\n')}\n`)
    wasPaused = moves.pausedCopies !== undefined
    if (err.isTTY === true) err.write(progressText(moves, total, elapsedMs))
    else if (elapsedMs - shownAtMs >= lineEveryMs) {
      err.write(`${progressText(moves, total, elapsedMs)}\n`)
      shownAtMs = elapsedMs
    }
  }
}

/** Fetches the rebalancing state. If a node fails, for example because it has been removed, the next one is tried. */
async function fetchMoves(nodes: NodeClient[]): Promise<{ moves: MovesReport; summary: string[] }> {
  for (let failures = 1; ; failures++) {
    try {
      const moves = await nodes[0]!.json<MovesReport>('/api/v1/cluster/moves')
      return { moves, summary: moves.done ? (await nodes[0]!.json<ClusterReport>('/api/v1/cluster')).summary : [] }
    } catch (error) {
      if (failures === nodes.length) throw error
      nodes.push(nodes.shift()!)
    }
  }
}

export function progressText(
  { copiesLeft, surplusCopies, bucketMovesLeft, waitsFor, needsGiveUp, pausedCopies }: MovesReport,
  total: number,
  elapsedMs: number,
): string {
  if (needsGiveUp !== undefined) {
    const { nodes, buckets } = needsGiveUp
    const where = buckets.length > 0 ? bucketNames(buckets) : 'strong partitions'
    return `Waiting for dead ${nodeNames(nodes)}, which may have the only copies of writes in ${where}. If lost, see "caskade node give-up ${nodes.join(' ')}".`
  }
  if (waitsFor.length > 0) return `Waiting for dead ${nodeNames(waitsFor)} to be started again, or to be removed.`
  if (pausedCopies !== undefined)
    return `Paused: waiting for disk space at ${nodeNames(pausedCopies.map(({ node }) => node))}.`
  if (copiesLeft === 0 && surplusCopies !== undefined)
    return `Dropping surplus copies of partitions: ${countText(surplusCopies)} left.`
  if (copiesLeft === 0 && bucketMovesLeft !== undefined)
    return `Moving multi-master buckets: ${countOf(bucketMovesLeft, 'partition')} left.`
  if (copiesLeft === 0) return 'The copies are complete. The partitions are switching to their new replicas.'
  const fraction = 1 - copiesLeft / total
  const left = fraction > 0.02 ? `, about ${durationText(Math.max(1000, elapsedMs / fraction - elapsedMs))} left` : ''
  return `Copying: ${Math.floor(100 * fraction)} % of ${countText(total)} copies of partitions${left}.`
}
