import { compareBytes } from '../../bytes/bytes.js'
import { CaskadeError } from '../../errors/errors.js'
import type { Catalog, CatalogIndex } from '../../interface/catalog.js'
import type { IndexDefinition } from '../../interface/store-indexes.js'
import { checkOptionsObject, typeError, unknownOption } from '../../tools/argument-types.js'
import { IndexShape } from './index-shape.js'

const indexesMax = 32
const pathsMax = 4
const pathLengthMax = 256
const prefixBytesMax = 1024
const loneSurrogate = /\p{Surrogate}/u
/**
 * An index's id (`CatalogIndex.number`) is the count of ids assigned so far times this constant, plus a random part. A
 * power loss can roll that count back while an index's entries survive. The random part keeps a new index from reusing
 * their id.
 */
export const numbersPerCount = 2 ** 24

/**
 * Validates an index name: 1 to 64 letters, digits, `_`, `-` or `.`, not starting with `.`.
 *
 * @throws `TypeError` or `RangeError` if the name is invalid.
 */
export function checkIndexName(name: string): void {
  if (typeof name !== 'string') throw typeError('the index name', 'a string', name)
  if (!/^[\w-][\w.-]{0,63}$/.test(name))
    throw new RangeError(
      'the index name must have 1 to 64 letters, digits, "_", "-" or ".", and must not begin with ".", got ' +
        `${JSON.stringify(name.slice(0, 80))}`,
    )
}

/**
 * Validates an index's name and definition, as `StoreIndexes.create` does.
 *
 * @throws `TypeError` or `RangeError` if either is invalid.
 */
export function checkIndexDefinition(name: string, definition: IndexDefinition): void {
  checkIndexName(name)
  checkOptionsObject('an index', definition ?? null)
  const { prefix = '', paths, ...others } = definition
  const [other] = Object.keys(others)
  if (other !== undefined) throw unknownOption('an index', other, ['prefix', 'paths'])
  if (typeof prefix !== 'string') throw typeError('the prefix of an index', 'a string', prefix)
  if (loneSurrogate.test(prefix) || Buffer.byteLength(prefix) > prefixBytesMax)
    throw new RangeError(`the prefix of an index must be valid Unicode text of at most ${prefixBytesMax} bytes`)
  if (!Array.isArray(paths)) throw typeError('the paths of an index', 'an array', paths)
  if (paths.length < 1 || paths.length > pathsMax)
    throw new RangeError(`an index must have 1 to ${pathsMax} paths, got ${paths.length}`)
  for (const path of paths) checkPath(path)
  for (const [i, path] of paths.entries()) {
    const other = paths.find((each, j) => j !== i && `${each}.`.startsWith(`${path}.`))
    if (other !== undefined)
      throw new RangeError(
        `the paths of an index must not overlap, but ${JSON.stringify(path)} contains ${JSON.stringify(other)}`,
      )
  }
}

function checkPath(path: string): void {
  if (typeof path !== 'string') throw typeError('each path', 'a string such as "customer.id"', path)
  if (path.length > pathLengthMax)
    throw new RangeError(`a path must have at most ${pathLengthMax} characters, got ${path.length}`)
  const names = path.split('.')
  if (/^\.?$|\.\./.test(path) || names[0] === '$' || /[[\]*]/.test(path) || loneSurrogate.test(path))
    throw new RangeError(
      `${JSON.stringify(path)} is not a valid path: use field names separated by dots, as in "customer.id". ` +
        'Only the last field may be an array, and it is written without brackets',
    )
}

/** Returns the indexes that users see. While an index is upgraded, its successor follows it under the same name. */
export const listedIndexes = (catalog: Catalog | undefined): CatalogIndex[] =>
  catalog?.indexes?.filter((index) => indexNamed(catalog, index.name) === index) ?? []

export const indexNamed = (catalog: Catalog | undefined, name: string): CatalogIndex | undefined =>
  catalog?.indexes?.find((index) => index.name === name)

/**
 * Returns whether the catalog already has this index. Throws if the index cannot be added, because its name is taken by
 * another definition or the limit on indexes is reached.
 */
export function hasIndex(catalog: Catalog | undefined, name: string, { prefix = '', paths }: IndexDefinition): boolean {
  const existing = indexNamed(catalog, name)
  if (existing === undefined) {
    if (listedIndexes(catalog).length < indexesMax) return false
    throw new RangeError(`a database can have at most ${indexesMax} indexes: drop one first`)
  }
  if (existing.prefix === prefix && JSON.stringify(existing.paths) === JSON.stringify(paths)) return true
  throw new CaskadeError(
    'CASKADE_INDEX_EXISTS',
    `the index ${name} exists with the prefix ${JSON.stringify(existing.prefix)} and the paths ${JSON.stringify(existing.paths)}: drop it first, or choose another name`,
  )
}

/** Adds an unbuilt index to the catalog, unless it already exists. `random` is a number in [0, 1). */
export function withIndex(
  catalog: Catalog,
  name: string,
  definition: IndexDefinition,
  random: number,
  isExact: boolean,
): Catalog {
  if (hasIndex(catalog, name, definition)) return catalog
  const { prefix = '', paths } = definition
  const indexCount = (catalog.indexCount ?? 0) + 1
  const index = { name, prefix, paths: [...paths], ...(isExact && exact), ...unbuiltState(indexCount, random) }
  return { ...catalog, indexCount, indexes: [...(catalog.indexes ?? []), index] }
}

const exact = { version: 2 } as const

/** Returns the index to upgrade next. Only one is upgraded at a time, because it needs space for its entries twice. */
export function nextToUpgrade(catalog: Catalog): CatalogIndex | undefined {
  const listed = listedIndexes(catalog)
  if (listed.length !== catalog.indexes?.length) return undefined
  return listed.find(({ version, building }) => version === undefined && building === undefined)
}

/** Adds an unbuilt successor of `nextToUpgrade`, which replaces that index once it is ready. */
export function withSuccessor(catalog: Catalog, random: number): Catalog {
  const old = nextToUpgrade(catalog)
  if (old === undefined) return catalog
  const indexCount = catalog.indexCount! + 1
  const successor = { ...old, ...exact, ...unbuiltState(indexCount, random) }
  return {
    ...catalog,
    indexCount,
    indexes: catalog.indexes!.flatMap((each) => (each === old ? [old, successor] : each)),
  }
}

const unbuiltState = (count: number, random: number) => ({
  number: count * numbersPerCount + Math.floor(random * numbersPerCount),
  building: { after: '', scanned: 0 },
})

export const withoutIndex = (catalog: Catalog, name: string): Catalog => ({
  ...catalog,
  indexes: catalog.indexes?.filter((index) => index.name !== name),
})

/**
 * Schedules a rebuild of the indexes that cover any key from `first` to `last`, or of all indexes if no keys are given.
 */
export const withIndexesReset = (catalog: Catalog, random: number, first?: Uint8Array, last?: Uint8Array): Catalog =>
  withReset(catalog, random, (index) => {
    const { gte, lt } = IndexShape.of(index).keys
    return !first || !last || (compareBytes(gte, last) <= 0 && (lt === undefined || compareBytes(first, lt) < 0))
  })

/** Gives each stale index a new `number`, which prefixes the keys of its entries, so that it starts empty. */
export function withReset(catalog: Catalog, random: number, isStale: (index: CatalogIndex) => boolean): Catalog {
  if (catalog.indexes?.some(isStale) !== true) return catalog
  let indexCount = catalog.indexCount!
  const indexes = catalog.indexes.map((index) =>
    isStale(index) ? { ...index, ...unbuiltState(++indexCount, random) } : index,
  )
  return { ...catalog, indexCount, indexes }
}

/**
 * Records an index's build progress, or marks the index as ready if `building` is `undefined`. An index that is already
 * ready is left unchanged. A successor that becomes ready replaces its predecessor.
 */
export function withProgress(catalog: Catalog, number: number, building: CatalogIndex['building']): Catalog {
  const index = catalog.indexes?.find((each) => each.number === number)
  if (index?.building === undefined) return catalog
  const { building: _, ...ready } = index
  const replaced = building === undefined ? indexNamed(catalog, index.name) : undefined
  const next = building === undefined ? ready : { ...ready, building }
  return {
    ...catalog,
    indexes: catalog.indexes!.flatMap((each) => (each === index ? next : each === replaced ? [] : each)),
  }
}

/**
 * Returns whether a metadata change drops an index or restarts its build, so that writes stop maintaining its existing
 * entries.
 */
export const dropsIndex = (before: Catalog | undefined, after: Catalog): boolean =>
  before?.indexes?.some(({ number }) => after.indexes?.some((index) => index.number === number) !== true) === true
