import { ValueCompressor } from './value-compressor.js'

/** Maximum size of a dictionary, which takes space in its table's file and memory in each reader. */
export const dictionaryBytesMax = 16 * 1024
/** Maximum number of bytes that one value contributes to a dictionary. */
const fragmentBytesMax = 1024
/** Maximum size of a dictionary relative to the sampled values, since the dictionary must be stored too. */
const sampleShare = 1 / 8
/** An existing dictionary is reused if the compressed values are at most this many times as large as with a new one. */
const reuseRatioMax = 1.05

/**
 * Builds a dictionary from evenly spaced fragments of a table's first values. Any content would be valid, but this
 * choice is cheap and captures what most values share.
 */
export const makeDictionary = (values: readonly Uint8Array[]): Uint8Array => sampleFragments(values).dictionary

/**
 * Returns the first of `candidates` that compresses the values nearly as well as a new dictionary would, or else that
 * new dictionary.
 */
export function chooseDictionary(values: readonly Uint8Array[], candidates: readonly Uint8Array[]): Uint8Array {
  const { dictionary, others } = sampleFragments(values)
  if (candidates.length === 0) return dictionary
  // Compare only on values that are not part of the new dictionary. It compresses its own values unusually well, so
  // they would make it look better than it will be on the rest of the table.
  const bytesMax = reuseRatioMax * storedBytes(others, dictionary)
  return candidates.find((each) => storedBytes(others, each) <= bytesMax) ?? dictionary
}

function storedBytes(values: readonly Uint8Array[], dictionary: Uint8Array): number {
  const compressor = new ValueCompressor(dictionary)
  return values.reduce((sum, value) => sum + (compressor.compress(value, 0, value.length) || value.length), 0)
}

/** Builds a dictionary from a sample of the values. `others` lists the values that were not sampled. */
function sampleFragments(values: readonly Uint8Array[]): { dictionary: Uint8Array; others: Uint8Array[] } {
  const others: Uint8Array[] = []
  let sampled = 0
  for (const value of values) sampled += Math.min(value.length, fragmentBytesMax)
  const bytesMax = Math.min(dictionaryBytesMax, Math.floor(sampled * sampleShare))
  const dictionary = Buffer.alloc(bytesMax)
  let at = 0
  let credit = 0
  for (const value of values) {
    const fragmentBytes = Math.min(value.length, fragmentBytesMax)
    credit += (fragmentBytes * bytesMax) / sampled
    if (credit < fragmentBytes || at + fragmentBytes > bytesMax) {
      others.push(value)
      continue
    }
    credit -= fragmentBytes
    dictionary.set(value.subarray(0, fragmentBytes), at)
    at += fragmentBytes
  }
  return { dictionary: dictionary.subarray(0, at), others }
}
