import { setTimeout as sleep } from 'node:timers/promises'
import type { Option } from 'commander'
import { describe, expect, test } from 'vitest'
import { settingNamed } from '../config/settings.js'
import { ImportWindow } from './files/import-window.js'
import { Table } from './output/table.js'
import { printable } from './output/terminal-text.js'
import { createProgram } from './program.js'

describe('several batches at once', () => {
  const position = (lines: number) => ({ records: lines, line: lines })

  test('batches with the same key wait for each other, and `acknowledged` for the slowest batch', async () => {
    const window = new ImportWindow(4, position(0))
    const finish: (() => void)[] = []
    const started: string[] = []
    const add = (name: string, keys: string[], end: number) =>
      window.add(new Set(keys), position(end), () => {
        started.push(name)
        return new Promise<void>((resolve) => finish.push(resolve))
      })
    await add('first', ['a', 'b'], 1)
    await add('second', ['c'], 2)
    const third = add('third', ['b'], 3)
    await sleep(1)
    expect(started).toEqual(['first', 'second'])
    finish[1]!()
    await sleep(1)
    expect(window.acknowledged).toEqual(position(0))
    finish[0]!()
    await third
    expect(started).toEqual(['first', 'second', 'third'])
    expect(window.acknowledged).toEqual(position(2))
    finish[2]!()
    await window.finish()
    expect(window.acknowledged).toEqual(position(3))
  })

  test('at most `flightsMax` batches; a failure leaves `acknowledged` before it', async () => {
    const window = new ImportWindow(2, position(0))
    let running = 0
    let most = 0
    const send = async () => {
      most = Math.max(most, ++running)
      await sleep(2)
      running--
    }
    for (let i = 1; i <= 6; i++) await window.add(new Set([`k${i}`]), position(i), send)
    await window.finish()
    expect(most).toBe(2)
    await window.add(new Set(['x']), position(7), () => Promise.reject(new Error('refused')))
    await window.add(new Set(['y']), position(8), send).catch(() => {})
    await expect(window.finish()).rejects.toThrow('refused')
    expect(window.acknowledged).toEqual(position(6))
  })
})

test('columns are aligned, and long lines are cut', () => {
  const table = new Table([{ title: 'KEY' }, { title: 'N', right: true }, { title: 'VALUE' }], 20)
  const rows = [
    ['a', '1', 'x'],
    ['long-key', '1000', 'a value that does not fit'],
  ]
  table.fit(rows)
  expect(table.header() + table.rows(rows)).toBe('KEY          N  VAL…\na            1  x\nlong-key  1000  a v…\n')
  expect(printable('a\nb\x1b[2J\u0085\u2028')).toBe('a\\nb\\x1b[2J\\x85\\u2028')
})

test('every flag of every command is a setting', () => {
  const program = createProgram({ out: process.stdout, err: process.stderr, input: process.stdin }, {}, () => {})
  const commands = program.commands.flatMap((command) => (command.commands.length > 0 ? command.commands : [command]))
  expect(commands.length).toBeGreaterThan(10)
  for (const command of commands)
    for (const option of command.options as Option[]) {
      const name = option.long!.replace(/^--(?:no-)?/, '')
      if (name !== 'config' && option.long !== '--no-config')
        expect(
          settingNamed.has(name) || settingNamed.has(option.long!.slice(2)),
          `${command.name()} ${option.long}`,
        ).toBe(true)
    }
})
