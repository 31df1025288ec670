import { expect, test } from 'vitest'
import { type Setting, settings } from '../config/settings.js'
import { flagGroups, flagsOf } from './flag-help.js'
import { createProgram } from './program.js'

const all = settings as readonly Setting[]
const shown = (setting: Partial<Setting>) =>
  flagsOf({ name: 'x', type: 'text', help: 'help', commands: [], ...setting })
    .filter(({ hidden }) => !hidden)
    .map(({ flags, description }) => `${flags}: ${description}`)

test('each flag of the server is in exactly one group', () => {
  const names = all.filter(({ commands }) => commands.includes('server')).map(({ name }) => name)
  expect(Object.values(flagGroups).flat().toSorted()).toEqual(names.toSorted())
})

test('server --help shows the groups in their order, each with its flags', () => {
  const program = createProgram({} as never, {}, () => {})
  const help = program.commands.find((command) => command.name() === 'server')!.helpInformation()
  const blocks = help.split('\n\n').filter((block) => /^ {2}--/m.test(block))
  const listed = blocks.map((block) => [block.split('\n')[0], block.match(/(?<=^ {2}--(?:no-)?)(?!no-)[\w-]+/gm)])
  expect(listed).toEqual([...Object.entries(flagGroups), ['Options:', ['config']]])
})

test('each boolean that is not off by default describes its negated flag', () => {
  const booleans = all.filter(({ type }) => type === 'boolean')
  expect(booleans.filter(({ negatedHelp }) => negatedHelp)).toEqual(
    booleans.filter((each) => each.default || each.unset),
  )
})

test.each<[Partial<Setting>, string[]]>([
  [{ type: 'bytes', default: 16 * 2 ** 30 }, ['--x <bytes>: help [16GiB]']],
  [{ type: 'bytes', default: 1536 * 1024 }, ['--x <bytes>: help [1536KiB]']],
  [{ type: 'bytes', default: 100 }, ['--x <bytes>: help [100]']],
  [{ type: 'bytes', default: 0 }, ['--x <bytes>: help [0]']],
  [{ type: 'integer', default: 1024, short: 'n' }, ['-n, --x <integer>: help [1024]']],
  [{ type: { oneOf: ['a', 'b'] }, unset: 'none' }, ['--x <choice>: help (one of a, b) [none]']],
  [{ type: 'boolean', default: false }, ['--x: help']],
  [{ type: 'boolean', default: true, negatedHelp: 'off' }, ['--no-x: off']],
])('the help of %j', (setting, lines) => {
  expect(shown(setting)).toEqual(lines)
})
