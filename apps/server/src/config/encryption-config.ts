import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { EncryptionOptions } from '@caskade/engine'
import { ConfigError } from './config-error.js'
import type { Config } from './resolve-config.js'
import { readTextFile } from './text-file.js'

const commandTimeoutMs = 60_000
const outputBytesMax = 64 << 10

export const hasEncryption = (config: Config): boolean =>
  config.has('encryption-key-file') || config.has('encryption-key-command')

/** The keys for the files of a node. No message has a key, or anything that may be one. */
export async function encryptionFrom(config: Config): Promise<EncryptionOptions | undefined> {
  const path = config.optionalText('encryption-key-file')
  const command = config.optionalText('encryption-key-command')
  if (path !== undefined && command !== undefined)
    throw new ConfigError('both encryption-key-file and encryption-key-command are set: give one of them')
  if (path !== undefined) return { keys: keysIn(await readTextFile(path, 'encryption key file'), path) }
  if (command === undefined) return undefined
  // A variable that a template has left empty must not make a node write plain files.
  if (command.trim() === '') throw new ConfigError('encryption-key-command is empty: leave it out, or give one')
  return { keys: keysIn(await outputOf(command), 'the output of encryption-key-command') }
}

/** One on each line, the newest first. A `#` begins a comment. */
function keysIn(text: string, source: string): string[] {
  const lines = text.split('\n').map((line) => line.replace(/#.*/s, '').trim())
  const wrong = lines.findIndex((line) => line !== '' && !/^[0-9a-f]{64}$/i.test(line))
  const keys = lines.filter((line) => line !== '')
  if (wrong < 0 && keys.length > 0) return keys
  const what = wrong < 0 ? `${source} has no key` : `line ${wrong + 1} of ${source} is no key`
  throw new ConfigError(`${what}: a key has 64 hexadecimal digits, as "caskade key new" prints them`)
}

async function outputOf(command: string): Promise<string> {
  const child = spawn(command, { shell: true, stdio: ['ignore', 'pipe', 'inherit'], windowsHide: true })
  let output = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    if (output.length < outputBytesMax) output += text
  })
  const [code, signal] = await once(child, 'close', { signal: AbortSignal.timeout(commandTimeoutMs) }).catch(
    (error: Error) => {
      child.kill('SIGKILL')
      child.stdout.destroy()
      const why = error.name === 'AbortError' ? `it has not ended after ${commandTimeoutMs / 1000} s` : error.message
      throw new ConfigError(`encryption-key-command has failed: ${why}`)
    },
  )
  if (code !== 0)
    throw new ConfigError(`encryption-key-command has failed: it has ended with ${signal ?? `exit code ${code}`}`)
  return output
}
