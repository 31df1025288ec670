import { keyBytesMax } from '../../interface/store.js'

/**
 * Checks that the keys of an ingest are strictly ascending. Keeps a copy of the previous key, because callers may reuse
 * their arrays.
 */
export class KeyOrder {
  readonly #last = new Uint8Array(keyBytesMax)
  #lastBytes = 0

  check(key: Uint8Array): void {
    const last = this.#last
    const { length } = key
    const commonLength = Math.min(length, this.#lastBytes)
    let i = 0
    while (i < commonLength && last[i] === key[i]) i++
    if (i === length || (i < commonLength && key[i]! < last[i]!))
      throw new RangeError(
        `ingest() needs ascending keys without duplicates: ${describeKey(key)} came after ${describeKey(last.subarray(0, this.#lastBytes))}`,
      )
    if (length - i > 16) last.set(key)
    else for (; i < length; i++) last[i] = key[i]!
    this.#lastBytes = length
  }
}

function describeKey(key: Uint8Array): string {
  const text = JSON.stringify(Buffer.from(key.subarray(0, 64)).toString('latin1'))
  return key.length > 64 ? `${text} (cut)` : text
}
