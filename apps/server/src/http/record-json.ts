import { Buffer, isUtf8 } from 'node:buffer'
import { collectionTypeOf, decodeHead, type Entry, valueTag } from '@caskade/engine'
import { RequestError } from '../keyspace/request-error.js'
import { answerBytesMax } from '../routing/answer-limits.js'
import type { BucketEntry } from '../routing/buckets/multi-master.js'
import { contextText } from '../routing/context-text.js'

const bufferOf = (bytes: Uint8Array) =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)

/** A key as JSON: a string if it is UTF-8, else `{"base64": "…"}`. */
export function keyJson(key: Uint8Array): string {
  const bytes = bufferOf(key)
  return isUtf8(bytes) ? JSON.stringify(bytes.toString()) : `{"base64":"${bytes.toString('base64')}"}`
}

export interface ValueJson {
  json: Buffer
  encoding: 'base64' | 'base64-text' | undefined
}

/** A stored value as JSON text. A value that was written as JSON is unchanged; one that is not UTF-8 becomes base64. */
export function valueJson(value: Uint8Array, tag: number, escapedBytesMax = answerBytesMax): ValueJson {
  const bytes = bufferOf(value)
  if (tag === valueTag.json) return { json: bytes, encoding: undefined }
  const isText = tag !== valueTag.binary && isUtf8(bytes)
  if (isText && !hasTooManyEscapes(bytes, escapedBytesMax))
    return { json: Buffer.from(JSON.stringify(bytes.toString())), encoding: undefined }
  return { json: Buffer.from(`"${bytes.toString('base64')}"`), encoding: isText ? 'base64-text' : 'base64' }
}

/** JSON has six bytes for a control character. The longest value would be more than a string of JavaScript holds. */
function hasTooManyEscapes(text: Buffer, bytesMax: number): boolean {
  if (6 * text.length <= bytesMax) return false
  let length = text.length
  for (let at = 0; at < text.length; at++) {
    const byte = text[at]!
    if (byte === 0x22 || byte === 0x5c || (byte >= 8 && byte <= 13 && byte !== 11)) length++
    else if (byte < 0x20) length += 5
  }
  return length > Math.max(bytesMax, (text.length * 4) / 3)
}

function pushValueJson(pieces: Buffer[], before: string, { value, tag }: Entry): void {
  const { json, encoding } = valueJson(value, tag)
  pieces.push(Buffer.from(`${before}"value":`), json)
  if (encoding !== undefined) pieces.push(Buffer.from(`,"encoding":"${encoding}"`))
}

const timesJson = ({ writtenAt, expiresAt }: Entry) =>
  (writtenAt === 0 ? '' : `,"timestamp":${writtenAt}`) + (expiresAt === 0 ? '' : `,"expiresAt":${expiresAt}`)

/** Appends a record as JSON to the pieces of an answer. */
export function pushRecordJson(pieces: Buffer[], entry: BucketEntry, withValue: boolean): void {
  pieces.push(Buffer.from(`{"key":${keyJson(entry.key)}`))
  const type = collectionTypeOf(entry.tag)
  if (type !== undefined) {
    // A listing without values has not read the head.
    const size = withValue ? `,"size":${decodeHead(entry.value).trees[0]!.count}` : ''
    pieces.push(Buffer.from(`,"type":"${type}"${size}`))
  } else if (withValue) pushValueJson(pieces, ',', entry)
  pieces.push(Buffer.from(`,"version":${entry.version}${timesJson(entry)}`))
  // A context is only for those who have seen the values.
  pushEndJson(pieces, withValue ? entry : {})
}

/** An answer that is text goes out in one piece with its headers. */
const textBytesMax = 4096

/** The same as `pushRecordJson`, as a whole answer. `key`: that of the entry, whose copy would first have to become a Buffer. */
export function recordJson(entry: BucketEntry, key: Buffer): string | Buffer {
  const { value, tag, version, context, siblings } = entry
  // Of a collection it has the description, whose members become those of the answer.
  if (collectionTypeOf(tag) !== undefined)
    return `{"key":${keyJson(key)},${bufferOf(value).toString().slice(1, -1)},"version":${version}${timesJson(entry)}}`
  const isPlain = context === undefined && siblings === undefined && tag < valueTag.binary
  if (isPlain && value.length <= textBytesMax && isUtf8(value)) {
    const text = bufferOf(value).toString()
    const json = tag === valueTag.json ? text : JSON.stringify(text)
    return `{"key":${keyJson(key)},"value":${json},"version":${version}${timesJson(entry)}}`
  }
  const pieces: Buffer[] = []
  pushRecordJson(pieces, entry, true)
  return Buffer.concat(pieces)
}

const closingBrace = Buffer.from('}')

/** Appends the members that only multi-master buckets have, and ends the object. */
export function pushEndJson(pieces: Buffer[], { context, siblings }: Pick<BucketEntry, 'context' | 'siblings'>): void {
  if (context !== undefined) pieces.push(Buffer.from(`,"context":"${contextText(context)}"`))
  for (const [index, sibling] of siblings?.entries() ?? []) {
    pushValueJson(pieces, index === 0 ? ',"siblings":[{' : ',{', sibling)
    pieces.push(Buffer.from(`${timesJson(sibling)}}`))
  }
  pieces.push(siblings === undefined ? closingBrace : Buffer.from(']}'))
}

/** Appends what was found for each key, as an array. */
export function pushItemsJson(
  pieces: Buffer[],
  keys: readonly Uint8Array[],
  entries: readonly (Entry | undefined)[],
): void {
  let bytes = 0
  for (const [index, key] of keys.entries()) {
    const entry = entries[index]
    pieces.push(Buffer.from(index === 0 ? '[' : ','))
    if (entry === undefined) pieces.push(Buffer.from(`{"found":false,"key":${keyJson(key)}}`))
    else {
      const at = pieces.length
      pushRecordJson(pieces, entry, true)
      for (let i = at; i < pieces.length; i++) bytes += pieces[i]!.length
      if (bytes > answerBytesMax)
        throw new RequestError(
          'CASKADE_TOO_LARGE',
          `the answer has more than ${answerBytesMax} bytes: ask for fewer keys`,
        )
      pieces[at] = Buffer.from(`{"found":true,${pieces[at]!.toString('utf8', 1)}`)
    }
  }
  pieces.push(Buffer.from(keys.length === 0 ? '[]' : ']'))
}

const lineFeed = 0x0a
const carriageReturn = 0x0d

/** Valid JSON has line breaks only between tokens, where spaces are equivalent. */
export function onOneLine(json: Buffer): Buffer {
  if (!json.includes(lineFeed) && !json.includes(carriageReturn)) return json
  return json.map((byte) => (byte === lineFeed || byte === carriageReturn ? 0x20 : byte)) as Buffer
}

/**
 * Appends a record as a line of an export, which is also an operation of `batch/write`. It has the spacing of Python's
 * `json.dumps`, so that exports of data which was imported in that form are byte for byte the same.
 */
export function pushRecordLine(pieces: Buffer[], entry: BucketEntry, withValue: boolean): void {
  if (!withValue) {
    pieces.push(Buffer.from(`{"key": ${keyJson(entry.key)}}\n`))
    return
  }
  const type = collectionTypeOf(entry.tag)
  if (type !== undefined) {
    // Its members are not in this record. An export gets them with Redis commands.
    const expires = entry.expiresAt === 0 ? '' : `, "expiresAt": ${entry.expiresAt}`
    pieces.push(Buffer.from(`{"key": ${keyJson(entry.key)}, "type": "${type}"${expires}}\n`))
    return
  }
  // Siblings share the room for escapes, so that an import can read their line.
  const room = entry.siblings && answerBytesMax / 2 / (entry.siblings.length + 1)
  pushLineValue(pieces, `{"key": ${keyJson(entry.key)}, `, entry, entry.siblings ? ', "siblings": [' : '}\n', room)
  for (const sibling of entry.siblings ?? [])
    pushLineValue(pieces, '{', sibling, sibling === entry.siblings!.at(-1) ? '}]}\n' : '}, ', room)
}

function pushLineValue(pieces: Buffer[], before: string, entry: Entry, after: string, escapedBytesMax?: number): void {
  const { json, encoding } = valueJson(entry.value, entry.tag, escapedBytesMax)
  const coded = encoding === undefined ? '' : `, "encoding": "${encoding}"`
  const expires = entry.expiresAt === 0 ? '' : `, "expiresAt": ${entry.expiresAt}`
  pieces.push(Buffer.from(`${before}"value": `), onOneLine(json), Buffer.from(`${coded}${expires}${after}`))
}
