import { createHash } from 'node:crypto'
import { partitionOfSlot } from '@caskade/cluster'
import { type IngestRecord, slotCount, slotOfKey } from '@caskade/engine'
import { keyOf, valueBytes } from './cluster-load.js'

const blockKeys = 10_000
/** So many keys have the same length, and so ascend with their numbers. */
export const keysMax = blockKeys ** 2

const slotOf = (key: Buffer) => slotOfKey(key, 0, key.length)
const lowKeys = Array.from({ length: blockKeys }, (_, low) => Buffer.from(keyOf(low)))
// A slot is a CRC, so it is the XOR of a part for the first four digits and a part for the last four.
const lowSlots = Uint16Array.from(lowKeys, (key) => slotOf(key) ^ slotOf(lowKeys[0]!))
const highSlots = Uint16Array.from(lowKeys, (_, high) => slotOf(Buffer.from(keyOf(high * blockKeys))))

export const slotOfNumber = (number: number): number =>
  highSlots[Math.floor(number / blockKeys)]! ^ lowSlots[number % blockKeys]!

/** Half of each does not compress. They are the same in all processes. */
export const makeValues = (): Buffer[] =>
  Array.from({ length: 1 << 16 }, (_, i) => {
    const value = Buffer.allocUnsafe(valueBytes).fill('{"name":"a field of a record","state":"active"}   ')
    value.set(
      createHash('shake256', { outputLength: valueBytes / 2 })
        .update(`${i}`)
        .digest(),
    )
    return value
  })

/** Of the first `keys` records, those in the owned partitions, ascending. Yields the same object each time. */
export function* ownedRecords(keys: number, isOwned: readonly boolean[], version: number): Generator<IngestRecord> {
  const values = makeValues()
  const key = Buffer.from(keyOf(0))
  const record = { key, value: values[0]!, version }
  for (let first = 0; first < keys; first += blockKeys) {
    key.write(keyOf(first))
    const highSlot = highSlots[first / blockKeys]!
    for (let low = 0; low < Math.min(blockKeys, keys - first); low++) {
      if (!isOwned[partitionOfSlot(highSlot ^ lowSlots[low]!, isOwned.length)]) continue
      for (let at = key.length - 4; at < key.length; at++) key[at] = lowKeys[low]![at]!
      record.value = values[(first + low) % values.length]!
      // As if they were written one after the other.
      record.version = version - (keys - first - low) * 41
      yield record
    }
  }
}

/** Of the first `keys` key numbers, those in the wanted partitions. */
export function keysIn(keys: number, isWanted: readonly boolean[]): Int32Array {
  const ofSlot = Uint8Array.from({ length: slotCount }, (_, slot) => +isWanted[partitionOfSlot(slot, isWanted.length)]!)
  const found = new Int32Array(keys)
  let count = 0
  for (let number = 0; number < keys; number++) if (ofSlot[slotOfNumber(number)] === 1) found[count++] = number
  return found.slice(0, count)
}
