import { Command, type CommanderError, Option } from 'commander'
import { loadConfig } from '../config/load-config.js'
import { describeType } from '../config/setting-type.js'
import { type Setting, settings, variableOf } from '../config/settings.js'
import { version } from '../version.js'
import { checkEncoding } from './argument-encoding.js'
import type { CommandContext } from './command-context.js'
import { type CommandDefinition, commandDefinitions } from './commands.js'
import { type ExitCode, exitCode } from './exit-code.js'
import { helpSections } from './help-sections.js'
import { escapingOutput } from './terminal-text.js'

export type ProgramStreams = Pick<CommandContext, 'out' | 'err' | 'input' | 'parent'>

const camelCase = (name: string) => name.replace(/-(.)/g, (_match, letter: string) => letter.toUpperCase())

function addSetting(command: Command, setting: Setting): void {
  const short = setting.short === undefined ? '' : `-${setting.short}, `
  const choices = typeof setting.type === 'object' ? ` (${describeType(setting.type)})` : ''
  const fallback = setting.default ?? setting.unset ?? false
  const help = `${setting.help}${choices}${fallback === false ? '' : ` [${fallback}]`}`
  if (setting.type !== 'boolean') {
    const placeholder = typeof setting.type === 'object' ? 'form' : setting.type
    command.addOption(new Option(`${short}--${setting.name} <${placeholder}>`, help))
    return
  }
  // Add both `--x` and `--no-x`, so that a flag can override the environment or config file either way. The help text
  // shows only the form that changes a fixed default.
  command.addOption(new Option(`${short}--${setting.name}`, help).hideHelp(setting.default === true))
  command.addOption(
    new Option(`--no-${setting.name}`, `not: ${setting.help}`).hideHelp(
      setting.default !== true && setting.unset === undefined,
    ),
  )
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
): Command {
  const program = new Command('caskade')
    .description('A key-value store that speaks Redis and HTTP. Without a command, it runs a node')
    .version(version, '-v, --version', 'print the version')
    .exitOverride()
    .configureOutput({
      writeOut: (text) => streams.out.write(text),
      writeErr: (text) => streams.err.write(text),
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
    for (const setting of settings as readonly Setting[])
      if (setting.commands.includes(definition.name) || definition.name === 'config print') addSetting(command, setting)
    command
      .option('--config <path>', 'config file, YAML or JSON (variable CASKADE_CONFIG)')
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
