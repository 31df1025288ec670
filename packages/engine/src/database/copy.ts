import type { Catalog } from '../catalog.js'
import type { Store } from '../store.js'
import type { StoreHistory } from '../store-history.js'
import type { IndexStatus, StoreIndexes } from '../store-indexes.js'

/* What a copy of a database has besides its records: docs/operations/backup.md#which-copy-keeps-what. For the records, see spaces.ts. */

/** `renewed`: the copy has the same settings, and makes the rest itself. `left out`: the command says so. */
export type CopyTreatment = 'kept' | 'renewed' | 'left out'
export type CopiedPart = 'id' | 'indexes' | 'history' | 'users' | 'eviction' | 'buckets'

/** Each field shares the fate of its part. */
const partOfField: Readonly<Record<keyof Catalog, CopiedPart>> = {
  id: 'id',
  indexes: 'indexes',
  indexCount: 'indexes',
  history: 'history',
  switched: 'history',
  historyEnd: 'history',
  lastSwitch: 'history',
  users: 'users',
  userChanges: 'users',
  eviction: 'eviction',
}

/** The first three ways keep the files, and so the catalog. An open renews the id and the history of a checkpoint. */
// biome-ignore format: a table
export const copyRules = {
  inPlace:           { id: 'kept',    indexes: 'kept',     history: 'kept',     users: 'kept',     eviction: 'kept',     buckets: 'kept' },
  checkpoint:        { id: 'renewed', indexes: 'kept',     history: 'renewed',  users: 'kept',     eviction: 'kept',     buckets: 'kept' },
  stoppedMember:     { id: 'renewed', indexes: 'renewed',  history: 'renewed',  users: 'kept',     eviction: 'kept',     buckets: 'left out' },
  cluster:           { id: 'renewed', indexes: 'renewed',  history: 'renewed',  users: 'kept',     eviction: 'kept',     buckets: 'kept' },
  toLsm:             { id: 'renewed', indexes: 'renewed',  history: 'renewed',  users: 'kept',     eviction: 'kept',     buckets: 'left out' },
  toBitcask:         { id: 'renewed', indexes: 'left out', history: 'left out', users: 'kept',     eviction: 'kept',     buckets: 'left out' },
  targetToDirectory: { id: 'renewed', indexes: 'renewed',  history: 'left out', users: 'left out', eviction: 'left out', buckets: 'left out' },
  targetToServer:    { id: 'renewed', indexes: 'renewed',  history: 'left out', users: 'left out', eviction: 'left out', buckets: 'kept' },
  export:            { id: 'renewed', indexes: 'left out', history: 'left out', users: 'left out', eviction: 'left out', buckets: 'left out' },
} as const satisfies Record<string, Record<CopiedPart, CopyTreatment>>

export type CopyMethod = keyof typeof copyRules

const fieldsOf = (
  catalog: Catalog | undefined,
  isIncluded: (part: CopiedPart | undefined) => boolean,
): Partial<Catalog> =>
  Object.fromEntries(Object.entries(catalog ?? {}).filter(([field]) => isIncluded(partOfField[field as keyof Catalog])))

/** For a backup target. No restore from it has users, so it need not have the hashes of their passwords. */
export const withoutUsers = (catalog: Catalog | undefined): Catalog | undefined =>
  catalog && { id: catalog.id, ...fieldsOf(catalog, (part) => part !== 'users') }

/** The entries of an index follow from the records. */
export const indexDefinitionsIn = (
  catalog: Catalog | undefined,
): { name: string; prefix: string; paths: readonly string[] }[] =>
  (catalog?.indexes ?? []).map(({ name, prefix, paths }) => ({ name, prefix, paths }))

/** A store, or as much of one as the way needs. */
export interface CopyTarget extends Partial<Pick<Store, 'bareCatalog'>> {
  readonly catalog?: { readonly indexes: StoreIndexes; readonly history?: StoreHistory } | undefined
}

/** For a copy that is made record by record, after its records. The indexes are then built in the background. */
export async function copyCatalog(method: CopyMethod, from: Catalog | undefined, to: CopyTarget): Promise<void> {
  const rules: Record<CopiedPart, CopyTreatment> = copyRules[method]
  const kept = fieldsOf(from, (part) => part !== undefined && rules[part] === 'kept')
  // A catalog raises the format of a directory, and a counter alone is no reason for that.
  if (Object.values(kept).some((value) => Object.keys(value ?? {}).length > 0))
    await to.bareCatalog!.change((own) => ({ ...own, ...kept }))
  if (rules.indexes === 'renewed')
    for (const { name, ...definition } of indexDefinitionsIn(from)) await to.catalog!.indexes.create(name, definition)
  if (rules.history === 'renewed' && from?.history !== undefined)
    await to.catalog!.history!.set({ keepMs: from.history.keepMs, bytesMax: from.history.bytesMax })
}

/** Resolves when all indexes are ready, or to one that cannot be built. */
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

/** What the original has. `unknown`: whoever copies cannot see it. */
export interface SourceContents {
  readonly indexes?: readonly { readonly name: string }[] | 'unknown' | undefined
  readonly history?: unknown
  readonly eviction?: unknown
  readonly users?: readonly { readonly name: string }[] | 'unknown' | undefined
  readonly buckets?: readonly { readonly prefix: string }[] | 'unknown' | undefined
}

/** A sentence for each thing that the copy lacks. */
export function omissionMessages(
  method: CopyMethod,
  { indexes = [], history, users = [], eviction, buckets = [] }: SourceContents,
): string[] {
  const subjects: Record<CopiedPart, string[]> = {
    id: [],
    indexes: indexes === 'unknown' ? ['any indexes are'] : indexes.map(({ name }) => `the index ${name} is`),
    history: history ? ['the history and its settings are'] : [],
    users: users === 'unknown' ? ['any users are'] : users.length > 0 ? ['the users are'] : [],
    eviction: eviction ? ['the settings of eviction are'] : [],
    buckets:
      buckets === 'unknown'
        ? ['any buckets are']
        : buckets.map(({ prefix }) =>
            method === 'export' ? `the settings of the bucket ${prefix} are` : `the bucket ${prefix} is`,
          ),
  }
  return Object.entries(copyRules[method]).flatMap(([part, treatment]) =>
    treatment === 'left out' ? subjects[part as CopiedPart].map((subject) => `${subject} left out`) : [],
  )
}
