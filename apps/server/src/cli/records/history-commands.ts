import { setTimeout as sleep } from 'node:timers/promises'
import type { HistoryStatus, PublicationStatus } from '@caskade/engine'
import { durationOf } from '@caskade/loadgen/internal'
import { percentEncode } from '../../keyspace/percent-bytes.js'
import { clockText, countOf, historyText, unpublishedText } from '../../number-text.js'
import { type HttpRequest, NodeClient } from '../client/node-client.js'
import type { Command, CommandContext } from '../command-context.js'
import { CliError, ConnectionError, type ExitCode, exitCode } from '../exit-code.js'
import { pageText, type RecordText, recordText } from '../output/record-text.js'
import { printable } from '../output/terminal-text.js'
import { looseInstantOf, timeAdvice } from '../typed-time.js'

const path = '/api/v1/history'
const retryMs = 500

export const status: Command = (context) => show(context, { path })

export const off: Command = (context) => show(context, { method: 'DELETE', path })

export const on: Command = (context) => {
  const { config } = context
  const keep = config.optionalText('keep-for')
  const keepMs = keep && durationOf(keep)
  if (keep !== undefined && !keepMs)
    throw new CliError(
      exitCode.usage,
      `--keep-for must be a time such as 90s, 10m, 12h or 7d, got ${JSON.stringify(keep)}`,
    )
  const body = JSON.stringify({ keepMs, bytesMax: config.optionalNumber('keep-bytes') })
  return show(context, { method: 'PUT', path, headers: { 'content-type': 'application/json' }, body })
}

async function show({ config, out }: CommandContext, request: HttpRequest): Promise<ExitCode> {
  using client = await NodeClient.from(config)
  const { body } = await client.ask(request)
  const history: HistoryStatus = JSON.parse(body.toString())
  if (config.text('output') !== 'table') out.write(`${body}\n`)
  else if (!history.isOn) out.write('history is off\n')
  else
    out.write(
      `history is on: ${historyText(history)}\noldest cursor  ${history.oldest}\nnewest cursor  ${history.newest}\n${publicationLine(history.multiMaster)}`,
    )
  return exitCode.ok
}

function publicationLine(status: PublicationStatus | undefined): string {
  if (status === undefined) return ''
  const { unpublishedMs, unreachableNodes } = status
  const unknown = unreachableNodes === 0 ? '' : `, not counting ${countOf(unreachableNodes, 'unreachable node')}`
  return `multi-master   ${unpublishedText(unpublishedMs)}${unknown}\n`
}

/** Parses a date or time. It needs a zone, unless the local time is UTC. */
function timeOf(text: string): number {
  const { ms = 0, hasZone } = looseInstantOf(text) ?? {}
  if (ms <= 0)
    throw new CliError(
      exitCode.usage,
      '--since must be a cursor, an age such as 10m, a time such as 2027-01-31T12:00Z, or snapshot, got ' +
        `${JSON.stringify(text)}${timeAdvice(text)}`,
    )
  const day = text.trim().slice(0, 10)
  if (!hasZone && new Date(ms).getTimezoneOffset() !== 0)
    throw new CliError(
      exitCode.usage,
      `--since has no time zone, and may mean local time or UTC: write ${day}T12:00Z or ${day}T12:00+01:00, for example`,
    )
  return ms
}

/** Converts `--since` to the node's `since` parameter: a cursor, a Unix time in milliseconds, or `snapshot`. */
async function sinceOf({ config, err }: CommandContext, client: NodeClient): Promise<string | undefined> {
  const given = config.optionalText('since')
  if (given === undefined || /^(snapshot|\d{5,}(-\d+)?)$/.test(given)) return given
  const agoMs = durationOf(given)
  if (agoMs === undefined) return String(timeOf(given))
  const history = await client.json<HistoryStatus>(path)
  if (!history.isOn) return undefined
  if (agoMs < history.keptMs) return String(Number.parseInt(history.newest, 10) - agoMs)
  err.write(`the history begins at ${new Date(Number.parseInt(history.oldest, 10)).toISOString()}\n`)
  return history.oldest
}

interface Change {
  type: string
  cursor: string
  gte?: unknown
  lt?: unknown
  collection?: string
  context?: string
  siblings?: unknown[]
  error?: { code: string; message: string }
}

function changeText({ type, cursor, gte, lt, collection, context, siblings }: Change, line: string): string {
  const start = `${cursor === 'snapshot' ? cursor : clockText(Number.parseInt(cursor, 10))}  ${type}`
  if (type === 'reset') return `${start}  changes may be missing here: read all records again`
  if (type === 'clear') return printable(`${start}  from ${JSON.stringify(gte)} to ${JSON.stringify(lt) ?? 'the end'}`)
  const bytes = Buffer.from(line)
  const record = recordText(bytes, { start: 0, end: bytes.length, kind: 'other' })
  const head = `${start}  ${record.key}`
  if (collection !== undefined) return printable(`${head}  (${collection})`)
  if (siblings === undefined) return printable(type === 'put' ? `${head}  ${valueText(record)}` : head)
  const values = pageText(bytes, 'siblings').items.map((slice) => `  ${valueText(recordText(bytes, slice))}`)
  return [`${head}  ${values.length} siblings, to replace with --context ${context}`, ...values]
    .map(printable)
    .join('\n')
}

const valueText = ({ value, text, encoding }: RecordText): string => (encoding ? `base64 ${text}` : (text ?? value))

/** Prints the change stream. If the connection drops, reconnects and resumes after the last printed change. */
export const watch: Command = async (context) => {
  const { config, out, err } = context
  const isTable = config.text('output') === 'table'
  const prefix = percentEncode(Buffer.from(config.optionalText('prefix') ?? ''))
  let remaining = config.optionalNumber('limit') ?? Number.POSITIVE_INFINITY
  const controller = new AbortController()
  using client = await NodeClient.from(config)
  let since = await sinceOf(context, client)
  const stream: { state: 'new' | 'reading' | 'waiting' } = { state: 'new' }
  const onLine = (line: string) => {
    // Skip incomplete lines, which a dropped connection can leave at the end.
    if (controller.signal.aborted || !/(,"last":(true|false)|"\})\}$/.test(line)) return
    const change: Change = JSON.parse(line)
    const { type, cursor, error } = change
    if (error !== undefined) return controller.abort(new CliError(exitCode.failed, `${error.message} (${error.code})`))
    ;[since, stream.state] = [cursor, 'reading']
    if (!isTable) out.write(`${line}\n`)
    else if (type !== 'progress') out.write(`${changeText(change, line)}\n`)
    if (type !== 'progress' && --remaining === 0) controller.abort()
  }
  const multiMaster = config.isGiven('multi-master') ? `&multiMaster=${config.boolean('multi-master')}` : ''
  while (remaining > 0) {
    const path = `/api/v1/changes?prefix=${prefix}${multiMaster}${since === undefined ? '' : `&since=${since}`}`
    await client
      .ask({ path, onLine, signal: controller.signal, accept: stream.state === 'new' ? [] : [503] })
      .catch((error) => {
        if (!controller.signal.aborted && (stream.state === 'new' || !(error instanceof ConnectionError))) throw error
      })
    if (controller.signal.reason instanceof CliError) throw controller.signal.reason
    if (remaining === 0) break
    if (since === 'snapshot')
      throw new ConnectionError('the connection was closed during the snapshot: run the command again')
    if (stream.state === 'reading') err.write(`the connection was closed: trying to resume after ${since}\n`)
    stream.state = 'waiting'
    await sleep(retryMs)
  }
  return exitCode.ok
}
