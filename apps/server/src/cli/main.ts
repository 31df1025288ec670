import { CommanderError } from 'commander'
import { ConfigError } from '../config/config-error.js'
import { settings } from '../config/settings.js'
import { commandDefinitions } from './commands.js'
import { CliError, type ExitCode, exitCode } from './exit-code.js'
import { escapingOutput } from './output/terminal-text.js'
import { createProgram, exitCodeOf, type ProgramStreams } from './program.js'

export { standardStreams } from './standard-streams.js'

function listenErrorMessage(error: NodeJS.ErrnoException & { address?: string; port?: number }): string | undefined {
  if (error.syscall !== 'listen') return undefined
  const address = `${error.address ?? ''}:${error.port ?? ''}`
  if (error.code === 'EADDRINUSE')
    return `${address} is taken by another process: stop it, or choose another port with --resp-port and --http-port`
  if (error.code === 'EACCES') return `this user may not listen on ${address}: ports below 1024 are privileged`
  if (error.code === 'EADDRNOTAVAIL') return `${address} is not an address of this machine`
  return undefined
}

const exitCodeOfStore: Partial<Record<string, ExitCode>> = {
  CASKADE_CORRUPTION: exitCode.corruption,
  CASKADE_LOCKED: exitCode.locked,
}

/** Returns the message and exit code for an error. The message of an unexpected error includes its stack. */
export function describeError(error: unknown): { message: string; code: ExitCode } {
  if (error instanceof CliError) return { message: error.message, code: error.exitCode }
  if (error instanceof ConfigError) return { message: error.message, code: exitCode.usage }
  if (!Error.isError(error)) return { message: String(error), code: exitCode.failed }
  const { code } = error as { code?: unknown }
  // Recognise engine errors by code rather than by class, because only some commands load the engine.
  if (typeof code === 'string' && code.startsWith('CASKADE_'))
    return { message: `${error.message} (${code})`, code: exitCodeOfStore[code] ?? exitCode.failed }
  if (code === 'EMFILE')
    return {
      message: `the limit of open files is too low: raise it (ulimit -n, or LimitNOFILE with systemd). ${error.message}`,
      code: exitCode.failed,
    }
  if (code === 'ENOSPC' || code === 'EDQUOT')
    return {
      message: `the disk is full: free space, or write to another disk. ${error.message}`,
      code: exitCode.failed,
    }
  const message = listenErrorMessage(error) ?? ('syscall' in error ? error.message : (error.stack ?? error.message))
  return { message, code: exitCode.failed }
}

const flagsWithValue = new Set([
  '--config',
  ...settings.flatMap((setting) =>
    setting.type === 'boolean' ? [] : [`--${setting.name}`, ...('short' in setting ? [`-${setting.short}`] : [])],
  ),
])

/** Reorders the arguments so that the command precedes its flags. A command line without a command runs `server`. */
export function withCommand(args: readonly string[]): readonly string[] {
  if (['--help', '-h', '--version', '-v'].includes(args[0] ?? '')) return args
  const flags: string[] = []
  const rest = [...args]
  const nextWord = () => {
    while (rest[0]?.startsWith('-')) flags.push(...rest.splice(0, flagsWithValue.has(rest[0]) ? 2 : 1))
    return rest.splice(0, 1)
  }
  const [first] = nextWord()
  if (first === undefined) return ['server', ...args]
  if (first === 'help' || first === 'version') return [first, ...rest]
  const hasSubcommands = commandDefinitions.some(({ name }) => name.startsWith(`${first} `))
  const words = hasSubcommands ? [first, ...nextWord()] : [first]
  return [...words, ...flags, ...rest]
}

/**
 * Returns the command definitions with which to parse this command line. The word after `backup` is a subcommand only
 * if a backup location or `--help` follows, so `caskade backup list` alone makes a backup named "list".
 */
function definitionsFor(args: readonly string[]): typeof commandDefinitions {
  const words = args.filter((word, i) => !word.startsWith('-') && !flagsWithValue.has(args[i - 1] ?? ''))
  const isName = words[0] === 'backup' && words.length === 2 && !args.includes('--help') && !args.includes('-h')
  return isName ? commandDefinitions.filter(({ name }) => !name.startsWith('backup ')) : commandDefinitions
}

/** Runs one command line and returns the exit code. Calls `onLoaded` between loading the command and running it. */
export async function main(
  args: readonly string[],
  streams: ProgramStreams,
  environment: Readonly<Record<string, string | undefined>>,
  onLoaded?: () => void,
): Promise<ExitCode> {
  let code: ExitCode = exitCode.ok
  const program = createProgram(
    streams,
    environment,
    (finished) => {
      code = finished
    },
    definitionsFor(args),
    onLoaded,
  )
  try {
    await program.parseAsync(args, { from: 'user' })
    return code
  } catch (error) {
    if (error instanceof CommanderError) return exitCodeOf(error)
    const { message, code: failed } = describeError(error)
    escapingOutput(streams.err).write(`caskade: ${message}\n`)
    return failed
  }
}
