import { createReadStream } from 'node:fs'
import { readdir, stat } from 'node:fs/promises'
import { pipeline, type Readable } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { appendOnlyAdvice } from '../../rdb/rdb-format.js'
import { CliError, exitCode } from '../exit-code.js'

/** An import file, decompressed and converted to UTF-8 without a byte order mark. Invalid bytes are passed through. */
export interface InputText {
  name: string
  /** Bytes on disk; 0 for a pipe. */
  size: number
  /** A fingerprint that changes when the file does. `undefined` for a pipe, which cannot be read again. */
  stamp: string | undefined
  /** At least the first 64 KiB of the text, as latin1. */
  head: string
  /** The entire text, including `head`. */
  chunks: AsyncIterable<Buffer>
  /** Bytes read from disk so far. */
  read(): number
  close(): void
}

const chunkBytes = 64 * 1024

async function peek(source: AsyncIterable<Buffer>): Promise<{ head: Buffer; rest: AsyncIterable<Buffer> }> {
  const iterator = source[Symbol.asyncIterator]()
  const parts: Buffer[] = []
  for (let bytes = 0; bytes < chunkBytes;) {
    const { done, value } = await iterator.next()
    if (done) break
    parts.push(value)
    bytes += value.length
  }
  return { head: Buffer.concat(parts), rest: { [Symbol.asyncIterator]: () => iterator } }
}

async function* joined(head: Buffer, rest: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  yield head
  yield* rest
}

async function* gunzipped(chunks: AsyncIterable<Buffer>, name: string): AsyncGenerator<Buffer> {
  try {
    // `pipeline` delivers errors from both streams to the reader of the gunzip stream, so the callback can ignore them.
    yield* pipeline(chunks, createGunzip({ chunkSize: chunkBytes }), () => {})
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (!code?.startsWith('Z_')) throw error
    throw new CliError(exitCode.failed, `${name}: the compressed data is truncated or damaged (${message})`)
  }
}

/**
 * Marks an incomplete UTF-16 character in the converted text. The byte is invalid in UTF-8, so the readers report its
 * line and column.
 */
const invalidUtf8Byte = 0xff

function utf8Of(text: string): Buffer {
  const bytes = Buffer.from(text)
  if (!/\p{Surrogate}/u.test(text)) return bytes
  for (let i = 0, at = 0; i < text.length; i++) {
    const code = text.codePointAt(i)!
    if (code > 0xffff) i++
    else if (code >= 0xd800 && code <= 0xdfff) bytes[at] = invalidUtf8Byte
    at += code < 0x80 ? 1 : code < 0x800 ? 2 : code <= 0xffff ? 3 : 4
  }
  return bytes
}

async function* fromUtf16(chunks: AsyncIterable<Buffer>, isBigEndian: boolean): AsyncGenerator<Buffer> {
  let left = Buffer.alloc(0)
  for await (const chunk of chunks) {
    const bytes = Buffer.concat([left, chunk])
    let end = bytes.length & ~1
    const endsInsidePair = (bytes[end - (isBigEndian ? 2 : 1)]! & 0xfc) === 0xd8
    if (endsInsidePair) end -= 2
    left = bytes.subarray(end)
    const units = bytes.subarray(0, end)
    yield utf8Of((isBigEndian ? units.swap16() : units).toString('utf16le'))
  }
  if (left.length > 0) yield Buffer.of(invalidUtf8Byte)
}

/**
 * Signatures of unsupported file formats, matched against the first bytes as latin1, each with a description and
 * advice.
 */
const unsupportedFormats: readonly (readonly [RegExp, string])[] = [
  [
    /^(?:#TS:\d+\r\n)?\*\d+\r?\n\$\d+\r?\n/,
    `a file of Redis commands (AOF): ${appendOnlyAdvice}. Plain commands can also go to the Redis port with "redis-cli -p 7379 --pipe < FILE"`,
  ],
  [/^file \S+\.aof\.\d+\.(?:base|incr)\./, `the manifest of an append-only file (AOF): ${appendOnlyAdvice}`],
  [/^PK[^ -~]{2}/, 'a workbook or another ZIP archive: save the sheet as "CSV UTF-8", or unpack the archive'],
  [/^\xd0\xcf.\xe0\xa1\xb1/s, 'an Excel workbook: save the sheet as "CSV UTF-8"'],
  [/^SQLite format 3\0/, 'a SQLite database: write a table as CSV with "sqlite3 -header -csv"'],
  [/^PAR1[^ -~]/, 'a Parquet file: convert it to NDJSON or CSV'],
  [/^\$ion_1_0/, 'in the format Amazon Ion: export the table as DynamoDB JSON'],
  [
    /^(?:\(\xb5\/\xfd|\xfd7zXZ|BZh\d1AY)/,
    'compressed, but not with gzip: decompress it, and pipe it into "caskade import -"',
  ],
]

const utf32 = [/^(?:\xff\xfe\0\0|\0\0\xfe\xff)/, 'UTF-32: save it as UTF-8'] as const

/** Decompresses the input, and converts it to UTF-8 without a byte order mark. Rejects the `refused` formats. */
export async function textOf(
  source: AsyncIterable<Buffer>,
  name: string,
  refused: typeof unsupportedFormats = [],
): Promise<Pick<InputText, 'head' | 'chunks'>> {
  let { head, rest } = await peek(source)
  if (head[0] === 0x1f && head[1] === 0x8b) ({ head, rest } = await peek(gunzipped(joined(head, rest), name)))
  const start = head.toString('latin1', 0, 64)
  for (const [pattern, what] of [...refused, utf32])
    if (pattern.test(start)) throw new CliError(exitCode.failed, `${name} is ${what}`)
  // Without a byte order mark, UTF-16 is recognised by the zero bytes in its first two characters.
  const isBigEndian = /^(?:\xfe\xff|\0[^\0]\0[^\0])/.test(start)
  if (isBigEndian || /^(?:\xff\xfe|[^\0]\0[^\0]\0)/.test(start))
    ({ head, rest } = await peek(fromUtf16(joined(head, rest), isBigEndian)))
  while (head.toString('latin1', 0, 3) === '\xef\xbb\xbf') head = head.subarray(3)
  return { head: head.toString('latin1'), chunks: joined(head, rest) }
}

/** Opens an import file, or standard input if `path` is `-`. */
export async function openText(path: string, input: NodeJS.ReadableStream): Promise<InputText> {
  const name = path === '-' ? 'standard input' : path
  const unreadable = (error: Error) => new CliError(exitCode.usage, `cannot read ${name}: ${error.message}`)
  const stats = path === '-' ? undefined : await stat(path).catch((error) => Promise.reject(unreadable(error)))
  if (stats?.isDirectory()) {
    const isAppendOnly = (await readdir(path)).some((file) => file.endsWith('.aof.manifest'))
    const what = isAppendOnly
      ? `has an append-only file (AOF): ${appendOnlyAdvice}`
      : 'is not a file: import its files one by one'
    throw new CliError(exitCode.usage, `${path} ${what}`)
  }
  const file = stats && createReadStream(path, { highWaterMark: chunkBytes })
  const stream = file ?? (input as Readable)
  try {
    return {
      name,
      size: stats?.size ?? 0,
      stamp: stats?.isFile() ? `${stats.size} ${stats.mtimeMs} ${stats.ctimeMs}` : undefined,
      ...(await textOf(stream, name, unsupportedFormats)),
      read: () => file?.bytesRead ?? 0,
      close: () => stream.destroy(),
    }
  } catch (error) {
    stream.destroy()
    throw error instanceof CliError ? error : unreadable(error as Error)
  }
}
