import { setTimeout as sleep } from 'node:timers/promises'
import type { ClusterReport, TaskReport } from '../../admin/cluster-schema.js'
import { layoutMessages } from '../../admin/redundancy-summary.js'
import type { TargetReport } from '../../backup/target-state.js'
import {
  bucketLimitText,
  bytesText,
  countOf,
  countText,
  evictionText,
  historyText,
  unpublishedText,
} from '../../number-text.js'
import type { BucketLimitStats, EvictionStats } from '../../routing/database/node-eviction.js'
import type { NodeHistoryStats } from '../../routing/database/node-history.js'
import { NodeClient } from '../client/node-client.js'
import { type Command, type Output, write } from '../command-context.js'
import { ConnectionError, exitCode } from '../exit-code.js'
import { multiMasterAgeText } from '../output/multi-master-age.js'
import { Table } from '../output/table.js'
import { escapingOutput, printable } from '../output/terminal-text.js'
import { tasksText } from './status-tasks.js'
import { watchOnScreen } from './status-watch.js'

interface Status {
  version: string
  pid: number
  uptimeSeconds: number
  ready: boolean
  notReadyReasons: string[]
  directory: string
  durability: string
  resp: { host: string; port: number }
  http: { host: string; port: number }
  tls?: { ports: { resp: number; http: number }; certificateExpiresAt: number }
  residentMemoryBytes: number
  /** State of the continuous backup. */
  backup?: TargetReport
  history?: NodeHistoryStats
  eviction?: EvictionStats
  bucketLimits?: BucketLimitStats[]
  tasks?: TaskReport[]
  clockMs: number
  /** The node's keys of multi-master buckets. Absent if the cluster has no such bucket. */
  bucketKeysEstimate?: number
  store: {
    sequence: number
    writes?: number
    keysEstimate: number
    diskBytes: number
    memoryBytes: number
    readOnlyReason?: string
    details?: Record<string, number>
  }
}

function uptime(seconds: number): string {
  const days = Math.floor(seconds / 86_400)
  const clock = new Date((seconds % 86_400) * 1000).toISOString().slice(11, 19)
  return days === 0 ? clock : `${days} d ${clock}`
}

const timeText = (ms: number) => (ms === 0 ? 'never' : new Date(ms).toISOString())

function backupRows({
  restorableAt,
  provenAt,
  multiMasterAt,
  unreachableNodes,
  problems = [],
  failures = 0,
  lastFailure,
}: TargetReport): string[][] {
  if (restorableAt + problems.length + failures === 0) return []
  const restorable = restorableAt === 0 ? 'no moment is restorable' : `restorable up to ${timeText(restorableAt)}`
  const lines = problems.map((problem) => `problem: ${problem}`)
  if (multiMasterAt !== undefined) lines.unshift(multiMasterAgeText(multiMasterAt, restorableAt, unreachableNodes))
  if (lastFailure !== undefined) {
    const reason = problems.includes(lastFailure.reason) ? '' : `: ${lastFailure.reason}`
    lines.push(`${countOf(failures, 'failure')}, the last at ${timeText(lastFailure.at)}${reason}`)
  }
  return [
    ['backup', `${restorable}, last test restore ${timeText(provenAt)}`],
    ...lines.map((line) => ['', printable(line)]),
  ]
}

function historyRows({ history, bucketKeysEstimate }: Status): string[][] {
  if (history === undefined) return []
  const rows = [['history', historyText(history)]]
  if (bucketKeysEstimate !== undefined && history.unpublishedMs !== undefined)
    rows.push(['', `multi-master keys of this node: ${unpublishedText(history.unpublishedMs)}`])
  return rows
}

const tlsText = ({ ports, certificateExpiresAt }: NonNullable<Status['tls']>) =>
  `Redis port ${ports.resp}, HTTP port ${ports.http}, certificate valid until ${timeText(certificateExpiresAt)}`

function nodeText(node: Status): string {
  const warmupBytesLeft = node.store.details?.['lsm.warmupBytesLeft'] ?? 0
  const table = new Table([{ title: '' }, { title: '' }], Number.POSITIVE_INFINITY)
  return table.rows([
    ['state', node.ready ? 'ready' : `not ready: ${node.notReadyReasons.join('; ')}`],
    ['version', node.version],
    ['process', String(node.pid)],
    ['up', uptime(node.uptimeSeconds)],
    ['Redis', `${node.resp.host}:${node.resp.port}`],
    ['HTTP', `${node.http.host}:${node.http.port}`],
    ...(node.tls === undefined ? [] : [['TLS', tlsText(node.tls)]]),
    ['data', node.directory],
    ['durability', node.durability],
    [
      'keys',
      `about ${countText(node.store.keysEstimate)}${node.bucketKeysEstimate === undefined ? '' : ` strong and ${countText(node.bucketKeysEstimate)} multi-master`}`,
    ],
    ['writes', countText(node.store.writes ?? node.store.sequence)],
    ['disk', bytesText(node.store.diskBytes)],
    ...(warmupBytesLeft === 0 ? [] : [['warm-up', `${bytesText(warmupBytesLeft)} left to load`]]),
    ...historyRows(node),
    ...(node.eviction === undefined ? [] : [['eviction', evictionText(node.eviction)]]),
    ...(node.bucketLimits ?? []).map((limit) => ['eviction', bucketLimitText(limit)]),
    ['memory', `${bytesText(node.residentMemoryBytes)}, ${bytesText(node.store.memoryBytes)} of it for the store`],
    ...(node.backup === undefined ? [] : backupRows(node.backup)),
  ])
}

function clusterText(report: ClusterReport): string {
  const { node, nodes, summary } = report
  const right = true
  const table = new Table(
    [
      { title: 'NODE' },
      { title: 'STATE' },
      { title: 'REDIS' },
      { title: 'HTTP' },
      { title: 'LEADS', right },
      { title: 'COPIES', right },
      { title: 'MEMORY', right },
    ],
    Number.POSITIVE_INFINITY,
  )
  const rows = nodes.map((each) => [
    String(each.node),
    each.deadSince === undefined
      ? (each.change ?? (each.unfitReasons ? 'unfit' : each.state))
      : `dead since ${new Date(each.deadSince).toLocaleTimeString('en-GB')}`,
    each.resp ?? '-',
    each.http ?? '-',
    countText(each.leads - (each.leaderless ?? 0)),
    countText(each.holds),
    each.state === 'dead' || each.residentMemoryBytes === undefined ? '-' : bytesText(each.residentMemoryBytes),
  ])
  table.fit(rows)
  const layout = layoutMessages(report).join(' ')
  const members = `${table.header()}${table.rows(rows)}${layout && `\n${layout}\n`}`
  return `${summary.join('\n')}\n\n${members}\nNode ${node}, which has answered:\n\n`
}

interface StatusOutput {
  ready: boolean
  /** The status as human-readable tables. `json` is the form for scripts, and `line` is a one-line summary. */
  text: string
  json: string
  line: string
}

async function fetchStatus(client: NodeClient, showsAllTasks = false): Promise<StatusOutput> {
  const [node, cluster] = await Promise.all([
    client.json<Status>('/api/v1/status'),
    client.json<ClusterReport>('/api/v1/cluster'),
  ])
  const dead = cluster.nodes.filter(({ state }) => state === 'dead').map((each) => `Node ${each.node} is dead.`)
  return {
    ready: node.ready,
    text: `${cluster.nodes.length > 1 ? clusterText(cluster) : ''}${nodeText(node)}${tasksText(node, cluster, showsAllTasks)}`,
    json: `${JSON.stringify({ ...node, cluster })}\n`,
    line: [...dead, ...cluster.summary].join(' '),
  }
}

export const status: Command = async (context) => {
  const { config, out } = context
  using client = await NodeClient.from(config)
  const isTable = config.text('output') === 'table'
  if (config.boolean('watch') && isTable && out.isTTY === true) {
    await watchOnScreen(client, context)
    return exitCode.ok
  }
  const escaping = escapingOutput(out)
  if (config.boolean('watch')) await watch(client, escaping, isTable)
  const { ready, text, json } = await fetchStatus(client, config.boolean('all-tasks'))
  escaping.write(isTable ? text : json)
  return ready ? exitCode.ok : exitCode.failed
}

/**
 * Implements `--watch` without the full-screen view: prints a line whenever the status changes, or JSON once a second.
 */
async function watch(client: NodeClient, out: Output, isTable: boolean): Promise<never> {
  let before = ''
  for (;;) {
    const result = await fetchStatus(client).catch((error: unknown) => {
      if (error instanceof ConnectionError) return error.message
      throw error
    })
    const line = typeof result === 'string' ? result : result.line
    if (!isTable) {
      if (typeof result !== 'string') await write(out, result.json)
    } else if (line !== before) {
      await write(out, `${new Date().toLocaleTimeString('en-GB')} ${line}\n`)
      before = line
    }
    await sleep(watchMs)
  }
}

const watchMs = 1000
