import { CaskadeError } from '../errors/errors.js'
import type { Catalog } from '../interface/catalog.js'
import type { Store } from '../interface/store.js'
import type { StoreHistory } from '../interface/store-history.js'
import type { IndexStatus, StoreIndexes } from '../interface/store-indexes.js'
import { listedIndexes } from './indexes/index-policy.js'

/*
 * Defines which metadata each way of copying a database preserves: see
 * docs/reference/backup-contents.md#which-copy-keeps-what. For the records themselves, see spaces.ts.
 */

/**
 * What happens to one part of a database's metadata in a copy:
 * - `kept`: copied unchanged.
 * - `renewed`: recreated from its settings, as a new id, rebuilt indexes or an empty history.
 * - `left out`: omitted, which the command reports. Indexes and buckets are left out only if the user asks for that.
 */
export type CopyTreatment = 'kept' | 'renewed' | 'left out'
export type CopiedPart = 'id' | 'indexes' | 'history' | 'users' | 'eviction' | 'buckets'

/**
 * Maps each field of the database's metadata (`Catalog`) to the column of `copyRules` that governs it. The mark of an
 * unfinished restore or import has no column: `copyCatalog` always keeps it, so that the copy is closed too.
 */
const partOfField: Readonly<Record<keyof Catalog, CopiedPart | undefined>> = {
  id: 'id',
  indexes: 'indexes',
  indexCount: 'indexes',
  history: 'history',
  switched: 'history',
  historyEnd: 'history',
  lastSwitch: 'history',
  users: 'users',
  userChanges: 'users',
  awaitsLogin: 'users',
  loading: undefined,
  lastLoadingId: undefined,
  eviction: 'eviction',
  bucketLimits: 'eviction',
}

/**
 * For each way of copying a database, what happens to each part of its metadata. `inPlace`, `checkpoint` and
 * `stoppedMember` keep the store's files, including the stored metadata. A checkpoint gets its new database id and
 * empty history (change log) when it is first opened.
 */
// biome-ignore format: a table
export const copyRules = {
  inPlace:           { id: 'kept',    indexes: 'kept',     history: 'kept',     users: 'kept',     eviction: 'kept',     buckets: 'kept' },
  checkpoint:        { id: 'renewed', indexes: 'kept',     history: 'renewed',  users: 'kept',     eviction: 'kept',     buckets: 'kept' },
  stoppedMember:     { id: 'renewed', indexes: 'renewed',  history: 'renewed',  users: 'kept',     eviction: 'kept',     buckets: 'kept' },
  cluster:           { id: 'renewed', indexes: 'renewed',  history: 'renewed',  users: 'kept',     eviction: 'kept',     buckets: 'kept' },
  toLsm:             { id: 'renewed', indexes: 'renewed',  history: 'renewed',  users: 'kept',     eviction: 'kept',     buckets: 'kept' },
  toBitcask:         { id: 'renewed', indexes: 'left out', history: 'left out', users: 'kept',     eviction: 'kept',     buckets: 'left out' },
  targetToDirectory: { id: 'renewed', indexes: 'renewed',  history: 'left out', users: 'kept',     eviction: 'kept',     buckets: 'kept' },
  targetToServer:    { id: 'renewed', indexes: 'renewed',  history: 'left out', users: 'kept',     eviction: 'kept',     buckets: 'kept' },
  export:            { id: 'renewed', indexes: 'renewed',  history: 'left out', users: 'left out', eviction: 'left out', buckets: 'kept' },
} as const satisfies Record<string, Record<CopiedPart, CopyTreatment>>

export type CopyMethod = keyof typeof copyRules

const fieldsOf = (
  catalog: Catalog | undefined,
  isIncluded: (part: CopiedPart | undefined) => boolean,
): Partial<Catalog> =>
  Object.fromEntries(Object.entries(catalog ?? {}).filter(([field]) => isIncluded(partOfField[field as keyof Catalog])))

/**
 * Returns the metadata that a continuous backup stores with each recovery point. Users have objects of their own,
 * because reading them needs another permission, and a restore takes the newest ones.
 */
export const withoutUsers = (catalog: Catalog | undefined): Catalog | undefined =>
  catalog && { id: catalog.id, ...fieldsOf(catalog, (part) => part !== undefined && part !== 'users') }

/** Throws if `directory` has only the part of a backup that an interrupted restore into a server has written. */
export function refuseUnfinishedRestore(directory: string, catalog: Catalog | undefined): void {
  if (catalog?.loading?.kind !== 'restore') return
  throw new CaskadeError(
    'CASKADE_UNAVAILABLE',
    `${directory} has an unfinished restore: with its node running, repeat "caskade restore" to resume it, or ` +
      'delete what it has written with "caskade restore --discard --url ADDRESS"',
  )
}

/**
 * Returns the definitions of a catalog's indexes. A copy needs nothing more, because index entries can be rebuilt from
 * the records.
 */
export const indexDefinitionsIn = (
  catalog: Catalog | undefined,
): { name: string; prefix: string; paths: readonly string[] }[] =>
  listedIndexes(catalog).map(({ name, prefix, paths }) => ({ name, prefix, paths }))

/** The destination of a copy: a store, or the subset of a store that the copy method needs. */
export interface CopyTarget extends Partial<Pick<Store, 'bareCatalog'>> {
  readonly catalog?: { readonly indexes: StoreIndexes; readonly history?: StoreHistory } | undefined
}

/**
 * Copies the catalog's settings according to `copyRules`, after the records have been copied one by one. Indexes are
 * then built in the background.
 */
export async function copyCatalog(method: CopyMethod, from: Catalog | undefined, to: CopyTarget): Promise<void> {
  const rules: Record<CopiedPart, CopyTreatment> = copyRules[method]
  const kept = {
    ...fieldsOf(from, (part) => part !== undefined && rules[part] === 'kept'),
    ...(from?.loading && { loading: from.loading }),
  }
  // Skip the write if the copied metadata has only counters, such as `userChanges`, and no settings. Writing metadata
  // would needlessly upgrade the destination's on-disk format.
  if (kept.awaitsLogin || Object.values(kept).some((value) => Object.keys(value ?? {}).length > 0))
    await to.bareCatalog!.change((own) => ({ ...own, ...kept }))
  if (rules.indexes === 'renewed')
    for (const { name, ...definition } of indexDefinitionsIn(from)) await to.catalog!.indexes.create(name, definition)
  if (rules.history === 'renewed' && from?.history !== undefined)
    await to.catalog!.history!.set({ keepMs: from.history.keepMs, bytesMax: from.history.bytesMax })
}

/**
 * Polls until all indexes are ready, then resolves to `undefined`. If an index cannot be built, resolves to its status
 * instead.
 */
export async function waitForIndexBuilds(
  indexes: StoreIndexes,
  pause: () => Promise<void>,
): Promise<IndexStatus | undefined> {
  for (; ; await pause()) {
    const building = (await indexes.list()).filter(({ isReady }) => !isReady)
    const stuck = building.find(({ problem }) => problem !== undefined && problem.code !== 'CASKADE_UNAVAILABLE')
    if (building.length === 0 || stuck !== undefined) return stuck
  }
}

/** The metadata that the source database has. `'unknown'` means that the copying command cannot inspect that part. */
export interface SourceContents {
  readonly history?: unknown
  readonly eviction?: unknown
  readonly users?: readonly { readonly name: string }[] | 'unknown' | undefined
}

/** Returns one warning for each protection of the source that the copy method cannot carry. */
export function omissionMessages(method: CopyMethod, { history, users = [], eviction }: SourceContents): string[] {
  const subjects = {
    history: history && 'the history and its settings',
    users: users === 'unknown' ? 'any users' : users.length > 0 && 'the users',
    eviction: eviction && 'the settings of eviction',
  }
  return Object.entries(subjects).flatMap(([part, subject]) =>
    subject && copyRules[method][part as CopiedPart] === 'left out' ? `${subject} are left out` : [],
  )
}
