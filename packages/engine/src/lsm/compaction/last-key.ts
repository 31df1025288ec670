import { sameSlices } from '../../bytes/bytes.js'
import { copyBytes } from '../../bytes/copy-bytes.js'
import type { RecordFields } from '../../log/record.js'

/** Holds a copy of the previous record's key, to detect where a new key begins. */
export class LastKey {
  #key = new Uint8Array(256)
  #length = -1

  /** Remembers the record's key, and returns whether it differs from the previous key. */
  advanceTo({ keyBytes, keyStart, keyEnd }: RecordFields): boolean {
    if (sameSlices(keyBytes, keyStart, keyEnd, this.#key, 0, this.#length)) return false
    this.#length = keyEnd - keyStart
    if (this.#length > this.#key.length) this.#key = new Uint8Array(2 * this.#length)
    copyBytes(keyBytes, keyStart, keyEnd, this.#key, 0)
    return true
  }
}
