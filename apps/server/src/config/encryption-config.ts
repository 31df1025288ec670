import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { EncryptionOptions } from '@caskade/engine'
import { ConfigError } from './config-error.js'
import type { Config } from './resolve-config.js'
import { keyLinesOf, readSecretFile, type SecretLines, secretLinesOf } from './secret-file.js'
import { decodeText } from './text-file.js'

const commandTimeoutMs = 60_000
const outputBytesMax = 64 << 10

export const hasEncryption = (config: Config): boolean =>
  config.has('encryption-key-file') || config.has('encryption-key-command')

/**
 * Loads the keys for encryption at rest from a file or a command. Error messages never include a key, or text that
 * might be one.
 */
export async function encryptionFrom(config: Config): Promise<EncryptionOptions | undefined> {
  const path = config.optionalText('encryption-key-file')
  const command = config.optionalText('encryption-key-command')
  if (path !== undefined && command !== undefined)
    throw new ConfigError('both encryption-key-file and encryption-key-command are set: give only one of them')
  if (path !== undefined) return { keys: keysIn(readSecretFile(path, 'the encryption key file'), path) }
  if (command === undefined) return undefined
  // Reject an empty command, so that an unset template variable cannot silently disable encryption.
  if (command.trim() === '') throw new ConfigError('encryption-key-command is empty: leave it out, or give a command')
  return { keys: keysIn(secretLinesOf(await outputOf(command)), 'the output of encryption-key-command') }
}

/** Extracts and validates the keys, which are listed one per line, newest first. */
function keysIn(file: SecretLines, source: string): string[] {
  const lines = keyLinesOf(file)
  const wrong = lines.find(({ text }) => !/^[0-9a-f]{64}$/i.test(text))
  if (wrong === undefined && lines.length > 0) return lines.map(({ text }) => text)
  const what = wrong === undefined ? `${source} has no key` : `line ${wrong.number} of ${source} is not a valid key`
  throw new ConfigError(`${what}: a key must have 64 hexadecimal digits. "caskade key new" creates one`)
}

async function outputOf(command: string): Promise<string> {
  const child = spawn(command, { shell: true, stdio: ['ignore', 'pipe', 'inherit'], windowsHide: true })
  let output = Buffer.alloc(0)
  child.stdout.on('data', (bytes: Buffer) => {
    if (output.length < outputBytesMax) output = Buffer.concat([output, bytes])
  })
  const [code, signal] = await once(child, 'close', { signal: AbortSignal.timeout(commandTimeoutMs) }).catch(
    (error: Error) => {
      child.kill('SIGKILL')
      child.stdout.destroy()
      const reason = error.name === 'AbortError' ? `it did not exit within ${commandTimeoutMs / 1000} s` : error.message
      throw new ConfigError(`encryption-key-command failed: ${reason}`)
    },
  )
  if (code !== 0) throw new ConfigError(`encryption-key-command failed: it ended with ${signal ?? `exit code ${code}`}`)
  return decodeText(output)
}
