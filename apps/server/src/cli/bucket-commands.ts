import { percentEncode } from '../keyspace/percent-bytes.js'
import type { BucketResponse } from '../routing/buckets/bucket-schema.js'
import type { Command, CommandContext } from './command-context.js'
import { exitCode } from './exit-code.js'
import { type HttpRequest, NodeClient } from './node-client.js'
import { Table } from './table.js'
import { printable } from './terminal-text.js'

const pathOf = ({ args }: CommandContext) => `/api/v1/buckets/${percentEncode(Buffer.from(args[0]!))}`

async function requestAndPrint<Body>(
  { config, out }: CommandContext,
  request: HttpRequest,
  formatTable: (response: Body) => string,
) {
  const client = await NodeClient.from(config)
  try {
    const { body } = await client.ask(request)
    out.write(config.text('output') === 'table' ? formatTable(JSON.parse(body.toString())) : `${body}\n`)
    return exitCode.ok
  } finally {
    client.close()
  }
}

/** Shows N, R or W as it is in force, followed by the value that an unfinished change leads to. */
const countCell = (requested: number | undefined, inForce = requested): string =>
  inForce === requested ? String(requested ?? '-') : `${inForce} (then ${requested})`

function bucketTable(buckets: readonly BucketResponse[]): string {
  const columns = ['PREFIX', 'KIND', 'N', 'R', 'W', 'RULE', 'EXPIRY'].map((title) => ({ title }))
  const table = new Table(columns, Number.POSITIVE_INFINITY)
  const rows = buckets.map(({ prefix, kind, state, n, r, w, rule = '-', siblingsMax, ttlSeconds, inForce }) => [
    printable(prefix),
    state === 'active' ? kind : `${kind} (${state})`,
    countCell(n, inForce?.n),
    countCell(r, inForce?.r),
    countCell(w, inForce?.w),
    siblingsMax === undefined ? rule : `${rule} (up to ${siblingsMax})`,
    ttlSeconds === undefined ? '-' : `${ttlSeconds} s`,
  ])
  table.fit(rows)
  return table.header() + table.rows(rows)
}

export const list: Command = (context) =>
  requestAndPrint(context, { path: '/api/v1/buckets' }, ({ buckets }: { buckets: BucketResponse[] }) =>
    bucketTable([...buckets, { prefix: '(default)', kind: 'strong', state: 'active' }]),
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
  })
  const headers = { 'content-type': 'application/json' }
  return requestAndPrint(context, { method: 'PUT', path: pathOf(context), headers, body }, (bucket: BucketResponse) =>
    bucketTable([bucket]),
  )
}

export const del: Command = (context) =>
  requestAndPrint(context, { method: 'DELETE', path: pathOf(context) }, () => 'deleted\n')
