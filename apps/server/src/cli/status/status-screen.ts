import { styleText } from 'node:util'
import { progressText, transferText } from '../../admin/live/transfer-tracker.js'
import { keyText, type RankedKey, type Update } from '../../admin/live/update.js'
import { bytesText, clockText, countText, latencyText } from '../../number-text.js'
import { kindNames } from '../../routing/request/operation-kinds.js'
import { Table } from '../output/table.js'
import { printable } from '../output/terminal-text.js'

export interface Screen {
  url: string
  /** The most recent updates, oldest first. */
  updates: readonly Update[]
  /** The connection error, while no updates arrive. */
  problem: string | undefined
  columns: number
  rows: number
  hasColors: boolean
}

type Style = 'bold' | 'dim' | 'green' | 'yellow' | 'red' | 'cyan'
type Line = [text: string, style?: Style]

const styleOf = { good: 'green', warning: 'yellow', bad: 'red' } as const

/**
 * Renders the screen of `caskade status --watch`. Lines that do not fit the terminal are dropped, so the least
 * important come last.
 */
export function screenLines({ url, updates, problem, columns, rows, hasColors }: Screen): string[] {
  const latest = updates.at(-1)
  const wrapped = (text: string, style?: Style) =>
    Array.from(
      text.matchAll(new RegExp(`\\S.{0,${Math.max(0, columns - 1)}}(?= |$)|\\S+`, 'g')),
      ([line]): Line => [line, style],
    )
  const right = `${latest === undefined ? '' : clockText(latest.at)}  q: quit`
  const sections: Line[][] = [[[`Caskade  ${url}  `.padEnd(columns - right.length) + right, 'bold']]]
  if (problem !== undefined) sections.push(wrapped(`Trying again: ${problem}`, 'red'))
  else if (latest !== undefined)
    sections.push(
      [
        ...wrapped(latest.health.sentences.join(' '), styleOf[latest.health.level]),
        ...latest.transfers.flatMap((each) => wrapped(`${transferText(each)}: ${progressText(each)}`, 'cyan')),
      ],
      fitColumns(nodeLines(latest), columns),
      operationLines(updates),
      [
        ...keyLine('Hot keys', latest.hotKeys, (amount) => `${countText(amount)}/s`),
        ...keyLine('Big keys', latest.bigKeys, bytesText),
      ],
      latest.changes.slice(0, 4).map(({ at, text, level }) => [`${clockText(at)}  ${text}`, styleOf[level]]),
      latest.warnings.flatMap(({ at, node, text, advice }) => [
        ...wrapped(`${clockText(at)}  Node ${node}: ${text}`),
        ...wrapped(advice, 'dim'),
      ]),
    )
  return sections
    .flatMap((section): Line[] => (section.length === 0 ? [] : [[''], ...section]))
    .slice(1, rows + 1)
    .map(([text, style]) => {
      const safe = printable(text)
      const line = safe.length > columns ? `${safe.slice(0, columns - 1)}…` : safe
      return style === undefined || !hasColors ? line : styleText(style, line, { validateStream: false })
    })
}

/** Renders a table in which the columns from `firstRight` to `lastRight` are right-aligned. */
function table(titles: string[], [firstRight, lastRight]: [number, number], rows: string[][]): Line[] {
  const columns = titles.map((title, i) => ({ title, right: i >= firstRight && i <= lastRight }))
  const text = new Table(columns, Number.POSITIVE_INFINITY)
  text.fit(rows)
  return [[text.header().trimEnd(), 'dim'], ...rows.map((row): Line => [text.rows([row]).trimEnd()])]
}

/** Leaves out the columns of a table that do not fit completely. */
function fitColumns(lines: Line[], width: number): Line[] {
  let end = width
  while (end > 0 && lines.some(([text]) => text.slice(end, end + 2).trim() !== '')) end--
  return lines.map(([text, style]) => [text.slice(0, end), style])
}

const textOrDash = (value: number | undefined, text: (value: number) => string) =>
  value === undefined ? '–' : text(value)

// Spaces in the titles set minimum widths, so that the columns do not shift when the numbers change.

function nodeLines({ nodes }: Update): Line[] {
  return table(
    [
      'NODE',
      'STATE',
      'LEADS',
      'COPIES',
      '  OPS/S',
      '  MEMORY',
      '    DISK',
      '    FREE',
      'TO COMPACT',
      '   CACHE',
      'ZONE',
      'HTTP',
    ],
    [2, 9],
    nodes.map(({ node, state, leads, leaderless = 0, holds, perSecond, residentMemoryBytes, storage, zone, http }) => [
      String(node),
      state,
      ...[leads - leaderless, holds, perSecond].map((count) => textOrDash(count, countText)),
      ...[
        storage && residentMemoryBytes,
        storage?.diskBytes,
        storage?.disk?.freeBytes,
        storage?.details['lsm.debtBytes'],
        storage?.details['lsm.cache.bytes'],
      ].map((bytes) => textOrDash(bytes, bytesText)),
      zone || '–',
      http ?? '–',
    ]),
  )
}

function operationLines(updates: readonly Update[]): Line[] {
  const { byKind, errorsPerSecond } = updates.at(-1)!
  const trend = (read: (update: Update) => number) => {
    const values = updates.map(read)
    const most = Math.max(1, ...values)
    return values.map((value) => ' ▁▂▃▄▅▆'[Math.ceil(6 * (value / most))]).join('')
  }
  return table(
    ['OPERATIONS', 'PER SECOND', 'MEDIAN', '   P99', 'TREND'],
    [1, 3],
    [
      ...byKind.map(({ perSecond, p50Us, p99Us }, i) => [
        kindNames[i]!,
        countText(perSecond),
        latencyText(p50Us),
        latencyText(p99Us),
        trend((each) => each.byKind[i]!.perSecond),
      ]),
      ['Errors', countText(errorsPerSecond), '', '', trend((each) => each.errorsPerSecond)],
    ],
  )
}

function keyLine(title: string, keys: readonly RankedKey[], text: (amount: number) => string): Line[] {
  const shown = keys.slice(0, 3).map(({ key, amount }) => `${keyText(key)} (${text(amount)})`)
  return keys.length === 0 ? [] : [[`${title}  ${shown.join(', ')}`]]
}
