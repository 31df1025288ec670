import { type BorrowedRecord, copyBytes, textOf, valueTag, versionOf } from '@caskade/engine'
import type { QueryStepSink } from '@caskade/engine/internal'
import type { Entry, Key } from './database.js'
import type { Encodings, RecordDecoder } from './record-codec.js'

const [comma, arrayOpen, arrayClose] = [0x2c, 0x5b, 0x5d]
/** A step ends before the next one begins, so all share this memory. */
const json = new Uint8Array(32 << 10)
/** Short, because each key that is cut from this text keeps all of it alive. */
const keyBuffer = new Uint8Array(512)
const keyEnds = new Uint16Array(keyBuffer.length)

/**
 * Makes results of the records that a step of a query lends. Small JSON values are parsed together as one array, and their keys
 * decoded as one text. No value can reach into the next: only valid JSON has entries in an index.
 */
export class QuerySink<K extends Key> implements QueryStepSink {
  readonly #decoder: RecordDecoder<K>
  readonly #options: Encodings
  readonly #isText: boolean
  readonly #results: Entry<unknown, K>[] = []
  /** So many of the last results lack their key and value. */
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
      expiresAt: record.expiresAt || undefined,
    }
    if (!(this.#isText && record.tag === valueTag.json && this.#tryBuffer(keys, start, end, record))) {
      this.finish()
      result.key = this.#decoder.key(keys.subarray(start, end))
      result.value = this.#decoder.value(record, this.#options)
    }
    this.#results.push(result)
  }

  /** False: there is no room, or the key is not ASCII. */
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

  /** Completes the results so far, and returns them. */
  finish(): Entry<unknown, K>[] {
    const results = this.#results
    const count = this.#pendingCount
    if (count === 0) return results
    json[0] = arrayOpen
    json[this.#jsonEnd] = arrayClose
    const values: unknown[] = JSON.parse(textOf(json, 0, this.#jsonEnd + 1))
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
