import { type BorrowedRecord, copyBytes, textOf, valueTag, versionOf } from '@caskade/engine'
import { parseJson, type QueryStepSink } from '@caskade/engine/internal'
import type { Entry, Key } from './database.js'
import type { Encodings, RecordDecoder } from './record-codec.js'

const [comma, arrayOpen, arrayClose] = [0x2c, 0x5b, 0x5d]
/**
 * Buffer for JSON values that are not parsed yet. All `QuerySink`s share it, because each finishes its batch of results
 * before another begins.
 */
const json = new Uint8Array(32 << 10)
/**
 * Buffer for keys that are not decoded yet. They are decoded as one string, which every key sliced from it keeps alive,
 * so the buffer is small.
 */
const keyBuffer = new Uint8Array(512)
const keyEnds = new Uint16Array(keyBuffer.length)

/**
 * Converts one batch of an index query's zero-copy records into result entries. For speed, small JSON values are
 * buffered and parsed together as one array, and their keys are decoded as one string. Joining values is safe because
 * only valid JSON is indexed.
 */
export class QuerySink<K extends Key> implements QueryStepSink {
  readonly #decoder: RecordDecoder<K>
  readonly #options: Encodings
  readonly #isText: boolean
  readonly #results: Entry<unknown, K>[] = []
  /** Number of trailing results whose key and value are still buffered. */
  #pendingCount = 0
  #jsonEnd = 0
  #keysEnd = 0

  constructor(decoder: RecordDecoder<K>, options: Encodings) {
    this.#decoder = decoder
    this.#options = options
    this.#isText = !decoder.returnsBytes(options)
  }

  take(keys: Uint8Array, _entryStart: number, start: number, end: number, record: BorrowedRecord): void {
    const result = {
      key: '' as K,
      value: null as unknown,
      version: versionOf(record),
      expiresAt: this.#decoder.expiry(record.expiresAt),
    }
    if (!(this.#isText && record.tag === valueTag.json && this.#tryBuffer(keys, start, end, record))) {
      this.finish()
      result.key = this.#decoder.key(keys.subarray(start, end))
      result.value = this.#decoder.value(record, this.#options)
    }
    this.#results.push(result)
  }

  /** Buffers a record's key and JSON value. Returns `false` if a buffer is full or the key is not ASCII. */
  #tryBuffer(keys: Uint8Array, start: number, end: number, { bytes, valueStart, valueEnd }: BorrowedRecord): boolean {
    let at = this.#keysEnd
    if (at + end - start > keyBuffer.length || this.#jsonEnd + valueEnd - valueStart + 2 > json.length) return false
    for (let i = start; i < end; i++) {
      if (keys[i]! > 0x7f) return false
      keyBuffer[at++] = keys[i]!
    }
    this.#keysEnd = at
    keyEnds[this.#pendingCount++] = at
    json[this.#jsonEnd] = comma
    this.#jsonEnd = copyBytes(bytes, valueStart, valueEnd, json, this.#jsonEnd + 1)
    return true
  }

  /** Decodes the buffered keys and values, and returns all results so far. */
  finish(): Entry<unknown, K>[] {
    const results = this.#results
    const count = this.#pendingCount
    if (count === 0) return results
    json[0] = arrayOpen
    json[this.#jsonEnd] = arrayClose
    const values = parseJson(json, 0, this.#jsonEnd + 1) as unknown[]
    const text = textOf(keyBuffer, 0, this.#keysEnd)
    for (let i = 0, start = 0; i < count; start = keyEnds[i++]!) {
      const result = results[results.length - count + i]!
      result.key = text.slice(start, keyEnds[i]) as K
      result.value = values[i]
    }
    this.#pendingCount = 0
    this.#jsonEnd = 0
    this.#keysEnd = 0
    return results
  }
}
