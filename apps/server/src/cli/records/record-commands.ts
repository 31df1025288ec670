import { isUtf8 } from 'node:buffer'
import type { Config } from '../../config/resolve-config.js'
import { percentEncode } from '../../keyspace/percent-bytes.js'
import { NodeClient } from '../client/node-client.js'
import { type Command, type CommandContext, write } from '../command-context.js'
import { CliError, type ExitCode, exitCode } from '../exit-code.js'
import { pageText, recordText } from '../output/record-text.js'
import { printable } from '../output/terminal-text.js'
import { deletePrefix } from './delete-prefix.js'

/** Decodes a key from the command line: UTF-8 text, or base64 with `--key-base64`. */
function keyBytes(key: string, config: Config): Buffer {
  const bytes = Buffer.from(key, config.boolean('key-base64') ? 'base64' : 'utf8')
  if (config.boolean('key-base64') && bytes.toString('base64') !== key)
    throw new CliError(exitCode.usage, `the key is not base64: ${key}`)
  if (bytes.length === 0) throw new CliError(exitCode.usage, 'the key must not be empty')
  return bytes
}

export const keyInPath = (key: string, config: Config): string => percentEncode(keyBytes(key, config))

function queryOf(config: Config, extraParameters: Record<string, number | undefined>): string {
  return Object.entries({ consistency: config.optionalText('consistency'), ...extraParameters })
    .flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${encodeURIComponent(value)}`]))
    .join('&')
}

function keyPath(key: string, config: Config, extraParameters: Record<string, number | undefined>): string {
  const query = queryOf(config, extraParameters)
  return `/api/v1/kv/${keyInPath(key, config)}${query && `?${query}`}`
}

function contextHeaders(config: Config): Record<string, string> {
  const context = config.optionalText('context')
  if (context === undefined) return {}
  if (/[^\t -~]/.test(context))
    throw new CliError(
      exitCode.usage,
      `--context must be the context that "caskade get" printed, got ${JSON.stringify(context)}`,
    )
  return { 'caskade-context': context }
}

function missingRecord(config: Config, message: string): CliError {
  return new CliError(config.number('missing-exit-code') as ExitCode, message)
}

/**
 * Formats the siblings in a response, one per line, with advice on merging them. Returns an empty string if there are
 * none.
 */
function siblingsText(body: Buffer): string {
  const siblings = pageText(body, 'siblings').items.map((slice) => recordText(body, slice))
  if (siblings.length === 0) return ''
  const lines = siblings.map(({ value, encoding }) => `  ${encoding ? 'base64 ' : ''}${printable(value)}\n`)
  const { context } = JSON.parse(body.toString()) as { context: string }
  return `the key has these siblings:\n${lines.join('')}to replace them, put one value with --context ${context}\n`
}

export const get: Command = async ({ config, args, out }) => {
  using client = await NodeClient.from(config)
  const isTable = config.text('output') === 'table'
  const request = (accept: string) =>
    client.ask({
      path: keyPath(args[0]!, config, { r: config.optionalNumber('read-quorum') }),
      headers: { ...contextHeaders(config), accept },
      accept: [404, 406],
    })
  const response = await request(isTable ? 'application/octet-stream' : 'application/json')
  const { status, body } = response
  // A 404 from a proxy or another server says nothing about the record.
  if (status === 404 && !body.includes('"CASKADE_NOT_FOUND"'))
    throw new CliError(exitCode.failed, client.refusal(response))
  if (status === 406) {
    const { type } = JSON.parse((await request('application/json')).body.toString())
    if (type === undefined)
      throw new CliError(
        exitCode.failed,
        `another client replaced the key ${args[0]} while it was being read: try again`,
      )
    const { printCollection } = await import('../files/collection-export.js')
    await printCollection(config, client, { key: keyBytes(args[0]!, config), type }, out)
    return exitCode.ok
  }
  if (status === 404) throw missingRecord(config, `there is no record under ${args[0]}`)
  if (status === 300 && isTable) throw new CliError(exitCode.failed, siblingsText(body).trimEnd())
  if (!isTable) await write(out, Buffer.concat([body, Buffer.from('\n')]))
  else if (out.isTTY !== true) await write(out, body)
  else if (isUtf8(body)) await write(out, `${body.toString()}\n`)
  else
    throw new CliError(
      exitCode.failed,
      `the value is ${body.length} bytes of binary data: redirect the output to a file, or use -o json`,
    )
  return exitCode.ok
}

export const put: Command = async (context) => {
  const { config, args, out } = context
  const path = keyPath(args[0]!, config, {
    w: config.optionalNumber('write-quorum'),
    ttlSeconds: config.optionalNumber('ttl-seconds'),
  })
  const value = await readValue(context)
  const type = config.text('type')
  const ifVersion = config.optionalNumber('if-version')
  const headers = contextHeaders(config)
  if (config.boolean('if-not-exists') || ifVersion === 0) headers['if-none-match'] = '*'
  if (ifVersion !== undefined && ifVersion !== 0) headers['if-match'] = `"${ifVersion}"`

  using client = await NodeClient.from(config)
  const { body } = await client.ask({
    method: 'PUT',
    path,
    headers: { ...headers, 'content-type': type === 'binary' ? 'application/octet-stream' : 'application/json' },
    body:
      type === 'binary'
        ? value
        : type === 'json'
          ? Buffer.concat([Buffer.from('{"value":'), value, Buffer.from('}')])
          : JSON.stringify({ value: value.toString() }),
  })
  const { version } = JSON.parse(body.toString()) as { version: number }
  out.write(config.text('output') === 'table' ? `stored, version ${version}\n${siblingsText(body)}` : `${body}\n`)
  return exitCode.ok
}

/** Returns the value's bytes, which are valid for its `--type`. */
async function readValue({ config, args, input }: CommandContext): Promise<Buffer> {
  const file = config.optionalText('file')
  const value = args[1]
  if ((file === undefined) === (value === undefined))
    throw new CliError(
      exitCode.usage,
      'give the value as an argument, or name a file that contains it with --file (- is standard input)',
    )
  if (value !== undefined && config.text('type') !== 'json') return Buffer.from(value)
  const { readJsonArgument, readValueFile } = await import('../files/value-file.js')
  return value === undefined ? readValueFile(file!, input, config) : readJsonArgument(value, config)
}

/**
 * Returns the prefix to delete, or `undefined` to delete a single key. The prefix must be given as a flag, because one
 * in the environment or config file may be meant for `scan` and `export`.
 */
function prefixToDelete({ config, args }: CommandContext): Buffer | undefined {
  const isFlag = (name: 'prefix' | 'dry-run') => config.resolved.get(name)?.source === 'flag'
  const refuse = (message: string): never => {
    throw new CliError(exitCode.usage, message)
  }
  if (isFlag('prefix') === args.length > 0) refuse('give either a key, or --prefix for all keys that start with it')
  if (!isFlag('prefix'))
    return isFlag('dry-run') && config.boolean('dry-run') ? refuse('--dry-run needs --prefix') : undefined
  if (config.has('if-version') || config.has('context')) refuse('--if-version and --context apply only to a single key')
  if (config.text('prefix') === '')
    refuse('the prefix is empty, and would delete all keys: to do that, use FLUSHDB on the Redis port')
  return keyBytes(config.text('prefix'), config)
}

export const del: Command = async (context) => {
  const { config, args, out } = context
  const prefix = prefixToDelete(context)
  if (prefix !== undefined)
    return deletePrefix(context, prefix, queryOf(config, { w: config.optionalNumber('write-quorum') }))
  using client = await NodeClient.from(config)
  const ifVersion = config.optionalNumber('if-version')
  const { status, body } = await client.ask({
    method: 'DELETE',
    path: keyPath(args[0]!, config, { w: config.optionalNumber('write-quorum') }),
    headers: { ...contextHeaders(config), 'if-match': ifVersion === undefined ? '*' : `"${ifVersion}"` },
    accept: [412],
  })
  if (status === 412) {
    const { version } = JSON.parse(body.toString()) as { version: number }
    const hint = args[0]!.endsWith('*') ? `: --prefix ${args[0]!.slice(0, -1)} deletes all keys with that prefix` : ''
    if (version === 0) throw missingRecord(config, `there is no record under ${args[0]}${hint}`)
    throw new CliError(exitCode.failed, `the record is at version ${version}, but --if-version is ${ifVersion}`)
  }
  out.write(config.text('output') === 'table' ? `deleted\n${siblingsText(body)}` : `${body}\n`)
  return exitCode.ok
}
