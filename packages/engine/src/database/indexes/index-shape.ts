import { type Buffer, isUtf8 } from 'node:buffer'
import { hash } from 'node:crypto'
import { prefixSuccessor, sameSlices } from '../../bytes/bytes.js'
import type { CatalogIndex } from '../../interface/catalog.js'
import { valueTag } from '../../interface/value-tag.js'
import { databaseOfKey } from '../../keys/database-key-format.js'
import { isTransactionKey } from '../../keys/hidden-key-format.js'
import { JsonScanner, type JsonSlice, JsonSyntaxError, storedDepthMax, textOf } from '../../tools/json-scanner.js'
import {
  encodeString,
  encodeValue,
  entryKey,
  indexedKeyBytesMax,
  indexPrefix,
  skipMarker,
  stringBytesMax,
  writeIndexKey,
} from './index-key-format.js'

/** Maximum number of distinct array elements that get index entries for one record. */
const elementsMax = 1000
/**
 * A record with an array gets one index entry per element. This limits the total size of those entries, in bytes. An
 * entry's size is that of its indexed values plus the record's key.
 */
const entryBytesMax = 256 << 10
const objectOpen = 0x7b
const arrayOpen = 0x5b
const none: readonly string[] = []

/** A node in the trie of an index's JSON paths. Its children are keyed by the next member name. */
class PathNode {
  readonly children = new Map<string, PathNode>()
  /** Positions, in the index definition, of the paths that end at or below this node. */
  readonly paths: number[] = []
}

const shapes = new WeakMap<CatalogIndex, IndexShape>()

/**
 * The compiled form of an index definition. It determines which records the index covers, and extracts a record's
 * entries from its JSON value. Writes, backfills and queries share one immutable instance per `CatalogIndex`.
 */
export class IndexShape {
  readonly name: string
  /** Prefix shared by the keys of all the index's entries. */
  readonly entryPrefix: string
  /** Key range that contains the records that the index covers. */
  readonly keys: { readonly gte: Uint8Array; readonly lt: Uint8Array | undefined }
  readonly #pathCount: number
  readonly #root = new PathNode()

  static of(index: CatalogIndex): IndexShape {
    let shape = shapes.get(index)
    if (shape === undefined) {
      shape = new IndexShape(index)
      shapes.set(index, shape)
    }
    return shape
  }

  private constructor({ name, number, prefix, paths }: CatalogIndex) {
    this.name = name
    this.entryPrefix = indexPrefix(number)
    const gte = new TextEncoder().encode(prefix)
    this.keys = { gte, lt: prefixSuccessor(gte) }
    this.#pathCount = paths.length
    for (const [i, path] of paths.entries()) {
      let node = this.#root
      for (const member of path.split('.')) {
        if (!node.children.has(member)) node.children.set(member, new PathNode())
        node = node.children.get(member)!
        node.paths.push(i)
      }
    }
  }

  /** Returns whether the index covers the record with the stored key `source[start, end)`. */
  covers(source: Uint8Array, start: number, end: number): boolean {
    const { gte } = this.keys
    if (end - start < gte.length || !sameSlices(source, start, start + gte.length, gte, 0, gte.length)) return false
    return source[start] !== 0 || (databaseOfKey(source, start, end) === 0 && !isTransactionKey(source, start, end))
  }

  /**
   * Returns one string per index entry of a record, holding that entry's encoded values. If the record cannot be fully
   * indexed, for example because its key or an array is too long, the result includes a `skipMarker` that gives the
   * reason.
   */
  entriesOf(keyLength: number, value: Buffer, tag: number): readonly string[] {
    const slices = this.#find(value, tag)
    if (slices === undefined) return none
    if (keyLength > indexedKeyBytesMax) return [skipMarker.longKeys]
    const arrays = slices.filter(({ start }) => value[start] === arrayOpen)
    if (arrays.length > 1) return [skipMarker.twoArrays]
    if (arrays.length === 0) return [encodeAll(value, slices, stringBytesMax)]
    const entries = new Set<string>()
    let bytes = 0
    forEachElement(value, slices, (each) => {
      if (entries.has(skipMarker.longArrays)) return
      const entry = encodeAll(value, each, stringBytesMax)
      if (entries.has(entry)) return
      bytes += entry.length + keyLength
      entries.add(entries.size < elementsMax && bytes <= entryBytesMax ? entry : skipMarker.longArrays)
    })
    return [...entries]
  }

  /** Writes the key of a record's entry with these values to the shared buffer `entryKey`, and returns its length. */
  setEntryKey(values: string, key: Uint8Array): number {
    const name = key.length > indexedKeyBytesMax ? hash('sha256', key, 'buffer') : key
    return writeIndexKey(entryKey, this.entryPrefix, values, key, name)
  }

  /** Like `setEntryKey`, but returns the key, which is valid until the next call of either method. */
  entryKey(values: string, key: Uint8Array): Uint8Array {
    return entryKey.subarray(0, this.setEntryKey(values, key))
  }

  /**
   * Index entries hold truncated strings. Given an entry's encoded values (`entry`), returns the matching values of the
   * record, encoded at full length.
   */
  untruncatedValues(value: Buffer, tag: number, entry: string): string[] {
    const slices = this.#find(value, tag)
    const untruncated: string[] = []
    if (slices !== undefined)
      forEachElement(value, slices, (each) => {
        if (encodeAll(value, each, stringBytesMax) === entry) untruncated.push(encodeAll(value, each, Infinity))
      })
    return untruncated
  }

  /**
   * Locates the value of each path in a record. Returns `undefined` if the record is not a JSON object, or if a path is
   * missing or leads to an object.
   */
  #find(value: Buffer, tag: number): JsonSlice[] | undefined {
    if (tag !== valueTag.json && tag !== valueTag.raw) return undefined
    const scanner = new JsonScanner(value)
    if (scanner.peek() !== objectOpen || (tag === valueTag.raw && !isUtf8(value))) return undefined
    const slices = new Array<JsonSlice | undefined>(this.#pathCount).fill(undefined)
    try {
      walk(scanner, this.#root, slices)
      scanner.finish()
    } catch (error) {
      if (error instanceof JsonSyntaxError) return undefined
      throw error
    }
    return slices.every((slice) => slice !== undefined && value[slice.start] !== objectOpen)
      ? (slices as JsonSlice[])
      : undefined
  }
}

function walk(scanner: JsonScanner, { children }: PathNode, slices: (JsonSlice | undefined)[]): void {
  scanner.object((name) => {
    const child = children.get(name)
    if (child === undefined) return void scanner.value(storedDepthMax)
    // If a member name occurs more than once, the last occurrence wins, as in `JSON.parse`.
    for (const path of child.paths) slices[path] = undefined
    if (child.children.size === 0) slices[child.paths[0]!] = scanner.value(storedDepthMax)
    else if (scanner.peek() === objectOpen) walk(scanner, child, slices)
    else scanner.value(storedDepthMax)
  })
}

/**
 * Expands an indexed array. `slices` locates the record's JSON value for each indexed path. If exactly one value is an
 * array, `visit` is called for each of its scalar elements, with that element replacing the array. `visit` is called
 * once if there is no array, and never if there are several.
 */
function forEachElement(
  value: Buffer,
  slices: readonly JsonSlice[],
  visit: (slices: readonly JsonSlice[]) => void,
): void {
  const isArray = ({ start }: JsonSlice) => value[start] === arrayOpen
  const at = slices.findIndex(isArray)
  if (at < 0) visit(slices)
  if (at < 0 || at !== slices.findLastIndex(isArray)) return
  const scanner = new JsonScanner(value, slices[at]!.start, slices[at]!.end)
  scanner.array(() => {
    const element = scanner.value(storedDepthMax)
    if (!isArray(element) && value[element.start] !== objectOpen) visit(slices.with(at, element))
  })
}

function encodeAll(value: Buffer, slices: readonly JsonSlice[], bytesMax: number): string {
  let encoded = ''
  for (const slice of slices) encoded += encodeSlice(value, slice, bytesMax)
  return encoded
}

function encodeSlice(value: Buffer, slice: JsonSlice, bytesMax: number): string {
  const { kind, start, end } = slice
  if (kind === 'string')
    return encodeString(value.toString('latin1', start + 1, Math.min(end - 1, start + 1 + bytesMax)), bytesMax)
  return encodeValue(
    kind === 'escaped-string' ? textOf(value, slice) : JSON.parse(value.toString('latin1', start, end)),
    bytesMax,
  )
}
