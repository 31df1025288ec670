import { countOf, durationText } from '../../number-text.js'
import { lacksQuorum } from '../bucket-status.js'
import type { ClusterReport } from '../cluster-schema.js'
import { stallMessages } from '../cluster-summary.js'
import { linkMessages } from '../redundancy-summary.js'
import { lossMessages } from '../scrub/damage-summary.js'
import { transferText } from './transfer-tracker.js'
import type { Change, Health, LiveNode, Transfer } from './update.js'

type Report = Pick<ClusterReport, 'summary' | 'withoutLeader' | 'withFewerCopies' | 'buckets' | 'pausedCopies'> & {
  nodes: LiveNode[]
}

const changesMax = 20

/** Summarises the cluster's health for the admin page, and keeps a list of the changes seen while the page was open. */
export class HealthTracker {
  #changes: Change[] = []
  #before: { nodes: LiveNode[]; level: Health['level']; hasLeaders: boolean } | undefined
  /** Number of partitions that each node led when it last responded. */
  readonly #partitionsLed = new Map<number, number>()

  next(report: Report, transfers: readonly Transfer[], at: number): { health: Health; changes: Change[] } {
    const health = this.#health(report, transfers, at)
    const addChange = (level: Change['level'], text: string) => {
      if (text !== this.#changes[0]?.text) this.#changes = [{ at, level, text }, ...this.#changes].slice(0, changesMax)
    }
    const hasLeaders = report.withoutLeader === 0
    const now = { nodes: report.nodes, level: health.level, hasLeaders }
    const before = this.#before ?? now
    for (const current of report.nodes) {
      const { node, state } = current
      const previous = before.nodes.find((each) => each.node === node)
      if (previous === undefined) addChange('good', `Node ${node} has joined.`)
      else if (previous.state !== state && state === 'dead') addChange('bad', `Node ${node} has stopped answering.`)
      else if (previous.state !== state) addChange('good', `Node ${node} is back.`)
      const partitionsLed = this.#partitionsLed.get(node) ?? 0
      // Its successors may be dead too, so this waits until every partition has a leader.
      if (hasLeaders && isReplaced(current) && partitionsLed > 0) {
        addChange('warning', `Other nodes now lead the ${countOf(partitionsLed, 'partition')} of node ${node}.`)
        this.#partitionsLed.delete(node)
      }
      if (state === 'alive' && current.isSilent !== true) this.#partitionsLed.set(node, current.leads)
    }
    if (before.hasLeaders && !hasLeaders) addChange('bad', 'Partitions have lost their leader.')
    if (health.level === 'good' && before.level !== 'good') addChange('good', health.sentences[0]!)
    this.#before = now
    return { health, changes: this.#changes }
  }

  #health(
    { nodes, summary, withoutLeader, withFewerCopies, buckets = [], pausedCopies = [] }: Report,
    transfers: readonly Transfer[],
    at: number,
  ): Health {
    const refusing = nodes.flatMap(({ node, storage }) =>
      storage?.writesRefused === undefined ? [] : [`Node ${node} refuses writes: ${storage.writesRefused}.`],
    )
    const dead = nodes.flatMap(({ node, deadSince }) =>
      deadSince === undefined ? [] : [`Node ${node} has been dead for ${durationText(at - deadSince)}.`],
    )
    // A node has no statistics yet when they are first requested, so warn about missing statistics only if they were
    // also missing from the previous update.
    const silent = nodes
      .filter(
        (each) =>
          isSilent(each) && this.#before?.nodes.some((previous) => previous.node === each.node && !previous.storage),
      )
      .map(({ node }) => `Node ${node} sends no statistics: it is starting, or very busy.`)
    const behind = transfers.filter(({ type }) => type === 'catch-up').map((each) => `${transferText(each)}.`)
    const isBad =
      withoutLeader > 0 ||
      buckets.some((bucket) => lacksQuorum(bucket) || bucket.withoutMajority) ||
      stallMessages(nodes).length > 0 ||
      refusing.length > 0 ||
      nodes.length === 0 ||
      nodes.some((node) => node.lastingDamage)
    const warningCount =
      [...dead, ...silent, ...behind, ...pausedCopies, ...nodes.flatMap(lossMessages), ...linkMessages(nodes)].length +
      withFewerCopies
    const level = isBad ? 'bad' : warningCount > 0 ? 'warning' : 'good'
    return { level, sentences: [...refusing, ...dead, ...silent, ...behind, ...summary] }
  }
}

const isSilent = ({ state, storage }: LiveNode) => state === 'alive' && storage === undefined
const isReplaced = ({ state, leads }: LiveNode) => state === 'dead' && leads === 0
