import { setTimeout as sleep } from 'node:timers/promises'
import type { ClusterReport, TaskReport } from '../admin/cluster-schema.js'
import { layoutSentences } from '../admin/redundancy-summary.js'
import type { TargetReport } from '../backup/target-state.js'
import { bytesText, countOf, countText, evictionText, historyText } from '../number-text.js'
import type { EvictionStats } from '../routing/node-eviction.js'
import type { NodeHistoryStats } from '../routing/node-history.js'
import { type Command, type Output, write } from './command-context.js'
import { ConnectionError, exitCode } from './exit-code.js'
import { multiMasterAgeText } from './multi-master-age.js'
import { NodeClient } from './node-client.js'
import { tasksText } from './status-tasks.js'
import { watchOnScreen } from './status-watch.js'
import { Table } from './table.js'
import { escapingOutput, printable } from './terminal-text.js'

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
  /** Earlier releases have none. */
  backup?: TargetReport
  history?: NodeHistoryStats
  eviction?: EvictionStats
  tasks?: TaskReport[]
  clockMs: number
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
  problems = [],
  failures = 0,
  lastFailure,
}: TargetReport): string[][] {
  if (restorableAt + problems.length + failures === 0) return []
  const restorable = restorableAt === 0 ? 'no moment is restorable' : `restorable up to ${timeText(restorableAt)}`
  const lines = problems.map((problem) => `problem: ${problem}`)
  if (multiMasterAt !== undefined) lines.unshift(multiMasterAgeText(multiMasterAt, restorableAt))
  if (lastFailure !== undefined) {
    const reason = problems.includes(lastFailure.reason) ? '' : `: ${lastFailure.reason}`
    lines.push(`${countOf(failures, 'failure')}, the last at ${timeText(lastFailure.at)}${reason}`)
  }
  return [['backup', `${restorable}, last proven ${timeText(provenAt)}`], ...lines.map((line) => ['', printable(line)])]
}

const tlsText = ({ ports, certificateExpiresAt }: NonNullable<Status['tls']>) =>
  `Redis port ${ports.resp}, HTTP port ${ports.http}, certificate valid until ${timeText(certificateExpiresAt)}`

function nodeText(found: Status): string {
  const warmupBytesLeft = found.store.details?.['lsm.warmupBytesLeft'] ?? 0
  const table = new Table([{ title: '' }, { title: '' }], Number.POSITIVE_INFINITY)
  return table.rows([
    ['state', found.ready ? 'ready' : `not ready: ${found.notReadyReasons.join('; ')}`],
    ['version', found.version],
    ['process', String(found.pid)],
    ['up', uptime(found.uptimeSeconds)],
    ['Redis', `${found.resp.host}:${found.resp.port}`],
    ['HTTP', `${found.http.host}:${found.http.port}`],
    ...(found.tls === undefined ? [] : [['TLS', tlsText(found.tls)]]),
    ['data', found.directory],
    ['durability', found.durability],
    ['keys', `about ${countText(found.store.keysEstimate)}`],
    ['writes', countText(found.store.writes ?? found.store.sequence)],
    ['disk', bytesText(found.store.diskBytes)],
    ...(warmupBytesLeft === 0 ? [] : [['warm-up', `${bytesText(warmupBytesLeft)} left to load`]]),
    ...(found.history === undefined ? [] : [['history', historyText(found.history)]]),
    ...(found.eviction === undefined ? [] : [['eviction', evictionText(found.eviction)]]),
    ['memory', `${bytesText(found.residentMemoryBytes)}, ${bytesText(found.store.memoryBytes)} of it for the store`],
    ...(found.backup === undefined ? [] : backupRows(found.backup)),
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
    countText(each.leads),
    countText(each.holds),
    each.state === 'dead' || each.residentMemoryBytes === undefined ? '-' : bytesText(each.residentMemoryBytes),
  ])
  table.fit(rows)
  const layout = layoutSentences(report).join(' ')
  const members = `${table.header()}${table.rows(rows)}${layout && `\n${layout}\n`}`
  return `${summary.join('\n')}\n\n${members}\nNode ${node}, which has answered:\n\n`
}

interface Found {
  ready: boolean
  /** For people, for programs, and in one line. */
  text: string
  json: string
  line: string
}

async function ask(client: NodeClient, showsAllTasks = false): Promise<Found> {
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
  const client = await NodeClient.from(config)
  const forPeople = config.text('output') === 'table'
  try {
    if (config.boolean('watch') && forPeople && out.isTTY === true) {
      await watchOnScreen(client, context)
      return exitCode.ok
    }
    const escaping = escapingOutput(out)
    if (config.boolean('watch')) await watch(client, escaping, forPeople)
    const { ready, text, json } = await ask(client, config.boolean('all-tasks'))
    escaping.write(forPeople ? text : json)
    return ready ? exitCode.ok : exitCode.failed
  } finally {
    client.close()
  }
}

/** For files and pipes: a line for each change, or JSON once a second. */
async function watch(client: NodeClient, out: Output, forPeople: boolean): Promise<never> {
  let before = ''
  for (;;) {
    const found = await ask(client).catch((error: unknown) => {
      if (error instanceof ConnectionError) return error.message
      throw error
    })
    const line = typeof found === 'string' ? found : found.line
    if (!forPeople) {
      if (typeof found !== 'string') await write(out, found.json)
    } else if (line !== before) {
      await write(out, `${new Date().toLocaleTimeString('en-GB')} ${line}\n`)
      before = line
    }
    await sleep(watchMs)
  }
}

const watchMs = 1000
