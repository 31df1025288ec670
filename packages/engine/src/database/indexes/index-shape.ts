import { type Buffer, isUtf8 } from 'node:buffer'
import { prefixSuccessor, sameSlices } from '../../bytes/bytes.js'
import type { CatalogIndex } from '../../catalog.js'
import { databaseOfKey } from '../../database-key-format.js'
import { isTransactionKey } from '../../hidden-key-format.js'
import { JsonScanner, type JsonSlice, JsonSyntaxError, storedDepthMax, textOf } from '../../json-scanner.js'
import { valueTag } from '../../value-tag.js'
import {
  encodeString,
  encodeValue,
  indexedKeyBytesMax,
  indexPrefix,
  skipMarker,
  stringBytesMax,
} from './index-key-format.js'

/** Only so many different elements of an array get entries. */
const elementsMax = 1000
/** And only as long as their values and the key of the record take so many bytes together. */
const entryBytesMax = 256 << 10
const objectOpen = 0x7b
const arrayOpen = 0x5b
const none: readonly string[] = []

/** The names that paths go on with. */
class PathNode {
  readonly children = new Map<string, PathNode>()
  /** The numbers of the paths that end here or below. */
  readonly paths: number[] = []
}

const shapes = new WeakMap<CatalogIndex, IndexShape>()

/** Tells which entries an index has for a record. */
export class IndexShape {
  readonly name: string
  /** What the keys of its entries begin with. */
  readonly entryPrefix: string
  /** The records that it is for are in this range. */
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

  /** Whether it is for the record with this stored key. */
  covers(source: Uint8Array, start: number, end: number): boolean {
    const { gte } = this.keys
    if (end - start < gte.length || !sameSlices(source, start, start + gte.length, gte, 0, gte.length)) return false
    return source[start] !== 0 || (databaseOfKey(source, start, end) === 0 && !isTransactionKey(source, start, end))
  }

  /** The encoded values of each entry of a record, or a note of why it has none. */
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

  /** The values from which a record gets this entry, encoded with the whole of each string. */
  untruncatedValues(value: Buffer, tag: number, entry: string): string[] {
    const slices = this.#find(value, tag)
    const untruncated: string[] = []
    if (slices !== undefined)
      forEachElement(value, slices, (each) => {
        if (encodeAll(value, each, stringBytesMax) === entry) untruncated.push(encodeAll(value, each, Infinity))
      })
    return untruncated
  }

  /** Where the value of each path is. `undefined`: the record is no JSON, lacks a path, or has an object there. */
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
    // Of members with the same name the last one counts, as in `JSON.parse`.
    for (const path of child.paths) slices[path] = undefined
    if (child.children.size === 0) slices[child.paths[0]!] = scanner.value(storedDepthMax)
    else if (scanner.peek() === objectOpen) walk(scanner, child, slices)
    else scanner.value(storedDepthMax)
  })
}

/** Calls `visit` with each element in place of the array, but for arrays and objects. Without an array: once. With two: never. */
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
