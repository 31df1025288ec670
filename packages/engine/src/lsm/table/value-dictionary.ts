import { ValueCompressor } from './value-compressor.js'

/** A dictionary takes space in its table's file, and memory in each reader. */
export const dictionaryBytesMax = 16 * 1024
/** At most so many bytes of one value become part of the dictionary. */
const pieceBytesMax = 1024
/** Largest size of a dictionary relative to the values that it was made from. It is stored too. */
const sampleShare = 1 / 8
/** A dictionary fits values if they take at most so many times the space that they would with a new one. */
const fitsUpTo = 1.05

/**
 * Makes a dictionary for a table's values: evenly spread pieces of its first ones. Any bytes would be correct. This
 * choice is cheap and has what most values share.
 */
export const makeDictionary = (values: readonly Uint8Array[]): Uint8Array => takePieces(values).dictionary

/** The first of `known` that fits the values, or else a new dictionary. */
export function chooseDictionary(values: readonly Uint8Array[], known: readonly Uint8Array[]): Uint8Array {
  const { dictionary, others } = takePieces(values)
  if (known.length === 0) return dictionary
  // Values that are part of the new dictionary would make it look better than it is for the rest of the table.
  const most = fitsUpTo * storedBytes(others, dictionary)
  return known.find((each) => storedBytes(others, each) <= most) ?? dictionary
}

function storedBytes(values: readonly Uint8Array[], dictionary: Uint8Array): number {
  const compressor = new ValueCompressor(dictionary)
  return values.reduce((sum, value) => sum + (compressor.compress(value, 0, value.length) || value.length), 0)
}

/** `others`: the values of which it has no piece. */
function takePieces(values: readonly Uint8Array[]): { dictionary: Uint8Array; others: Uint8Array[] } {
  const others: Uint8Array[] = []
  let sampled = 0
  for (const value of values) sampled += Math.min(value.length, pieceBytesMax)
  const most = Math.min(dictionaryBytesMax, Math.floor(sampled * sampleShare))
  const dictionary = Buffer.alloc(most)
  let at = 0
  let credit = 0
  for (const value of values) {
    const piece = Math.min(value.length, pieceBytesMax)
    credit += (piece * most) / sampled
    if (credit < piece || at + piece > most) {
      others.push(value)
      continue
    }
    credit -= piece
    dictionary.set(value.subarray(0, piece), at)
    at += piece
  }
  return { dictionary: dictionary.subarray(0, at), others }
}
