import { setTimeout as sleep } from 'node:timers/promises'
import { bucketCells, bucketColumns, moveText, withDefaultBucket } from '../../admin/bucket-text.js'
import { percentEncode } from '../../keyspace/percent-bytes.js'
import { countOf, countText } from '../../number-text.js'
import type { BucketResponse, MovePlan } from '../../routing/buckets/bucket-schema.js'
import { nodeAccess } from '../client/node-address.js'
import { NodeClient } from '../client/node-client.js'
import type { Command, CommandContext } from '../command-context.js'
import { CliError, type ExitCode, exitCode } from '../exit-code.js'
import { Table } from '../output/table.js'
import { printable } from '../output/terminal-text.js'
import { confirmPartitioning } from './partitioning.js'

const slowChangeMs = 10_000
const pollMs = 200
const lineEveryMs = 10_000

const deleted = { success: true } as const
type ChangeResult = BucketResponse | typeof deleted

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

function bucketTable(buckets: readonly BucketResponse[]): string {
  const columns = bucketColumns.map((title) => ({ title: title.toUpperCase() }))
  const table = new Table(columns, Number.POSITIVE_INFINITY)
  const rows = buckets.map((bucket) => bucketCells(bucket).map(printable))
  table.fit(rows)
  return table.header() + table.rows(rows)
}

function print<Body>({ config, out }: CommandContext, body: Body, formatTable: (body: Body) => string): void {
  out.write(config.text('output') === 'table' ? formatTable(body) : `${JSON.stringify(body)}\n`)
}

const lines = (texts: readonly string[]): string => texts.map((text) => `${printable(text)}\n`).join('')

const planText = ({ keys, problems, notes }: MovePlan): string =>
  lines(
    problems.length > 0
      ? ['The keys cannot move:', ...problems.map((problem) => `  ${problem}`)]
      : [`${countOf(keys, 'key')} would move.`, ...notes],
  )

function resultText(result: ChangeResult): string {
  if ('success' in result) return 'deleted\n'
  const { prefix, move, warning } = result
  const moving = move && [moveText(prefix, move), 'To follow the move, repeat the command with --wait.']
  return bucketTable([result]) + lines([...(warning === undefined ? [] : [warning]), ...(moving ?? [])])
}

/** Creates or changes a bucket, or without `settings`, deletes it. */
async function change(context: CommandContext, settings: object | undefined): Promise<ExitCode> {
  const { config, err } = context
  const path = pathOf(context)
  const isDryRun = config.boolean('dry-run')
  // There is no timeout, because the node may have to search a large bucket.
  const client = new NodeClient({ ...(await nodeAccess(config)), timeoutMs: 0 })
  const note = 'Waiting for the node. Checking the keys of a large bucket can take minutes.\n'
  let timer: NodeJS.Timeout | undefined
  try {
    if (settings !== undefined && !setsOnlyLimit(context)) await confirmPartitioning(client, context, isDryRun)
    timer = setTimeout(() => err.write(note), slowChangeMs)
    if (isDryRun) {
      const plan = await client.json<MovePlan>('/api/v1/bucket-plans', { prefix: context.args[0] ?? '', settings })
      print(context, plan, planText)
      return plan.problems.length > 0 ? exitCode.failed : exitCode.ok
    }
    const content = settings && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(settings) }
    const { status, body } = await client.ask({ method: settings ? 'PUT' : 'DELETE', path, ...content })
    clearTimeout(timer)
    const result: ChangeResult =
      status === 202 ? ((await bucketAt(client, path)) ?? deleted) : JSON.parse(body.toString())
    const isMoving = 'move' in result
    if (isMoving) err.write(lines(result.move!.notes))
    print(context, isMoving && config.boolean('wait') ? await waitForMove(context, path, result) : result, resultText)
    return exitCode.ok
  } finally {
    clearTimeout(timer)
    client.close()
  }
}

async function bucketAt(client: NodeClient, path: string): Promise<BucketResponse | undefined> {
  const { status, body } = await client.ask({ path, accept: [404] })
  return status === 404 ? undefined : JSON.parse(body.toString())
}

/** Shows the progress of a bucket's move, and resolves to its result. Throws if the move has been reversed. */
async function waitForMove(
  { config, err }: CommandContext,
  path: string,
  begun: BucketResponse,
): Promise<ChangeResult> {
  const client = new NodeClient({ ...(await nodeAccess(config)), timeoutMs: config.number('timeout-ms') })
  const goalOf = (bucket: BucketResponse | undefined): string =>
    bucket === undefined || bucket.move?.deletesBucket ? '' : `${bucket.kind} ${bucket.rule} ${bucket.siblingsMax}`
  let shown = { atMs: performance.now(), problem: begun.move!.problem }
  try {
    for (;;) {
      await sleep(pollMs)
      const bucket = await bucketAt(client, path)
      if (err.isTTY === true) err.write('\r\x1b[K')
      if (goalOf(bucket) !== goalOf(begun)) throw new CliError(exitCode.failed, 'another request has reversed the move')
      if (bucket?.move === undefined) return bucket ?? deleted
      const { problem, keysMoved, keysTotal } = bucket.move
      if (problem !== shown.problem || (err.isTTY !== true && performance.now() - shown.atMs >= lineEveryMs)) {
        err.write(lines([moveText(bucket.prefix, bucket.move)]))
        shown = { atMs: performance.now(), problem }
      } else if (err.isTTY === true) err.write(`${countText(keysMoved)} of about ${countOf(keysTotal, 'key')} moved`)
    }
  } finally {
    client.close()
  }
}

export const list: Command = async (context) => {
  const { config } = context
  const client = new NodeClient({ ...(await nodeAccess(config)), timeoutMs: config.number('timeout-ms') })
  const body = await client.json<{ buckets: BucketResponse[] }>('/api/v1/buckets').finally(() => client.close())
  print(context, body, ({ buckets }) => bucketTable(withDefaultBucket(buckets)))
  return exitCode.ok
}

export const put: Command = (context) => {
  const { config } = context
  return change(context, {
    kind: config.optionalText('kind'),
    n: config.optionalNumber('owners'),
    r: config.optionalNumber('read-quorum'),
    w: config.optionalNumber('write-quorum'),
    rule: config.optionalText('rule'),
    siblingsMax: config.optionalNumber('siblings-max'),
    ttlSeconds: config.optionalNumber('ttl-seconds'),
    maxBytes: config.optionalNumber('max-bytes'),
  })
}

export const del: Command = (context) => change(context, undefined)
