import { Buffer, isUtf8 } from 'node:buffer'
import { hash } from 'node:crypto'
import { prefixSuccessor, sameSlices } from '../../bytes/bytes.js'
import type { CatalogIndex } from '../../interface/catalog.js'
import { valueTag } from '../../interface/value-tag.js'
import { databaseOfKey } from '../../keys/database-key-format.js'
import { isTransactionKey } from '../../keys/hidden-key-format.js'
import { findField } from '../../tools/field-path.js'
import { JsonScanner, type JsonSlice, JsonSyntaxError, storedDepthMax, textOf } from '../../tools/json-scanner.js'
import {
  bytesOf,
  encodeNumberText,
  encodeString,
  encodeValue,
  entryKey,
  indexedKeyBytesMax,
  indexPrefix,
  lowestValue,
  markedKeyBytesMax,
  skipMarker,
  stringBytesMax,
  writeIndexKey,
} from './index-key-format.js'

/** Maximum number of one record's entries: its distinct array elements, or their combinations. */
const elementsMax = 1000
/**
 * A record with an array gets one index entry per element. This limits the total size of those entries, in bytes. An
 * entry's size is that of its indexed values plus the record's key.
 */
const entryBytesMax = 256 << 10
const objectOpen = 0x7b
const arrayOpen = 0x5b
const byteOrderMark = [0xef, 0xbb, 0xbf]
const none: readonly string[] = []

const markerReasons: Readonly<Record<string, string>> = {
  [skipMarker.longArrays]: 'an array has too many elements',
  [skipMarker.twoArrays]: 'two paths have arrays with too many combinations',
  [skipMarker.longKeys]: `the key has more than ${indexedKeyBytesMax} bytes`,
}

/** Where a record has each of an index's paths. */
interface Fields {
  readonly slices: (JsonSlice | undefined)[]
  /** Whether a member's name has a dot, so that it may stand for several steps of a path. */
  hasDottedName: boolean
}

/** A node in the trie of an index's JSON paths. Its children are keyed by the next member name. */
class PathNode {
  readonly children = new Map<string, PathNode>()
  /** Positions, in the index definition, of the paths that end at or below this node. */
  readonly paths: number[] = []
  hasGrandchildren = false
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
  /** Key range that contains the index's markers. */
  readonly markers: { readonly gte: Uint8Array; readonly lt: Uint8Array }
  /** Whether the index follows the rules of version 2: see `CatalogIndex.version`. */
  readonly isExact: boolean
  readonly #paths: readonly string[]
  readonly #root = new PathNode()

  static of(index: CatalogIndex): IndexShape {
    let shape = shapes.get(index)
    if (shape === undefined) {
      shape = new IndexShape(index)
      shapes.set(index, shape)
    }
    return shape
  }

  private constructor({ name, number, prefix, paths, version }: CatalogIndex) {
    this.name = name
    this.entryPrefix = indexPrefix(number)
    const gte = new TextEncoder().encode(prefix)
    this.keys = { gte, lt: prefixSuccessor(gte) }
    this.markers = { gte: bytesOf(this.entryPrefix), lt: bytesOf(this.entryPrefix + lowestValue) }
    this.isExact = version !== undefined
    this.#paths = paths
    for (const [i, path] of paths.entries()) {
      let node = this.#root
      const members = path.split('.')
      for (const [depth, member] of members.entries()) {
        node.hasGrandchildren ||= depth < members.length - 1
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
   * Returns one string per index entry of a record, holding that entry's encoded values. A record with too many entries
   * or a long key gets a `skipMarker` instead. Version 1 also keeps the first entries of a long array.
   */
  entriesOf(keyLength: number, value: Buffer, tag: number): readonly string[] {
    const slices = this.#find(value, tag)
    if (slices === undefined) return none
    if (keyLength > indexedKeyBytesMax) return [skipMarker.longKeys]
    let arrays = 0
    for (const { start } of slices) if (value[start] === arrayOpen) arrays++
    if (arrays === 0) {
      let entry = ''
      for (const slice of slices) entry += encodeSlice(value, slice, stringBytesMax, this.isExact)
      return [entry]
    }
    if (arrays > 1 && !this.isExact) return [skipMarker.twoArrays]
    const lists = slices.map((slice) => {
      const distinct = new Set<string>()
      forEachScalar(value, slice, (each) => {
        if (distinct.size <= elementsMax) distinct.add(encodeSlice(value, each, stringBytesMax, this.isExact))
      })
      return [...distinct]
    })
    if (lists.some((list) => list.length === 0)) return none
    const entries = lists.reduce((heads, tails) => combine(heads, tails, elementsMax + 1))
    let bytes = 0
    const fitting = entries.findIndex((entry, i) => {
      bytes += entry.length + keyLength
      return i === elementsMax || bytes > entryBytesMax
    })
    if (fitting < 0) return entries
    if (arrays > 1) return [skipMarker.twoArrays]
    return [...(this.isExact ? none : entries.slice(0, fitting)), skipMarker.longArrays]
  }

  /** Writes the key of a record's entry with these values to the shared buffer `entryKey`, and returns its length. */
  setEntryKey(values: string, key: Uint8Array): number {
    const name = key.length > indexedKeyBytesMax ? this.#nameOfLong(key) : key
    return writeIndexKey(entryKey, this.entryPrefix, values, key, name)
  }

  #nameOfLong(key: Uint8Array): Uint8Array {
    if (this.isExact && key.length <= markedKeyBytesMax) return key
    return Buffer.concat([key.subarray(0, this.isExact ? markedKeyBytesMax : 0), hash('sha256', key, 'buffer')])
  }

  /** Like `setEntryKey`, but returns the key, which is valid until the next call of either method. */
  entryKey(values: string, key: Uint8Array): Uint8Array {
    return entryKey.subarray(0, this.setEntryKey(values, key))
  }

  /** Returns, for each path, the record's scalars: as an entry holds them, and whole. A value may occur twice. */
  scalarsOf(value: Buffer, tag: number): Scalar[][] {
    const slices = this.#find(value, tag)
    return this.#paths.map((_, i) => {
      const scalars: Scalar[] = []
      if (slices !== undefined)
        forEachScalar(value, slices[i]!, (slice) => {
          const whole = encodeSlice(value, slice, Number.POSITIVE_INFINITY, true)
          const isSame = this.isExact && whole.length <= stringBytesMax
          scalars.push({ stored: isSame ? whole : encodeSlice(value, slice, stringBytesMax, this.isExact), whole })
        })
      return scalars
    })
  }

  /** Says why a record has no entry, without naming its key or values. Returns `undefined` if it has one. */
  reasonForNoEntry(keyLength: number, value: Buffer, tag: number): string | undefined {
    const [first] = this.entriesOf(keyLength, value, tag)
    if (first !== undefined && !this.isExact && first === skipMarker.twoArrays) return 'two paths have arrays'
    if (first !== undefined) return markerReasons[first]?.concat(this.isExact ? ', so each query reads the record' : '')
    if (!this.isExact && (tag === valueTag.text || tag === valueTag.binary))
      return 'the value is stored as a string or bytes, which the index takes only after its upgrade'
    const slices = this.#locate(value, tag)
    if (slices === undefined) return 'the value is not a JSON object'
    for (const [i, path] of this.#paths.entries()) {
      const slice = slices[i]
      if (slice === undefined) {
        const isArrayAt = ({ index }: { index: number }) =>
          value[findField(value, path.slice(0, index), this.#startOf(value))?.start ?? -1] === arrayOpen
        return path.matchAll(/\./g).some(isArrayAt)
          ? `${path} passes through an array, but a path may only end at one`
          : `${path} is missing`
      }
      if (value[slice.start] === objectOpen) return `${path} is an object`
      const scalars: JsonSlice[] = []
      forEachScalar(value, slice, (each) => scalars.push(each))
      if (scalars.length > 0) continue
      return value[slice.start] === arrayOpen
        ? `${path} is an array without a string, number, boolean or null`
        : `${path} is NaN or Infinity`
    }
    return undefined
  }

  /** Locates the value of each path in a record. Returns `undefined` unless each is an array or a scalar. */
  #find(value: Buffer, tag: number): JsonSlice[] | undefined {
    const slices = this.#locate(value, tag)
    if (slices === undefined) return undefined
    for (const slice of slices)
      if (slice === undefined || value[slice.start] === objectOpen || isNonFinite(value, slice)) return undefined
    return slices as JsonSlice[]
  }

  #startOf(value: Buffer): number {
    return value[0] === byteOrderMark[0] && this.isExact && byteOrderMark.every((byte, i) => value[i] === byte)
      ? byteOrderMark.length
      : 0
  }

  /** Returns `undefined` if the record is not a JSON object. */
  #locate(value: Buffer, tag: number): Fields['slices'] | undefined {
    if (this.isExact ? tag >= valueTag.hash : tag !== valueTag.json && tag !== valueTag.raw) return undefined
    const start = this.#startOf(value)
    const scanner = new JsonScanner(value, start)
    if (scanner.peek() !== objectOpen || (tag !== valueTag.json && !isUtf8(value))) return undefined
    scanner.allowsNonFinite = this.isExact
    const slices = new Array<JsonSlice | undefined>(this.#paths.length).fill(undefined)
    const fields = { slices, hasDottedName: false }
    try {
      walk(scanner, this.#root, fields)
      scanner.finish()
      return fields.hasDottedName && this.isExact ? this.#paths.map((path) => findField(value, path, start)) : slices
    } catch (error) {
      if (error instanceof JsonSyntaxError) return undefined
      throw error
    }
  }
}

/** An encoded value. */
export interface Scalar {
  readonly stored: string
  readonly whole: string
}

/** Finds all paths in one pass, as `findField` would unless a name has a dot. */
function walk(scanner: JsonScanner, { children, hasGrandchildren }: PathNode, fields: Fields): void {
  const { slices } = fields
  scanner.object((name) => {
    const child = children.get(name)
    if (child === undefined) {
      if (hasGrandchildren && name.includes('.')) fields.hasDottedName = true
      return void scanner.value(storedDepthMax)
    }
    // If a member name occurs more than once, the last occurrence wins, as in `JSON.parse`.
    for (const path of child.paths) slices[path] = undefined
    if (child.children.size === 0) slices[child.paths[0]!] = scanner.value(storedDepthMax)
    else if (scanner.peek() === objectOpen) walk(scanner, child, fields)
    else scanner.value(storedDepthMax)
  })
}

/** Whether the value is `NaN`, `Infinity` or `-Infinity`, which are the only ones that end so. */
const isNonFinite = (value: Buffer, { end }: JsonSlice): boolean => value[end - 1] === 0x4e || value[end - 1] === 0x79

/** Visits a scalar, or the scalar elements of an array. */
function forEachScalar(value: Buffer, slice: JsonSlice, visit: (scalar: JsonSlice) => void): void {
  const visitScalar = (each: JsonSlice): void => {
    if (value[each.start] !== arrayOpen && value[each.start] !== objectOpen && !isNonFinite(value, each)) visit(each)
  }
  if (value[slice.start] !== arrayOpen) return void visitScalar(slice)
  const scanner = new JsonScanner(value, slice.start, slice.end)
  scanner.allowsNonFinite = true
  scanner.array(() => visitScalar(scanner.value(storedDepthMax)))
}

/** Returns the first `limit` ways to follow a head by a tail. */
function combine(heads: readonly string[], tails: readonly string[], limit: number): string[] {
  const all: string[] = []
  for (const head of heads) for (const tail of tails) if (all.push(head + tail) === limit) return all
  return all
}

function encodeSlice(value: Buffer, slice: JsonSlice, bytesMax: number, isExact: boolean): string {
  const { kind, start, end } = slice
  if (kind === 'string')
    return encodeString(value.toString('latin1', start + 1, Math.min(end - 1, start + 1 + bytesMax)), bytesMax)
  if (kind === 'escaped-string') return encodeValue(textOf(value, slice), bytesMax)
  const text = value.toString('latin1', start, end)
  // Digits and the minus sign precede all letters.
  return value[start]! <= 0x39 ? encodeNumberText(text, bytesMax, isExact) : encodeValue(JSON.parse(text), bytesMax)
}
