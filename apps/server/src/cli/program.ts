import { nearestName } from '@caskade/engine/internal'
import { Command, type CommanderError } from 'commander'
import { loadConfig } from '../config/load-config.js'
import { type Setting, settingNamed, settings, variableOf } from '../config/settings.js'
import { version } from '../version.js'
import { checkEncoding } from './argument-encoding.js'
import type { CommandContext } from './command-context.js'
import { type CommandDefinition, commandDefinitions } from './commands.js'
import { type ExitCode, exitCode } from './exit-code.js'
import { flagGroups, flagsOf } from './flag-help.js'
import { helpSections } from './help-sections.js'
import { escapingOutput, printable } from './output/terminal-text.js'

export type ProgramStreams = Pick<CommandContext, 'out' | 'err' | 'input' | 'parent'>

const camelCase = (name: string) => name.replace(/-(.)/g, (_match, letter: string) => letter.toUpperCase())

/** Adds the flags of a command's settings. Those of the server, which has the most, are grouped by topic. */
function addFlags(command: Command, { name }: CommandDefinition): void {
  const own = (settings as readonly Setting[]).filter(
    ({ commands }) => commands.includes(name) || name === 'config print',
  )
  const groups = name === 'server' || name === 'config print' ? Object.entries(flagGroups) : []
  const ungrouped = new Map(own.map((setting) => [setting.name, setting]))
  for (const [heading, names] of groups)
    for (const each of names) {
      for (const flag of flagsOf(ungrouped.get(each)!)) command.addOption(flag.helpGroup(heading))
      ungrouped.delete(each)
    }
  for (const flag of [...ungrouped.values()].flatMap(flagsOf)) command.addOption(flag)
}

/** Removes the value from the parser's error for an unknown `--name=value`, because it may be a password. */
function withoutFlagValue(error: string): string {
  const name = /^error: unknown option '--([^=']*)=/.exec(error)?.[1]
  if (name === undefined) return error
  const nearest = nearestName(name, settingNamed.keys())
  return `error: unknown option '--${name}'\n${nearest && nearest !== name ? `(Did you mean --${nearest}?)\n` : ''}`
}

function typedFlags(command: Command): Record<string, unknown> {
  const typed = command.optsWithGlobals<Record<string, unknown>>()
  return Object.fromEntries(
    settings.map(({ name }) => [name, typed[camelCase(name)]] as const).filter(([, value]) => value !== undefined),
  )
}

const variablesHelp = (definition: CommandDefinition) => {
  const names = settings.filter(({ commands }) => (commands as readonly string[]).includes(definition.name))
  const last = names.at(-1)
  const example = last === undefined ? '' : `, --${last.name} as ${variableOf(last.name)}`
  return `\nEvery flag can also be a variable or a key of the config file (--config FILE)${example}.\n`
}

/** Builds the command-line parser. It calls `finish` with the exit code of the command that ran. */
export function createProgram(
  streams: ProgramStreams,
  environment: Readonly<Record<string, string | undefined>>,
  finish: (code: ExitCode) => void,
  definitions = commandDefinitions,
  onLoaded?: () => void,
): Command {
  const program = new Command('caskade')
    .description('A key-value store that speaks Redis and HTTP. Without a command, it runs a node')
    .version(version, '-v, --version', 'print the version')
    .exitOverride()
    .configureOutput({
      writeOut: (text) => streams.out.write(text),
      writeErr: (text) => streams.err.write(text),
      outputError: (text, write) => write(withoutFlagValue(text).split('\n').map(printable).join('\n')),
    })
    .showHelpAfterError('("caskade help" lists all commands)')
  program.enablePositionalOptions()

  for (const [heading, summaries] of Object.entries(helpSections)) {
    program.commandsGroup(heading)
    for (const [word, summary] of Object.entries(summaries)) program.command(word).summary(summary).description(summary)
  }
  program.helpCommand('help [command]', 'Show the arguments, flags and examples of a command')
  // Make the top-level help list commands without their arguments, so that each summary fits on one line. This is set
  // after the commands are created, so that their own help does not inherit it.
  program.configureHelp({ subcommandTerm: (command) => [command.name(), ...command.aliases()].join('|') })

  for (const definition of definitions) {
    const [word, subcommand] = definition.name.split(' ')
    const topLevel = program.commands.find((command) => command.name() === word)!
    const command = (subcommand === undefined ? topLevel : topLevel.command(subcommand)).description(definition.help)
    if (definition.alias !== undefined) command.alias(definition.alias)
    for (const [name, help] of definition.arguments) command.argument(name, help)
    addFlags(command, definition)
    command
      .option('--config <path>', 'config file, YAML or JSON (variable CASKADE_CONFIG)')
      .showHelpAfterError(`("caskade ${definition.name} --help" shows its arguments and flags)`)
      .addHelpText(
        'after',
        `\nExamples:\n${definition.examples.map((example) => `  ${example}\n`).join('')}${variablesHelp(definition)}`,
      )
      .action(async () => {
        const config = await loadConfig(
          typedFlags(command),
          environment,
          command.opts<{ config?: string }>().config ?? environment.CASKADE_CONFIG,
        )
        checkEncoding(definition, command.args, config)
        const run = await definition.load()
        onLoaded?.()
        const out = definition.isFullScreen ? streams.out : escapingOutput(streams.out)
        finish(await run({ config, args: command.args, ...streams, out }))
      })
  }
  return program
}

/**
 * Maps a `CommanderError` to an exit code. Commander throws one after printing help or the version, and for an invalid
 * command line.
 */
export const exitCodeOf = (error: CommanderError): ExitCode => (error.exitCode === 0 ? exitCode.ok : exitCode.usage)
