import { isUtf8 } from 'node:buffer'
import { valueTag } from '@caskade/engine'
import { readLine } from '../../http/input/write-decoder.js'
import { JsonScanner } from '../../keyspace/json-scanner.js'
import { opcode } from '../../rdb/rdb-format.js'
import { RdbInput, type RdbSource } from '../../rdb/rdb-input.js'
import { encodeString, fileStart } from '../../rdb/rdb-writer.js'
import { listedCollection } from '../files/collection-export.js'
import { type ExportHeader, encodeHeader } from '../files/export-header-format.js'
import { linesOf } from '../records/record-pages.js'

/*
 * What an RDB export has beyond the data of Redis, in auxiliary fields at its start, which Redis ignores. See
 * docs/internals/rdb-format.md#rdb-supplement-format.
 */

export type SupplementField = 'caskade-header' | 'caskade-records'

/** A longer text is split over several fields of the same name. */
const fieldBytesMax = 1 << 20

function* encodeField(name: SupplementField, text: Buffer): Generator<Buffer> {
  for (let at = 0; at < text.length; at += fieldBytesMax)
    yield Buffer.concat([
      Buffer.of(opcode.aux),
      encodeString(Buffer.from(name)),
      encodeString(text.subarray(at, at + fieldBytesMax)),
    ])
}

/** Whether a client would read something else if the record on this export line were a string of Redis. */
function needsSupplement(line: Buffer): boolean {
  if (listedCollection(line) !== undefined) return false
  const { tag, value, siblings } = readLine(new JsonScanner(line), Number.POSITIVE_INFINITY)
  return siblings !== undefined || tag === valueTag.json || (tag === valueTag.binary && isUtf8(value))
}

/** Encodes the fields for an export's header, and for those of its pages' records that Redis cannot represent. */
export async function* encodeSupplement(
  header: ExportHeader | undefined,
  pages: AsyncIterable<{ readonly body: Buffer }>,
): AsyncGenerator<Buffer> {
  if (header !== undefined) yield* encodeField('caskade-header', encodeHeader(header))
  for await (const { body } of pages)
    yield* encodeField('caskade-records', Buffer.concat(linesOf(body).filter(needsSupplement)))
}

/** Yields the text of a file's fields with this name. Throws an `RdbError` if they are corrupt. */
export function* readSupplement(file: RdbSource, name: SupplementField): Generator<Buffer> {
  const input = new RdbInput(file)
  input.skip(fileStart.length)
  while (input.byte() === opcode.aux) {
    const isWanted = `${input.string(100)}` === name
    const text = input.string(isWanted ? fieldBytesMax : 0)
    if (isWanted) yield Buffer.from(text)
  }
}
