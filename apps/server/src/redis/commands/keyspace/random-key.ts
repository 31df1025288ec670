import { databasePrefixes, type Entry } from '@caskade/engine'
import { firstIn, isListedIn, type ListableStore, listPage, type Steps } from '@caskade/engine/internal'
import { keysOf } from '../../../keyspace/keys.js'

/** Up to so many keys, each is equally likely. */
const exactKeysMax = 256
/** So often a drawn record may be of another database, or one that the node keeps for transactions. */
const triesMax = 20
const countedMax = exactKeysMax + 1
/** After so many rejected branches, the last one is taken. */
const picksMax = 8 * countedMax

interface Branch {
  readonly prefix: Uint8Array
  readonly limit: number
}

/** The first keys of a branch. */
interface Group {
  readonly prefix: Uint8Array
  readonly entries: readonly Entry[]
  /** How many of them are keys of the database. */
  readonly weight: number
}

function commonLength(a: Uint8Array, b: Uint8Array): number {
  let length = 0
  while (length < a.length && length < b.length && a[length] === b[length]) length++
  return length
}

/** An unordered store scans by hash, so the key after a random position is random. */
function* drawByHash(store: ListableStore, random: () => number): Steps<Entry | undefined> {
  const after = Uint8Array.from({ length: 16 }, () => Math.floor(random() * 256))
  return (yield* firstIn(store, { after })) ?? (yield* firstIn(store, {}))
}

/** A random stored key of a database, without a scan of the whole store. `undefined`: there are no keys. */
export function* randomKey(
  store: ListableStore,
  database: number,
  random: () => number,
): Steps<Uint8Array | undefined> {
  for (let tries = 0; tries < triesMax; tries++) {
    const drawn = yield* draw(store, database, random)
    // The keys with the drawn prefix may have been deleted meanwhile.
    if (drawn === undefined) break
    if (isListedIn(keysOf(database), drawn)) return drawn.key
  }
  return (yield* firstIn(store, keysOf(database)))?.key
}

/**
 * Extends a prefix byte by byte until at most 256 keys have it, and draws one of them. Keys are counted only up to that number,
 * so two prefixes with more are equally likely.
 */
function* draw(store: ListableStore, database: number, random: () => number): Steps<Entry | undefined> {
  if (!store.capabilities.ordered) return yield* drawByHash(store, random)
  const root = databasePrefixes[database]!
  let group = yield* groupOf(store, database, { prefix: root, limit: countedMax })
  while (group.entries.length > exactKeysMax) {
    const branches = yield* branchesOf(store, group)
    if (branches.length === 0) break
    const counted: Group[] = []
    // Rejection sampling: only the branches that come up are counted.
    for (let picks = 0; picks < picksMax; picks++) {
      const index = Math.floor(random() * branches.length)
      counted[index] ??= yield* groupOf(store, database, branches[index]!)
      group = counted[index]
      if (random() * countedMax < group.weight) break
    }
  }
  return group.entries[Math.floor(random() * group.entries.length)]
}

function* groupOf(store: ListableStore, database: number, branch: Branch): Steps<Group> {
  const { entries } = yield* listPage(store, { ...branch, keysOnly: true })
  const wanted = keysOf(database)
  // At least 1, because keys of the database may follow those of others.
  const weight = Math.max(1, entries.filter((entry) => isListedIn(wanted, entry)).length)
  return { prefix: branch.prefix, entries, weight }
}

/** Divides the keys of a group by the first byte in which they differ. */
function* branchesOf(store: ListableStore, { prefix, entries }: Group): Steps<Branch[]> {
  const first = entries[0]!.key
  const last = (yield* firstIn(store, { prefix, reverse: true }))?.key ?? first
  const shared = first.subarray(0, commonLength(first, last))
  // A key that equals the shared prefix is a branch by itself.
  const branches: Branch[] = first.length === shared.length ? [{ prefix: shared, limit: 1 }] : []
  const bound = new Uint8Array(shared.length + 1)
  bound.set(shared)
  for (let byte = first[shared.length] ?? 0; byte <= 255; ) {
    bound[shared.length] = byte
    const key = (yield* firstIn(store, { gte: bound }))?.key
    if (key === undefined || commonLength(key, shared) < shared.length) break
    branches.push({ prefix: key.slice(0, shared.length + 1), limit: countedMax })
    byte = key[shared.length]! + 1
  }
  return branches
}
