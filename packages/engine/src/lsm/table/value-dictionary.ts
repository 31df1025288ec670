import { ValueCompressor } from './value-compressor.js'

/** A dictionary takes space in its table's file, and memory in each reader. */
export const dictionaryBytesMax = 16 * 1024
/** At most so many bytes of one value become part of the dictionary. */
const fragmentBytesMax = 1024
/** Largest size of a dictionary relative to the values that it was made from. It is stored too. */
const sampleShare = 1 / 8
/** A dictionary fits values if they take at most so many times the space that they would with a new one. */
const reuseRatioMax = 1.05

/**
 * Makes a dictionary for a table's values: evenly spread pieces of its first ones. Any bytes would be correct. This
 * choice is cheap and has what most values share.
 */
export const makeDictionary = (values: readonly Uint8Array[]): Uint8Array => sampleFragments(values).dictionary

/** The first of `candidates` that fits the values, or else a new dictionary. */
export function chooseDictionary(values: readonly Uint8Array[], candidates: readonly Uint8Array[]): Uint8Array {
  const { dictionary, others } = sampleFragments(values)
  if (candidates.length === 0) return dictionary
  // Values that are part of the new dictionary would make it look better than it is for the rest of the table.
  const bytesMax = reuseRatioMax * storedBytes(others, dictionary)
  return candidates.find((each) => storedBytes(others, each) <= bytesMax) ?? dictionary
}

function storedBytes(values: readonly Uint8Array[], dictionary: Uint8Array): number {
  const compressor = new ValueCompressor(dictionary)
  return values.reduce((sum, value) => sum + (compressor.compress(value, 0, value.length) || value.length), 0)
}

/** `others`: the values of which it has no piece. */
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
