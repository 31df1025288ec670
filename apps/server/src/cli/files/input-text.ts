import { createReadStream } from 'node:fs'
import { readdir, stat } from 'node:fs/promises'
import { pipeline, type Readable, type Transform } from 'node:stream'
import { createGunzip, createZstdDecompress } from 'node:zlib'
import { encodingOf } from '../../config/text-file.js'
import { appendOnlyAdvice } from '../../rdb/rdb-format.js'
import { CliError, exitCode } from '../exit-code.js'

/** An import file, decompressed and converted to UTF-8 without a byte order mark. Invalid UTF-8 is passed through. */
export interface InputText extends Disposable {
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

/** The decompressors, by the first bytes of a file. `pzstd` starts with a skippable frame. */
const decompressors = [
  ['1f8b', createGunzip],
  ['28b52ffd', createZstdDecompress],
  ['502a4d18', createZstdDecompress],
] as const

async function* decompressed(chunks: AsyncIterable<Buffer>, stream: Transform, name: string): AsyncGenerator<Buffer> {
  try {
    // `pipeline` delivers errors from both streams to the reader of the last, so the callback can ignore them.
    yield* pipeline(chunks, stream, () => {})
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === 'ZSTD_error_frameParameter_windowTooLarge')
      throw new CliError(
        exitCode.failed,
        `${name} needs much memory to decompress: pipe it in from "zstd -dc --long=31"`,
      )
    if (!/^Z(?:STD)?_/.test(code ?? '')) throw error
    throw new CliError(exitCode.failed, `${name}: the compressed data is truncated or damaged (${message})`)
  }
}

const lineFeedsIn = (text: string): number => text.split('\n').length - 1

async function* fromUtf16(chunks: AsyncIterable<Buffer>, encoding: string, name: string): AsyncGenerator<Buffer> {
  const decoder = new TextDecoder(encoding, { fatal: true })
  let [line, bytesRead] = [1, 0]
  const decode = (chunk: Buffer, stream: boolean): Buffer => {
    try {
      const text = decoder.decode(chunk, { stream })
      line += lineFeedsIn(text)
      bytesRead += chunk.length
      return Buffer.from(text)
    } catch {
      // The decoder does not say where it failed. The chunk may start inside a valid character.
      const text = new TextDecoder(encoding).decode(chunk.subarray(bytesRead % 2))
      line += lineFeedsIn(text.slice(0, Math.max(0, text.indexOf('\ufffd', 1))))
      throw new CliError(
        exitCode.failed,
        `${name}: line ${line}: half a character of UTF-16: the file is cut off or damaged`,
      )
    }
  }
  for await (const chunk of chunks) yield decode(chunk, true)
  decode(Buffer.alloc(0), false)
}

/** Converts UTF-16, which must have a byte order mark, to UTF-8. Passes other bytes through. */
export async function* asUtf8(source: AsyncIterable<Buffer>, name: string): AsyncGenerator<Buffer> {
  const { head, rest } = await peek(source)
  if (/^(?:fffe0000|0000feff)/.test(head.toString('hex', 0, 4)))
    throw new CliError(exitCode.failed, `${name} is UTF-32: save it as UTF-8`)
  const encoding = encodingOf(head)
  yield* encoding === 'utf-8' ? joined(head, rest) : fromUtf16(joined(head, rest), encoding, name)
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
    /^(?:\xfd7zXZ|BZh\d1AY)/,
    'compressed, but not with gzip or zstd: decompress it, and pipe it into "caskade import -"',
  ],
]

const unmarkedUtf16 = [
  /^(?:\0[^\0]\0[^\0]|[^\0]\0[^\0]\0)/,
  'UTF-16 without a byte order mark: save it as UTF-8, or convert it with "iconv -f UTF-16LE -t UTF-8" (or UTF-16BE)',
] as const

/** Decompresses the input, and converts it to UTF-8 without a byte order mark. Rejects the `refused` formats. */
export async function textOf(
  source: AsyncIterable<Buffer>,
  name: string,
  refused: typeof unsupportedFormats = [],
): Promise<Pick<InputText, 'head' | 'chunks'>> {
  const raw = await peek(source)
  const [, decompressor] = decompressors.find(([magic]) => raw.head.toString('hex', 0, 4).startsWith(magic)) ?? []
  let bytes = joined(raw.head, raw.rest)
  if (decompressor !== undefined) bytes = decompressed(bytes, decompressor({ chunkSize: chunkBytes }), name)
  let { head, rest } = await peek(asUtf8(bytes, name))
  const start = head.toString('latin1', 0, 64)
  for (const [pattern, what] of [...refused, unmarkedUtf16])
    if (pattern.test(start)) throw new CliError(exitCode.failed, `${name} is ${what}`)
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
      [Symbol.dispose]: () => void stream.destroy(),
    }
  } catch (error) {
    stream.destroy()
    throw error instanceof CliError ? error : unreadable(error as Error)
  }
}
