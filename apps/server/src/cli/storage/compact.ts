import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { openStore, storeExists, storeKind } from '@caskade/engine'
import type { ClusterReport } from '../../admin/cluster-schema.js'
import { compactStores } from '../../admin/compaction/compact-stores.js'
import type { CompactionReport } from '../../admin/compaction/compaction-schema.js'
import { nodeNames } from '../../admin/node-names.js'
import { encryptionFrom } from '../../config/encryption-config.js'
import { bytesText } from '../../number-text.js'
import { NodeClient } from '../client/node-client.js'
import type { Command } from '../command-context.js'
import { CliError, ConnectionError, exitCode } from '../exit-code.js'

type Context = Parameters<Command>[0]
type OnProgress = (report: CompactionReport) => void
type Result = Partial<CompactionReport>

const pollMs = 200
const progressEveryMs = 2000

export const compact: Command = async (context) => {
  const [directory] = context.args
  await (directory === undefined ? compactNodes(context) : compactDirectory(context, resolve(directory)))
  return exitCode.ok
}

async function compactDirectory(context: Context, directory: string): Promise<void> {
  const { config, out } = context
  if (config.has('only-node'))
    throw new CliError(exitCode.usage, 'a directory and --only-node must not be given together')
  const kind = storeExists(directory) ? storeKind(directory) : undefined
  if (kind === undefined) throw new CliError(exitCode.failed, `there is no store in ${directory}`)
  await using store = await openStore(directory, {
    store: kind,
    readOnly: false,
    uniqueVersions: true,
    encryption: await encryptionFrom(config),
  })
  const report = await compactStores([store], progressOf(context, directory))
  const isTable = config.text('output') === 'table'
  out.write(`${isTable ? resultText(directory, report) : JSON.stringify({ directory, ...report })}\n`)
}

/**
 * Compacts the nodes one at a time, so that each partition keeps a quorum of replicas that are not slowed by
 * compaction.
 */
async function compactNodes(context: Context): Promise<void> {
  const { config, out } = context
  const client = await NodeClient.from(config)
  const isTable = config.text('output') === 'table'
  const results: (Result & { node: number })[] = []
  try {
    const only = config.optionalNumber('only-node')
    const nodes = only !== undefined ? [{ node: only }] : (await client.json<ClusterReport>('/api/v1/cluster')).nodes
    for (const { node } of nodes) {
      const result = await compactNode(client, node, progressOf(context, `node ${node}`))
      results.push({ node, ...result })
      if (isTable) out.write(`${resultText(`node ${node}`, result)}\n`)
    }
  } finally {
    client.close()
  }
  if (!isTable) out.write(`${JSON.stringify({ nodes: results })}\n`)
  const failed = results.filter(({ state }) => state !== 'done').map(({ node }) => node)
  if (failed.length > 0) throw new CliError(exitCode.failed, `${nodeNames(failed)} could not be compacted`)
}

async function compactNode(client: NodeClient, node: number, onProgress: OnProgress): Promise<Result> {
  const path = `/api/v1/cluster/compaction?node=${node}`
  try {
    for (let method: 'POST' | 'GET' = 'POST'; ; method = 'GET') {
      const report: CompactionReport = JSON.parse((await client.ask({ method, path })).body.toString())
      if (report.state !== 'running') return report
      onProgress(report)
      await sleep(pollMs)
    }
  } catch (error) {
    if (!(error instanceof CliError) || error instanceof ConnectionError) throw error
    return { state: 'failed', failure: error.message }
  }
}

function progressOf({ config, err }: Context, subject: string): OnProgress {
  let shownAtMs = -Infinity
  return ({ doneBytes, totalBytes }) => {
    if (!config.boolean('progress') || performance.now() - shownAtMs < progressEveryMs) return
    shownAtMs = performance.now()
    const percentText =
      totalBytes === 0 ? '0 %' : `${Math.floor((100 * doneBytes) / totalBytes)} % of ${bytesText(totalBytes)}`
    err.write(`compacting ${subject}: ${percentText}\n`)
  }
}

const resultText = (subject: string, { failure, diskBytesBefore = 0, diskBytesAfter = 0 }: Result): string =>
  `${subject}: ${failure ?? `${bytesText(diskBytesBefore)} before, ${bytesText(diskBytesAfter)} now`}`
