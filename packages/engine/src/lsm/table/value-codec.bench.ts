import { compressSync, uncompressSync } from 'lz4-napi'
import { viewOf } from '../../bytes/bytes.js'
import { ValueCompressor } from './value-compressor.js'
import { ValueDecoder } from './value-decoder.js'
import { makeDictionary } from './value-dictionary.js'

type Cases = Record<string, () => () => unknown>

/** The first `length` bytes of a JSON array of records with pseudo-random fields. */
function jsonValue(seed: number, length: number): Buffer {
  const records = Array.from({ length: Math.ceil(length / 64) }, (_, i) => {
    const id = Math.imul(1000 * seed + i + 1, 0x9e3779b1) >>> 0
    const name = `user-${id.toString(36)}`
    return { id, name, email: `${name}@example.org`, state: id % 3 ? 'active' : 'blocked', visits: id % 1000 }
  })
  return Buffer.from(JSON.stringify(records).slice(0, length))
}

export const cases: Cases = {}
/** The same cases for `lz4-napi`. It runs without a dictionary, which is its fastest mode. */
const library: Cases = {}
export const peers = { 'lz4-napi': library }

for (const length of [100, 1000, 16_000]) {
  const [compress, decompress] = [`compress a value of ${length} bytes`, `decompress a value of ${length} bytes`]
  const value = jsonValue(0, length)
  const samples = Array.from({ length: Math.ceil(100_000 / length) }, (_, i) => jsonValue(i + 1, length))
  const dictionary = makeDictionary(samples)
  const [compressor, decoder] = [new ValueCompressor(dictionary), new ValueDecoder(dictionary)]
  const storedBytes = compressor.compress(value, 0, length)
  const stored = Buffer.from(compressor.output.subarray(0, storedBytes))
  const [view, valueView] = [viewOf(stored), viewOf(value)]
  const decode = (): unknown => decoder.decode(stored, view, 0, stored.length, length)
  if (!decode()) throw new Error(`the value of ${length} bytes was not compressed`)
  cases[compress] = () => () => compressor.compress(value, 0, length, valueView)
  cases[decompress] = () => decode

  const block = compressSync(value)
  library[compress] = () => () => compressSync(value)
  library[decompress] = () => () => uncompressSync(block)
}
