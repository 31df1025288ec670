// Reads and checks the value of `caskade put`.
import { isUtf8 } from 'node:buffer'
import { createReadStream } from 'node:fs'
import { Readable } from 'node:stream'
import { valueBytesMax as storeValueBytesMax } from '@caskade/engine'
import { pushChunk } from '@caskade/engine/internal'
import type { Config } from '../../config/resolve-config.js'
import { jsonBytesMaxOf } from '../../http/input/write-decoder.js'
import { JsonScanner, JsonSyntaxError } from '../../keyspace/json-scanner.js'
import { NodeClient } from '../client/node-client.js'
import { CliError, ConnectionError, type ExitCode, exitCode } from '../exit-code.js'
import { asUtf8, textOf } from './input-text.js'
import { badLine, badLineText, firstNotUtf8 } from './json-errors.js'
import { causeOf } from './line-writes.js'
import { tooLargeError } from './long-records.js'
import { fetchServerInfo } from './server-info.js'

/** Up to this length, a file is sent without asking the node for its limit. */
const shortBytes = 1 << 20

async function valueBytesMaxOf(config: Config): Promise<number> {
  using client = await NodeClient.from(config)
  try {
    return (await fetchServerInfo(client)).valueBytesMax
  } catch (error) {
    if (error instanceof ConnectionError) throw error
    // A user may have permission to write but not to read the status, so fall back to the store's own limit.
    return storeValueBytesMax
  }
}

/** Reads all chunks. Throws as soon as they exceed the node's value limit, by more than `expansion` allows. */
async function readAll(
  source: AsyncIterable<Buffer>,
  name: string,
  config: Config,
  expansion = (bytesMax: number) => bytesMax,
): Promise<Buffer> {
  const chunks: Buffer[] = []
  let length = 0
  let bytesMax: number | undefined
  for await (const chunk of source) {
    pushChunk(chunks, chunk)
    length += chunk.length
    if (length <= shortBytes) continue
    bytesMax ??= await valueBytesMaxOf(config)
    if (length > expansion(bytesMax)) throw new CliError(exitCode.failed, tooLargeError(0, name, bytesMax).message)
  }
  return Buffer.concat(chunks)
}

function errorAt(code: ExitCode, name: string, bytes: Buffer, at: number, cause: string): CliError {
  const bad = badLine({ bytes, line: 1, column: 1 }, bytes.includes(0x0a) ? 0x0a : 0x0d, at, cause)
  return new CliError(code, `${name}: ${badLineText(bad)}`)
}

const notUtf8 = 'the value is not UTF-8 text: save it as UTF-8, or store it with --type binary'

/** Decodes the input as `import` does, and checks that it is exactly one JSON value. */
async function readJson(source: AsyncIterable<Buffer>, name: string, config: Config): Promise<Buffer> {
  const json = await readAll((await textOf(source, name)).chunks, name, config, jsonBytesMaxOf)
  if (!isUtf8(json)) throw errorAt(exitCode.failed, name, json, firstNotUtf8(json), notUtf8)
  const scanner = new JsonScanner(json)
  try {
    scanner.value()
    scanner.finish()
  } catch (error) {
    throw error instanceof JsonSyntaxError ? errorAt(exitCode.failed, name, json, error.offset, causeOf(error)) : error
  }
  return json
}

/** Keeps UTF-8 byte for byte, so that `get` returns the same file. Converts UTF-16 that has a byte order mark. */
async function readText(source: AsyncIterable<Buffer>, name: string, config: Config): Promise<Buffer> {
  const text = await readAll(asUtf8(source, name), name, config)
  if (!isUtf8(text)) throw errorAt(exitCode.usage, name, text, firstNotUtf8(text), notUtf8)
  return text
}

export const readJsonArgument = (value: string, config: Config): Promise<Buffer> =>
  readJson(Readable.from([Buffer.from(value)]), 'the value', config)

/** Reads the file of `put --file`, or standard input if `path` is `-`, as a value of the type `--type`. */
export async function readValueFile(path: string, input: NodeJS.ReadableStream, config: Config): Promise<Buffer> {
  const [name, stream] = path === '-' ? ['standard input', input as Readable] : [path, createReadStream(path)]
  const type = config.text('type')
  try {
    return await (type === 'json' ? readJson : type === 'text' ? readText : readAll)(stream, name, config)
  } catch (error) {
    if (!(Error.isError(error) && 'syscall' in error)) throw error
    throw new CliError(exitCode.failed, `cannot read ${name}: ${error.message}`)
  } finally {
    stream.destroy()
  }
}
