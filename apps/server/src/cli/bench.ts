import { formatUs, KeyCodec, type PhaseSummary, PreflightError, runLoadgen, settingsFrom } from '@caskade/loadgen'
import type { Config } from '../config/resolve-config.js'
import { type NodeAccess, nodeAccess, portOf } from './client/node-address.js'
import { NodeClient } from './client/node-client.js'
import type { Command, Output } from './command-context.js'
import { CliError, exitCode } from './exit-code.js'
import { Table } from './output/table.js'

/**
 * The HTTP phase sends this many times fewer requests than the Redis phase. An HTTP request is about ten times as
 * expensive, so both phases take equally long.
 */
const httpRequestDivisor = 10
const keyPrefix = 'caskade-bench:'
const deletesPerRequest = 5000

type Protocol = 'resp' | 'http'

const verbs: Record<Protocol, Record<string, string>> = {
  resp: { load: 'redis SET', run: 'redis GET' },
  http: { load: 'http PUT', run: 'http GET' },
}

interface BenchResult {
  bench: string
  n: number
  opsPerSec: number
  p50Us: number
  p99Us: number
  maxUs: number
}

/** Uses the load generator to write `requests` records, and then to do the same number of reads. */
async function measure(
  config: Config,
  access: NodeAccess,
  protocol: Protocol,
  requests: number,
  signal: AbortSignal,
): Promise<BenchResult[]> {
  const { url, user, password, tls, respPort } = access
  const options = {
    protocol,
    target: `${url.hostname}:${protocol === 'resp' ? respPort : portOf(url)}`,
    workload: 'c',
    distribution: 'uniform',
    records: requests,
    operations: requests,
    warmup: 0,
    connections: config.number('clients'),
    pipeline: protocol === 'resp' ? config.number('pipeline') : 1,
    'value-bytes': config.number('value-bytes'),
    'key-prefix': keyPrefix,
  }
  const settings = settingsFrom([
    '--quiet',
    ...Object.entries(options).flatMap(([name, value]) => [`--${name}`, `${value}`]),
  ])
  const silent = { out: () => {}, note: () => {}, paint: { bold: String, dim: String, red: String, yellow: String } }
  const targets = settings.targets.map((target) => ({ ...target, tls }))
  const { summaries } = await runLoadgen({ ...settings, targets, user, password }, silent, signal)
  return summaries.map((summary) => resultOf(verbs[protocol][summary.phase]!, summary))
}

function resultOf(bench: string, { outcome, errors, errorMessages, errorCount, latencies }: PhaseSummary): BenchResult {
  if (outcome === 'interrupted') throw new CliError(exitCode.failed, 'interrupted')
  const [kind] = Object.keys(errors)
  if (kind !== undefined)
    throw new CliError(exitCode.failed, `${errorCount} requests of ${bench} failed; the first: ${errorMessages[kind]}`)
  const { n, opsPerSec, p50Us, p99Us, maxUs } = latencies.all!
  return { bench, n, opsPerSec, p50Us, p99Us, maxUs }
}

async function deleteRecords(client: NodeClient, records: number): Promise<void> {
  const keys = new KeyCodec(keyPrefix)
  for (let from = 0; from < records; from += deletesPerRequest) {
    const count = Math.min(deletesPerRequest, records - from)
    const operations = Array.from({ length: count }, (_, i) => ({ type: 'delete', key: keys.keyOf(from + i) }))
    await client.ask({
      method: 'POST',
      path: '/api/v1/kv/batch/write?atomic=false',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ operations }),
    })
  }
}

function writeTable(out: Output, config: Config, results: readonly BenchResult[]): void {
  const right = true
  const table = new Table(
    [
      { title: 'REQUEST' },
      { title: 'PER SECOND', right },
      { title: 'MEDIAN', right },
      { title: '99 % WITHIN', right },
      { title: 'SLOWEST', right },
    ],
    Number.POSITIVE_INFINITY,
  )
  const rows = results.map(({ bench, opsPerSec, p50Us, p99Us, maxUs }) => [
    bench,
    opsPerSec.toLocaleString('en-US'),
    ...[p50Us, p99Us, maxUs].map(formatUs),
  ])
  table.fit(rows)
  out.write(table.header())
  out.write(table.rows(rows))
  out.write(
    `${config.number('clients')} connections; on each ${config.number('pipeline')} Redis commands or 1 HTTP request ` +
      `at a time; values of ${config.number('value-bytes')} bytes.\nTimes are from sending a request to its answer.\n`,
  )
}

export const bench: Command = async ({ config, out }) => {
  const access = await nodeAccess(config)
  const client = new NodeClient({ ...access, timeoutMs: config.number('timeout-ms') })
  const interrupt = new AbortController()
  const onInterrupt = () => interrupt.abort()
  process.once('SIGINT', onInterrupt)
  const requests = config.number('requests')
  const results: BenchResult[] = []
  try {
    await client.ask({ path: '/api/v1/status' })
    access.respPort ??= access.tls ? await client.respPort() : config.number('resp-port')
    try {
      results.push(...(await measure(config, access, 'resp', requests, interrupt.signal)))
      results.push(
        ...(await measure(config, access, 'http', Math.ceil(requests / httpRequestDivisor), interrupt.signal)),
      )
    } finally {
      await deleteRecords(client, requests)
    }
  } catch (error) {
    if (!(error instanceof PreflightError)) throw error
    throw new CliError(
      exitCode.cannotConnect,
      `${error.message} (give the Redis port with ${access.tls ? 'caskades://' : '--resp-port'})`,
    )
  } finally {
    process.off('SIGINT', onInterrupt)
    client.close()
  }
  const format = config.text('output')
  if (format === 'json') out.write(`${JSON.stringify(results)}\n`)
  else if (format === 'ndjson') for (const result of results) out.write(`${JSON.stringify(result)}\n`)
  else writeTable(out, config, results)
  return exitCode.ok
}
