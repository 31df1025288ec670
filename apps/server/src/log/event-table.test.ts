import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { caskade } from '../testing/caskade-process.js'
import { eventsIn, loggedEvents } from '../testing/logged-events.js'
import type { EventRow } from './event-row.js'
import { adviceOf, eventTable, rowOf, sentenceOf } from './event-table.js'
import { hideData } from './log-file.js'

const root = fileURLToPath(new URL('../../../..', import.meta.url))
const rows = Object.values(eventTable).flat()

test('the table has every event that the source logs, and no other', () => {
  const policy = readFileSync(join(root, 'packages/cluster/src/rebalance/recopy-policy.ts'), 'utf8')
  const phases = /readonly phase: (.*)/.exec(policy)![1]!.match(/\w+/g)!
  const logged = loggedEvents(root).flatMap((name) =>
    name.startsWith('recopy-$') ? phases.map((phase) => `recopy-${phase}`) : name,
  )
  expect([...new Set(rows.map(({ event }) => event))].sort()).toEqual(logged.sort())
})

test.each([
  ["sink.event('one', { reason: 'other' })", ['one']],
  ["this.#log?.(\n  'two-words',\n  {})", ['two-words']],
  ["log('bare')", ['bare']],
  ["event('where' in result ? 'one' : 'two', result)", ['one', 'two']],
  ["event(loss === 'tail' ? 'one' : 'two', {})", ['one', 'two']],
  ["onEvent({ level: isBad ? 'error' : 'warn', name: 'one', details })", ['one']],
  ["log('Not a name', {})", ['Not a name']],
  ["// log('comment')\nconsole.log('text')\nlog(event, { reason: 'other' })", []],
])('the search for events finds in %j the names %j', (source, names) => {
  expect(eventsIn(source)).toEqual(names)
})

test('every row can apply, and the last row of an event always does', () => {
  expect(rows.filter((row) => rowOf(row.event, row.when ?? {}) !== row)).toEqual([])
  expect(rows.filter(({ event }) => rowOf(event, {}) === undefined)).toEqual([])
})

test('every warning has a sentence and advice, which an encrypted node does not redact', () => {
  const warnings = rows.filter(({ level }) => level !== 'info')
  expect(warnings.filter(({ text, advice = '' }) => !/ .* /.test(text) || !advice.endsWith('.'))).toEqual([])
  const texts = rows.flatMap((row) => [row.text, adviceOf(row)])
  expect(texts.map((text) => hideData('msg', text))).toEqual(texts)
})

test('"caskade manual" prints the page of each row', async () => {
  for (const page of new Set(rows.flatMap(({ page }) => page ?? [])))
    expect(await caskade(['manual', page]), page).toMatchObject({ code: 0, err: '' })
})

function manualRow(row: EventRow): string {
  const { event, when, level, advice, page, repeats } = row
  const code = (text: string) =>
    text.replace(
      /"(caskade [^"]+)"|(--[a-z-]+(?: sync| optional| 1| \{\w+\})?|(?:n=)?\{\w+\}|__all\S+X|ulimit -n)/g,
      '`$1$2`',
    )
  // A condition is shown if the sentence does not tell the rows of an event apart.
  const conditions = rowOf(event, {})?.text === row.text ? Object.entries(when ?? {}) : []
  const sentence = [
    code(sentenceOf(row, { member: 'N', relay: 'M' })),
    ...conditions.map(([name, value]) => `(\`${name}\` is \`${value}\`)`),
  ].join(' ')
  const action = [advice && code(advice), page && `[Details](../${page})`].filter(Boolean).join(' ')
  return `| \`${event}\`${repeats === 'limited' ? ' †' : ''} | ${level} | ${sentence} | ${action} |`
}

// With --update, this test regenerates the list. test/docs.test.ts checks its links.
test('events.md has the events of the table', async () => {
  const path = join(root, 'docs/reference/events.md')
  const [, before, after] = /^(.*?<!-- Generated from \S+event-table.*?-->).*(<!-- End of .*)$/s.exec(
    readFileSync(path, 'utf8'),
  )!
  const sections = Object.entries(eventTable).map(([title, rows]) =>
    [`## ${title}\n`, '| event | level | meaning | what to do |', '|---|---|---|---|', ...rows.map(manualRow)].join(
      '\n',
    ),
  )
  await expect([before, ...sections, after].join('\n\n')).toMatchFileSnapshot(path)
})
