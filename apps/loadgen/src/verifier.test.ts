import { expect, test } from 'vitest'
import { ValueWriter } from './value-codec.js'
import { Verifier } from './verifier.js'

const writer = new ValueWriter(64, true, 1)

function valueWith(record: number, sequence: number): Buffer {
  const bytes = Buffer.alloc(64)
  writer.write(bytes, 0, record, sequence)
  return bytes
}

const check = (verifier: Verifier, record: number, floor: number, value: Buffer) =>
  verifier.check(record, floor, value, 0, value.length)

function written(verifier: Verifier, record: number): number {
  const sequence = verifier.issue(record)
  verifier.acknowledge(record, sequence)
  return sequence
}

test('recognizes correct answers and each kind of wrong one', () => {
  const verifier = new Verifier(10)
  written(verifier, 3)
  const sequence = written(verifier, 3)
  const floor = verifier.floor(3)
  expect([sequence, floor]).toEqual([2, 2])
  expect(check(verifier, 3, floor, valueWith(3, 2))).toBeUndefined()
  expect(check(verifier, 3, floor, valueWith(4, 2))).toBe('wrong-key')
  expect(check(verifier, 3, floor, valueWith(3, 1))).toBe('stale')
  expect(check(verifier, 3, floor, valueWith(3, 9))).toBe('foreign')
  expect(check(verifier, 3, floor, valueWith(3, 2).fill(0, 50))).toBe('corrupt')
  expect(check(verifier, 3, floor, Buffer.from('hello'))).toBe('corrupt')
  expect(verifier.checkAbsent(floor)).toBe('lost')
  expect(verifier.checkAbsent(verifier.floor(4))).toBeUndefined()
})

test('a read that began before the acknowledgement may return the older value', () => {
  const verifier = new Verifier(1)
  written(verifier, 0)
  const floor = verifier.floor(0)
  written(verifier, 0)
  expect(check(verifier, 0, floor, valueWith(0, 1))).toBeUndefined()
  expect(check(verifier, 0, floor, valueWith(0, 2))).toBeUndefined()
  expect(check(verifier, 0, verifier.floor(0), valueWith(0, 1))).toBe('stale')
})

test('writes that are in flight at the same time may be applied in any order', () => {
  const verifier = new Verifier(1)
  written(verifier, 0)
  const [second, third] = [verifier.issue(0), verifier.issue(0)]
  verifier.acknowledge(0, third)
  verifier.acknowledge(0, second)
  // The server may have applied write 3 before write 2, so reading write 2 is valid. Write 1 has certainly been
  // overwritten.
  expect(check(verifier, 0, verifier.floor(0), valueWith(0, second))).toBeUndefined()
  expect(check(verifier, 0, verifier.floor(0), valueWith(0, 1))).toBe('stale')
  const fourth = written(verifier, 0)
  expect(verifier.floor(0)).toBe(fourth)
})

test('the value of a write with unknown outcome may be read or not', () => {
  const verifier = new Verifier(1)
  written(verifier, 0)
  verifier.abandon(0, verifier.issue(0))
  expect(check(verifier, 0, verifier.floor(0), valueWith(0, 1))).toBeUndefined()
  expect(check(verifier, 0, verifier.floor(0), valueWith(0, 2))).toBeUndefined()
})

test('a write with unknown outcome may be applied after a later one', () => {
  const verifier = new Verifier(1)
  written(verifier, 0)
  verifier.abandon(0, verifier.issue(0))
  expect(written(verifier, 0)).toBe(3)
  expect(check(verifier, 0, verifier.floor(0), valueWith(0, 3))).toBeUndefined()
  expect(check(verifier, 0, verifier.floor(0), valueWith(0, 2))).toBeUndefined()
  expect(check(verifier, 0, verifier.floor(0), valueWith(0, 1))).toBe('stale')
})

test('inserted records are verified too', () => {
  const verifier = new Verifier(2)
  written(verifier, 5000)
  expect(verifier.records).toBe(5001)
  expect(verifier.sequences().acknowledged[5000]).toBe(1)
  expect(verifier.floor(9999)).toBe(0)
})

test('a scanned value must belong to its key', () => {
  const verifier = new Verifier(10)
  written(verifier, 3)
  const keyOf = (record: number) => `k${record}`
  expect(verifier.checkScanned('k3', keyOf, valueWith(3, 1), 0, 64)).toBeUndefined()
  expect(verifier.checkScanned('k4', keyOf, valueWith(3, 1), 0, 64)).toBe('wrong-key')
  expect(verifier.checkScanned('k4', keyOf, valueWith(4, 1), 0, 64)).toBe('foreign')
})
