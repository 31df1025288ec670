// Node decodes arguments and variables as UTF-8, and replaces invalid bytes by U+FFFD. Different keys would thus become
// one, and a value would be stored changed.
import { isUtf8 } from 'node:buffer'
import { readFileSync } from 'node:fs'
import type { Config } from '../config/resolve-config.js'
import { isVerbatim } from '../config/setting-text.js'
import { settings } from '../config/settings.js'
import type { CommandDefinition } from './commands.js'
import { CliError, exitCode } from './exit-code.js'

/** Whether a U+FFFD in `text` stands for invalid bytes. Only Linux shows the original bytes, in `/proc`. */
function hasReplacedBytes(text: unknown, origin: 'cmdline' | 'environ'): boolean {
  if (typeof text !== 'string' || !text.includes('\ufffd')) return false
  try {
    return readFileSync(`/proc/self/${origin}`, 'latin1')
      .split('\0')
      .map((word) => Buffer.from(word, 'latin1'))
      .some((bytes) => !isUtf8(bytes) && bytes.toString().includes(text))
  } catch {
    // Windows passes UTF-16, in which the character was typed as it is.
    return process.platform !== 'win32'
  }
}

/** Refuses arguments, flags and variables with keys that are not UTF-8. The message does not show them: they may be secret. */
export function checkEncoding(definition: CommandDefinition, args: readonly string[], config: Config): void {
  // A node must find the directory again that it has created under such a name.
  if (definition.name === 'server') return
  const own = settings.filter(({ commands }) => (commands as readonly string[]).includes(definition.name))
  const refuse = (what: string): never => {
    const advice = [
      'convert it to UTF-8',
      ...(own.some(({ name }) => name === 'key-base64') ? ['give a binary key with --key-base64'] : []),
      ...(definition.name === 'put' ? ['give a binary value with --file and --type binary'] : []),
    ]
    throw new CliError(exitCode.usage, `${what} has bytes that are not UTF-8: ${advice.join(', or ')}`)
  }
  for (const [i, text] of args.entries())
    if (hasReplacedBytes(text, 'cmdline'))
      refuse(`the argument ${(definition.arguments[i] ?? definition.arguments.at(-1))?.[0]}`)
  for (const setting of own) {
    const { value, source, from } = config.resolved.get(setting.name)!
    if (source === 'flag' && hasReplacedBytes(value, 'cmdline')) refuse(from!)
    if (source === 'environment' && isVerbatim(setting) && hasReplacedBytes(value, 'environ')) refuse(from!)
  }
}
