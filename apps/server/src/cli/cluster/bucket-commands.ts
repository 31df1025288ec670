import { bucketCells, bucketColumns, withDefaultBucket } from '../../admin/bucket-text.js'
import { percentEncode } from '../../keyspace/percent-bytes.js'
import type { BucketResponse } from '../../routing/buckets/bucket-schema.js'
import { nodeAccess } from '../client/node-address.js'
import { type HttpRequest, NodeClient } from '../client/node-client.js'
import type { Command, CommandContext } from '../command-context.js'
import { CliError, exitCode } from '../exit-code.js'
import { Table } from '../output/table.js'
import { printable } from '../output/terminal-text.js'
import { confirmPartitioning } from './partitioning.js'

const slowChangeMs = 10_000

function pathOf({ args: [prefix], config }: CommandContext): string {
  // Only the flag counts, so that a variable cannot make a command without a prefix change all keys.
  const isDefault = config.resolved.get('default')?.source === 'flag' && config.boolean('default')
  if (isDefault === (prefix !== undefined))
    throw new CliError(exitCode.usage, 'give either a prefix, or --default for the default bucket')
  return `/api/v1/buckets/${percentEncode(Buffer.from(prefix ?? ''))}`
}

/** A size limit alone does not turn a standalone node into a cluster. */
const setsOnlyLimit = ({ config }: CommandContext): boolean =>
  config.optionalNumber('max-bytes') !== undefined &&
  config.optionalText('kind') !== 'multi-master' &&
  !config.optionalNumber('ttl-seconds')

async function requestAndPrint<Body>(
  context: CommandContext,
  request: HttpRequest,
  formatTable: (response: Body) => string,
) {
  const { config, out, err } = context
  // A change has no timeout, because the node may have to search a large multi-master bucket for the prefix.
  const isChange = request.method !== undefined
  const client = new NodeClient({
    ...(await nodeAccess(config)),
    timeoutMs: isChange ? 0 : config.number('timeout-ms'),
  })
  const note = 'Waiting for the node. Searching a large multi-master bucket for keys can take minutes.\n'
  let timer: NodeJS.Timeout | undefined
  try {
    if (request.method === 'PUT' && !setsOnlyLimit(context)) await confirmPartitioning(client, context, false)
    if (isChange) timer = setTimeout(() => err.write(note), slowChangeMs)
    const { body } = await client.ask(request)
    out.write(config.text('output') === 'table' ? formatTable(JSON.parse(body.toString())) : `${body}\n`)
    return exitCode.ok
  } finally {
    clearTimeout(timer)
    client.close()
  }
}

function bucketTable(buckets: readonly BucketResponse[]): string {
  const columns = bucketColumns.map((title) => ({ title: title.toUpperCase() }))
  const table = new Table(columns, Number.POSITIVE_INFINITY)
  const rows = buckets.map((bucket) => bucketCells(bucket).map(printable))
  table.fit(rows)
  return table.header() + table.rows(rows)
}

export const list: Command = (context) =>
  requestAndPrint(context, { path: '/api/v1/buckets' }, ({ buckets }: { buckets: BucketResponse[] }) =>
    bucketTable(withDefaultBucket(buckets)),
  )

export const put: Command = (context) => {
  const { config } = context
  const body = JSON.stringify({
    kind: config.optionalText('kind'),
    n: config.optionalNumber('owners'),
    r: config.optionalNumber('read-quorum'),
    w: config.optionalNumber('write-quorum'),
    rule: config.optionalText('rule'),
    siblingsMax: config.optionalNumber('siblings-max'),
    ttlSeconds: config.optionalNumber('ttl-seconds'),
    maxBytes: config.optionalNumber('max-bytes'),
  })
  const headers = { 'content-type': 'application/json' }
  return requestAndPrint(
    context,
    { method: 'PUT', path: pathOf(context), headers, body },
    (bucket: BucketResponse) => bucketTable([bucket]) + (bucket.warning === undefined ? '' : `${bucket.warning}\n`),
  )
}

export const del: Command = (context) =>
  requestAndPrint(context, { method: 'DELETE', path: pathOf(context) }, () => 'deleted\n')
