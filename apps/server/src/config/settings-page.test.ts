// Generates the tables of docs/reference/configuration.md: npm run unit -- settings-page --update
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { type Setting, settingNamed, settings } from './settings.js'

const path = fileURLToPath(new URL('../../../../docs/reference/configuration.md', import.meta.url))
const all: readonly Setting[] = settings
/** The commands that connect to a node. */
const clients = settingNamed.get('url')!.commands

const placeholders = {
  text: 'TEXT',
  path: 'PATH',
  count: 'COUNT\\|auto',
  number: 'NUMBER',
  ratio: 'NUMBER\\|unlimited',
  bytes: 'SIZE',
  port: 'PORT',
  boolean: '',
}

function flagOf({ name, short, type, min = 0 }: Setting) {
  const integer = ['N', 'COUNT'][min]
  const value = typeof type === 'object' ? type.oneOf.join('\\|') : type === 'integer' ? integer : placeholders[type]
  expect(value, name).toBeDefined()
  return `\`${`--${name} ${value}`.trim()}\`${short === undefined ? '' : `, \`-${short}\``}`
}

function defaultOf({ type, default: value, unset = '' }: Setting) {
  if (value === undefined || value === false) return unset
  if (type !== 'bytes') return `\`${value}\``
  const power = [3, 2, 1, 0].find((power) => Number(value) % 1024 ** power === 0)!
  return `\`${Number(value) / 1024 ** power}${['', 'KiB', 'MiB', 'GiB'][power]}\``
}

function commandsOf({ commands }: Setting) {
  const others = [...new Set(commands)].filter((command) => command !== 'server')
  const lacking = clients.filter((command) => !others.includes(command))
  if (lacking.length > clients.length / 2) return others.join(', ')
  const group = lacking.length === 0 ? 'clients' : `clients except ${lacking.join(', ')}`
  return [...others.filter((command) => !clients.includes(command)), group].join(', ')
}

function tableOf(title: string, list: readonly Setting[], lastHeading?: string) {
  const head = ['flag', 'default', 'meaning', lastHeading ?? []].flat()
  const rows = list.map((setting) => [flagOf(setting), defaultOf(setting), setting.help, commandsOf(setting)])
  const [first, ...lines] = [head, ...rows].map((cells) => `| ${cells.slice(0, head.length).join(' | ')} |`)
  return [`### ${title}`, '', first, `${'|---'.repeat(head.length)}|`, ...lines, ''].join('\n').replace(/ {2}/g, ' ')
}

test('the documentation has the current tables of settings', async () => {
  const ofNodes = all.filter(({ commands }) => commands.includes('server'))
  const isShared = ({ commands }: Setting) => commands.length > 1
  const tables = [
    tableOf(
      'Only for nodes',
      ofNodes.filter((setting) => !isShared(setting)),
    ),
    tableOf('For nodes and other commands', ofNodes.filter(isShared), 'also for'),
    tableOf(
      'For other commands',
      all.filter((setting) => !ofNodes.includes(setting)),
      'commands',
    ),
  ]
  const [text] = readFileSync(path, 'utf8').split('### Only for nodes')
  await expect(text + tables.join('\n')).toMatchFileSnapshot(path)
})
