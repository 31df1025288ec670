import { isUtf8 } from 'node:buffer'
import { readFile } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import type { Config } from '../config/resolve-config.js'
import { percentEncode } from '../http/percent-bytes.js'
import { type Command, type CommandContext, write } from './command-context.js'
import { CliError, exitCode } from './exit-code.js'
import { NodeClient } from './node-client.js'
import { pageText, recordText } from './record-text.js'
import { printable } from './table.js'

/** A key on the command line, for a path of the API: it is text, or base64 with `key-base64`. */
export function keyInPath(key: string, config: Config): string {
  const bytes = Buffer.from(key, config.boolean('key-base64') ? 'base64' : 'utf8')
  if (config.boolean('key-base64') && bytes.toString('base64') !== key)
    throw new CliError(exitCode.usage, `the key is not base64: ${key}`)
  if (bytes.length === 0) throw new CliError(exitCode.usage, 'a key has at least one byte')
  return percentEncode(bytes)
}

function keyPath(key: string, config: Config, more: Record<string, number | undefined>): string {
  const query = Object.entries({ consistency: config.optionalText('consistency'), ...more })
    .flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${value}`]))
    .join('&')
  return `/api/v1/kv/${keyInPath(key, config)}${query && `?${query}`}`
}

function contextHeaders(config: Config): Record<string, string> {
  const context = config.optionalText('context')
  return context === undefined ? {} : { 'caskade-context': context }
}

/** The siblings in an answer, one on each line, and how to merge them. Empty if it has none. */
function siblingsText(body: Buffer): string {
  const siblings = pageText(body, 'siblings').items.map((slice) => recordText(body, slice))
  if (siblings.length === 0) return ''
  const lines = siblings.map(({ value, encoding }) => `  ${encoding ? 'base64 ' : ''}${printable(value)}\n`)
  const { context } = JSON.parse(body.toString()) as { context: string }
  return `the key has these siblings:\n${lines.join('')}to replace them, put one value with --context ${context}\n`
}

export const get: Command = async ({ config, args, out }) => {
  const client = await NodeClient.from(config)
  const forPeople = config.text('output') === 'table'
  try {
    const { status, body } = await client.ask({
      path: keyPath(args[0]!, config, { r: config.optionalNumber('read-quorum') }),
      headers: { ...contextHeaders(config), accept: forPeople ? 'application/octet-stream' : 'application/json' },
      accept: [404],
    })
    if (status === 404) throw new CliError(exitCode.failed, `there is no record under ${args[0]}`)
    if (status === 300 && forPeople) throw new CliError(exitCode.failed, siblingsText(body).trimEnd())
    if (!forPeople) await write(out, Buffer.concat([body, Buffer.from('\n')]))
    else if (out.isTTY !== true) await write(out, body)
    else if (isUtf8(body)) await write(out, `${body.toString()}\n`)
    else
      throw new CliError(
        exitCode.failed,
        `the value is ${body.length} bytes and no text: redirect the output to a file, or use -o json`,
      )
    return exitCode.ok
  } finally {
    client.close()
  }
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

  const client = await NodeClient.from(config)
  try {
    const { body } = await client.ask({
      method: 'PUT',
      path,
      headers: { ...headers, 'content-type': type === 'binary' ? 'application/octet-stream' : 'application/json' },
      body:
        type === 'binary'
          ? value
          : type === 'json'
            ? Buffer.concat([Buffer.from('{"value":'), value, Buffer.from('}')])
            : textBody(value),
    })
    const { version } = JSON.parse(body.toString()) as { version: number }
    out.write(config.text('output') === 'table' ? `stored, version ${version}\n${siblingsText(body)}` : `${body}\n`)
    return exitCode.ok
  } finally {
    client.close()
  }
}

async function readValue({ config, args, input }: CommandContext): Promise<Buffer> {
  const file = config.optionalText('file')
  const value = args[1]
  if ((file === undefined) === (value === undefined))
    throw new CliError(
      exitCode.usage,
      'give the value as an argument, or name a file that contains it with --file (- is standard input)',
    )
  if (value !== undefined) return Buffer.from(value)
  return file === '-' ? buffer(input) : readFile(file!)
}

function textBody(value: Buffer): string {
  if (!isUtf8(value)) throw new CliError(exitCode.usage, 'the value is not UTF-8 text: store it with --type binary')
  return JSON.stringify({ value: value.toString() })
}

export const del: Command = async ({ config, args, out }) => {
  const client = await NodeClient.from(config)
  const ifVersion = config.optionalNumber('if-version')
  try {
    const { status, body } = await client.ask({
      method: 'DELETE',
      path: keyPath(args[0]!, config, { w: config.optionalNumber('write-quorum') }),
      headers: { ...contextHeaders(config), 'if-match': ifVersion === undefined ? '*' : `"${ifVersion}"` },
      accept: [412],
    })
    if (status === 412) {
      const { version } = JSON.parse(body.toString()) as { version: number }
      throw new CliError(
        exitCode.failed,
        version === 0 ? `there is no record under ${args[0]}` : `the record is at version ${version}, not ${ifVersion}`,
      )
    }
    out.write(config.text('output') === 'table' ? `deleted\n${siblingsText(body)}` : `${body}\n`)
    return exitCode.ok
  } finally {
    client.close()
  }
}
