import { sameSlices } from '../../bytes/bytes.js'
import { copyBytes } from '../../bytes/copy-bytes.js'
import type { RecordFields } from '../../log/record.js'

/** A copy of the last record's key. */
export class LastKey {
  #key = new Uint8Array(256)
  #length = -1

  /** Whether the record has another key than the last one. Remembers its key. */
  advanceTo({ keyBytes, keyStart, keyEnd }: RecordFields): boolean {
    if (sameSlices(keyBytes, keyStart, keyEnd, this.#key, 0, this.#length)) return false
    this.#length = keyEnd - keyStart
    if (this.#length > this.#key.length) this.#key = new Uint8Array(2 * this.#length)
    copyBytes(keyBytes, keyStart, keyEnd, this.#key, 0)
    return true
  }
}
