import { percentEncode } from '../../keyspace/percent-bytes.js'
import { countOf } from '../../number-text.js'
import { NodeClient } from '../client/node-client.js'
import { type Command, type CommandContext, write } from '../command-context.js'
import { exitCode } from '../exit-code.js'
import { pageText, recordText } from '../output/record-text.js'
import { Table } from '../output/table.js'
import { printable } from '../output/terminal-text.js'
import { boundFlags, linesOf, listPath, pageRecords } from './record-pages.js'

/** Builds the request path for a page of up to `limit` records after `cursor`. */
type PagePath = (limit: number, cursor: string | undefined) => string

/**
 * Fetches the results of a scan or query page by page, and passes each response to `page` until `--limit` is reached.
 * Returns the number of records.
 */
async function eachPage(
  { config }: CommandContext,
  client: NodeClient,
  pagePath: PagePath,
  accept: string,
  page: (body: Buffer, cursor: string | undefined) => Promise<{ records: number; cursor: string | undefined }>,
): Promise<number> {
  const limit = config.optionalNumber('limit') ?? Number.POSITIVE_INFINITY
  let total = 0
  let cursor: string | undefined
  while (total < limit) {
    const path = pagePath(Math.min(pageRecords, limit - total), cursor)
    const { body, headers } = await client.ask({ path, headers: { accept } })
    const done = await page(body, headers['caskade-cursor'] as string | undefined)
    total += done.records
    cursor = done.cursor
    if (cursor === undefined) break
  }
  return total
}

const seconds = (milliseconds: number) =>
  milliseconds > 8.64e15 ? String(milliseconds) : new Date(milliseconds).toISOString().replace(/\.\d+Z/, 'Z')

export const scan: Command = async (context) => {
  const { config } = context
  const keysOnly = config.boolean('keys-only')
  const bounds = boundFlags
    .filter((name) => config.has(name))
    .map((name) => `&${name}=${percentEncode(Buffer.from(config.text(name)))}`)
  const range = bounds.join('') + (config.boolean('reverse') ? '&reverse=true' : '')
  const pagePath: PagePath = (limit, cursor) =>
    listPath(config.optionalText('prefix'), limit, cursor, !keysOnly) + range
  const client = await NodeClient.from(config)
  await printRecords(context, client, pagePath, keysOnly).finally(() => client.close())
  return exitCode.ok
}

/** Prints the records of a key scan or index query in the chosen output format, and returns how many there were. */
export async function printRecords(
  context: CommandContext,
  client: NodeClient,
  pagePath: PagePath,
  keysOnly: boolean,
): Promise<number> {
  const { config, out, err } = context
  const format = config.text('output')
  if (format === 'ndjson') {
    return eachPage(context, client, pagePath, 'application/x-ndjson', async (body, cursor) => {
      await write(out, body)
      return { records: linesOf(body).length, cursor }
    })
  }
  if (format === 'json') {
    let first = true
    await write(out, '[')
    const total = await eachPage(context, client, pagePath, 'application/json', async (body) => {
      const { items, cursor } = pageText(body)
      for (const { start, end } of items) {
        await write(out, first ? '\n' : ',\n')
        await write(out, body.subarray(start, end))
        first = false
      }
      return { records: items.length, cursor }
    })
    await write(out, first ? ']\n' : '\n]\n')
    return total
  }
  const table = new Table(
    [
      { title: 'KEY' },
      { title: 'VERSION', right: true },
      { title: 'EXPIRES' },
      ...(keysOnly ? [] : [{ title: 'VALUE' }]),
    ],
    out.isTTY === true ? out.columns || 80 : Number.POSITIVE_INFINITY,
  )
  let header = true
  const total = await eachPage(context, client, pagePath, 'application/json', async (body) => {
    const { items, cursor } = pageText(body)
    const rows = items.map((slice) => {
      const record = recordText(body, slice)
      const cells = [
        printable(record.key),
        String(record.version),
        record.expiresAt === undefined ? 'never' : seconds(record.expiresAt),
      ]
      if (!keysOnly && record.type !== undefined)
        return [...cells, `(${record.type} with ${countOf(record.size!, 'member')})`]
      return keysOnly
        ? cells
        : [...cells, printable(record.encoding === undefined ? (record.text ?? record.value) : `base64 ${record.text}`)]
    })
    table.fit(rows)
    if (header && rows.length > 0) await write(out, table.header())
    header &&= rows.length === 0
    await write(out, table.rows(rows))
    return { records: items.length, cursor }
  })
  if (err.isTTY === true) err.write(`${countOf(total, 'record')}\n`)
  return total
}
