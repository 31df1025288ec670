import type { Command } from '../redis/command.js'
import type { CommandTable } from '../redis/commands/command-table.js'

/** Redis's reply to COMMAND DOCS, by full command name. */
export type CommandDocs = Record<string, { group: string; subcommands?: CommandDocs }>

const code = (name: string) => `\`${name.replace('|', ' ').toUpperCase()}\``

const withSubcommands = (name: string, subcommands: readonly string[]) =>
  subcommands.length === 0
    ? code(name)
    : `${code(name)} (${subcommands.map((full) => code(full.split('|')[1]!)).join(' ')})`

/** Groups the texts by key, and joins each group with spaces. */
function joined(pairs: readonly (readonly [key: string, text: string])[]): [string, string][] {
  const texts = new Map<string, string>()
  for (const [key, text] of pairs) texts.set(key, texts.has(key) ? `${texts.get(key)} ${text}` : text)
  return [...texts]
}

const table = (head: string, rows: readonly string[][]) =>
  [head, '|---|---|', ...rows.map((row) => `| ${row.join(' | ')} |`)].join('\n')

/** Generates the command tables of docs/reference/resp.md. */
export function commandPage({ all, numbered }: CommandTable, redisDocs: CommandDocs): string {
  const namesOf = (commands: readonly Command[] = []) => commands.map(({ fullName }) => fullName)
  const known = new Set(namesOf(numbered))
  const working = joined(all.map(({ group, name, children }) => [group, withSubcommands(name, namesOf(children?.all))]))
  const differing = joined(
    numbered.flatMap(({ differs, fullName }) => (differs ? [[differs, code(fullName)] as const] : [])),
  )
  const missing = Object.entries(redisDocs).flatMap(([name, { group, subcommands = {} }]): [string, string][] => {
    if (!known.has(name)) return [[group, code(name)]]
    const unknown = Object.keys(subcommands).filter((full) => !known.has(full))
    return unknown.length === 0 ? [] : [[group, withSubcommands(name, unknown.sort())]]
  })
  return [
    '### What works',
    table('| Group | Commands |', working),
    '### What differs',
    table(
      '| Command | Behavior |',
      differing.map(([text, names]) => [names, text]),
    ),
    '### What does not work',
    'These Redis 7.2 commands return `-ERR unknown command …` or `-ERR unknown subcommand …`.',
    table('| Group | Commands |', joined(missing.sort())),
  ].join('\n\n')
}
