import { setTimeout as sleep } from 'node:timers/promises'
import type { IndexStatus } from '@caskade/engine'
import { asJson } from '../../keyspace/json-argument.js'
import { countOf, countText } from '../../number-text.js'
import { NodeClient } from '../client/node-client.js'
import type { Command, CommandContext } from '../command-context.js'
import { CliError, type ExitCode, exitCode } from '../exit-code.js'
import { Table } from '../output/table.js'
import { printable } from '../output/terminal-text.js'
import { boundFlags } from './record-pages.js'
import { printRecords } from './scan.js'

const pollMs = 200
/** Maximum number of keys that `index check` lists for each kind of mismatch. */
const shownMax = 20

function pathOf({ args: [name] }: CommandContext): string {
  // Validate the index name here, because an invalid name would make the URL match no endpoint, or an unrelated one.
  if (!/^[\w-][\w.-]*$/.test(name!))
    throw new CliError(
      exitCode.usage,
      'the index name must have only letters, digits, "_", "-" and ".", and must not begin with "."',
    )
  return `/api/v1/indexes/${name}`
}

const withClient =
  (run: (context: CommandContext, client: NodeClient) => Promise<ExitCode>): Command =>
  async (context) => {
    const client = await NodeClient.from(context.config)
    return run(context, client).finally(() => client.close())
  }

function print({ config, out }: CommandContext, response: object, tableText: string): ExitCode {
  out.write(config.text('output') === 'table' ? tableText : `${JSON.stringify(response)}\n`)
  return exitCode.ok
}

/** On a terminal, shows a progress line that replaces the previous one. */
function showProgress({ err }: CommandContext, line: string): void {
  if (err.isTTY === true) err.write(`\r${line}\x1b[K`)
}

function indexTable(indexes: readonly IndexStatus[]): string {
  const columns = ['NAME', 'PREFIX', 'PATHS', 'STATE', 'SKIPPED'].map((title) => ({ title }))
  const table = new Table(columns, Number.POSITIVE_INFINITY)
  const rows = indexes.map(({ name, prefix, paths, isReady, isOutdated, scanned = 0, problem, skipped }) => [
    name,
    printable(prefix || '(all)'),
    printable(paths.join(' ')),
    isReady
      ? `ready${isOutdated ? ', awaits its upgrade' : ''}`
      : `building: ${problem?.message ?? countOf(scanned, 'record')}`,
    Object.entries({
      'long arrays': skipped.longArrays,
      'two arrays': skipped.twoArrays,
      'long keys': skipped.longKeys,
      'no entry': skipped.unmatched ?? 0,
    })
      .filter(([, count]) => count > 0)
      .map(([reason, count]) => `${countText(count)} with ${reason}`)
      .join(', ') || '-',
  ])
  table.fit(rows)
  const hints = indexes.map(({ name, hint }) => (hint === undefined ? '' : `${name}: ${printable(hint)}\n`))
  const builds = indexes.flatMap(({ name, buildingNodes = [] }) =>
    buildingNodes.map(
      ({ node, scanned, problem }) =>
        `${name}: node ${node} is building its entries: ${printable(problem?.message ?? countOf(scanned, 'record'))}\n`,
    ),
  )
  return table.header() + table.rows(rows) + [...hints, ...builds].join('')
}

export const list: Command = withClient(async (context, client) => {
  const response = await client.json<{ indexes: IndexStatus[] }>('/api/v1/indexes')
  return print(context, response, indexTable(response.indexes))
})

export const put: Command = withClient(async (context, client) => {
  const path = pathOf(context)
  const body = JSON.stringify({ prefix: context.config.optionalText('prefix'), paths: context.args.slice(1) })
  const response = await client.ask({ method: 'PUT', path, headers: { 'content-type': 'application/json' }, body })
  let status: IndexStatus = JSON.parse(response.body.toString())
  while (!status.isReady) {
    if (status.problem !== undefined)
      throw new CliError(exitCode.failed, `${status.problem.message} (${status.problem.code}). The node keeps trying`)
    showProgress(
      context,
      `${countOf(status.scanned ?? 0, 'record')} indexed. After Ctrl-C the node keeps building the index.`,
    )
    await sleep(pollMs)
    status = await client.json(path)
  }
  showProgress(context, '')
  return print(context, status, indexTable([status]))
})

export const del: Command = withClient(async (context, client) => {
  await client.ask({ method: 'DELETE', path: pathOf(context) })
  return print(context, { success: true }, 'deleted\n')
})

interface CheckStep {
  records: number
  entries: number
  missing: unknown[]
  extra: unknown[]
  unindexed?: Record<string, number>
  cursor?: string
}

export const check: Command = withClient(async (context, client) => {
  const all = { records: 0, entries: 0, missing: 0, extra: 0, missingKeys: [] as unknown[], extraKeys: [] as unknown[] }
  const unindexed: Record<string, number> = {}
  for (let query: string | undefined = ''; query !== undefined;) {
    const step: CheckStep = await client.json(`${pathOf(context)}/check${query}`)
    all.records += step.records
    all.entries += step.entries
    for (const [reason, count] of Object.entries(step.unindexed ?? {}))
      unindexed[reason] = (unindexed[reason] ?? 0) + count
    for (const kind of ['missing', 'extra'] as const) {
      all[`${kind}Keys`].push(...step[kind].slice(0, Math.max(0, shownMax - all[kind])))
      all[kind] += step[kind].length
    }
    showProgress(context, `${countText(all.records + all.entries)} records and entries compared`)
    query = step.cursor && `?cursor=${step.cursor}`
  }
  showProgress(context, '')
  const isIntact = all.missing + all.extra === 0
  const lines = [
    `Records: ${countText(all.records)}. Entries: ${countText(all.entries)}.`,
    ...Object.entries(unindexed).map(
      ([reason, count]) => `${countOf(count, 'record')} without an entry: ${printable(reason)}`,
    ),
    ...all.missingKeys.map((key) => `lacks an entry: ${JSON.stringify(key)}`),
    ...all.extraKeys.map((key) => `has a wrong entry: ${JSON.stringify(key)}`),
    isIntact
      ? 'The index matches the records.'
      : `Missing entries: ${all.missing}. Wrong entries: ${all.extra}. Drop the index, and create it again.`,
  ]
  print(context, { ...all, unindexed }, `${lines.join('\n')}\n`)
  return isIntact ? exitCode.ok : exitCode.failed
})

export const query: Command = withClient(async (context, client) => {
  const { config, args } = context
  const parameters = new URLSearchParams({ eq: `[${args.slice(1).map(asJson)}]` })
  for (const name of boundFlags) {
    const bound = config.optionalText(name)
    if (bound !== undefined) parameters.set(name, asJson(bound))
  }
  const start = config.optionalText('starts-with')
  if (start !== undefined) parameters.set('startsWith', JSON.stringify(start))
  if (config.boolean('reverse')) parameters.set('reverse', 'true')
  const pagePath = (limit: number, cursor: string | undefined) =>
    `${pathOf(context)}/records?${parameters}&limit=${limit}${cursor === undefined ? '' : `&cursor=${cursor}`}`
  const total = await printRecords(context, client, pagePath, false)
  // Ask the node to diagnose the query if it found nothing, or if it has range bounds: a bound of the wrong JSON type
  // can also match too many records.
  if (total === 0 || boundFlags.some((name) => parameters.has(name))) {
    // Ignore failures: the records are already printed.
    const response = await client
      .json<{ hint?: string }>(`${pagePath(1, undefined)}&explain=true`)
      .catch(() => undefined)
    const shell = response?.hint?.endsWith('with quotes') ? ` (in a shell: '"…"')` : ''
    if (response?.hint !== undefined) context.err.write(`hint: ${printable(response.hint)}${shell}\n`)
  }
  return exitCode.ok
})
