import { databasePrefixes, type Entry } from '@caskade/engine'
import { firstIn, isListedIn, type ListableStore, listPage, type Steps } from '@caskade/engine/internal'
import { keysOf } from '../../../keyspace/keys.js'

/** Maximum number of keys for which RANDOMKEY's choice is exactly uniform. */
const exactKeysMax = 256
/**
 * Maximum number of random draws for one RANDOMKEY. A draw fails if it hits a record of another database, or an
 * internal record.
 */
const triesMax = 20
const countedMax = exactKeysMax + 1
/**
 * Maximum number of rejection sampling rounds when choosing among key prefixes. After that, the last prefix picked is
 * accepted.
 */
const picksMax = 8 * countedMax

interface Branch {
  readonly prefix: Uint8Array
  readonly limit: number
}

/** A key prefix, with the first records that begin with it. */
interface Group {
  readonly prefix: Uint8Array
  readonly entries: readonly Entry[]
  /** Number of entries that are keys of the requested database, but at least 1. */
  readonly weight: number
}

function commonLength(a: Uint8Array, b: Uint8Array): number {
  let length = 0
  while (length < a.length && length < b.length && a[length] === b[length]) length++
  return length
}

/**
 * Draws a key from an unordered store, which scans in hash order, so the key after a random position is itself random.
 */
function* drawByHash(store: ListableStore, random: () => number): Steps<Entry | undefined> {
  const after = Uint8Array.from({ length: 16 }, () => Math.floor(random() * 256))
  return (yield* firstIn(store, { after })) ?? (yield* firstIn(store, {}))
}

/**
 * Returns a random stored key of a database without scanning the entire store, or `undefined` if the database is empty.
 */
export function* randomKey(
  store: ListableStore,
  database: number,
  random: () => number,
): Steps<Uint8Array | undefined> {
  for (let tries = 0; tries < triesMax; tries++) {
    const drawn = yield* draw(store, database, random)
    // The keys with the drawn prefix may have been deleted while the draw yielded.
    if (drawn === undefined) break
    if (isListedIn(keysOf(database), drawn)) return drawn.key
  }
  return (yield* firstIn(store, keysOf(database)))?.key
}

/**
 * Extends a prefix byte by byte until at most 256 keys share it, and draws one of those keys. Keys are counted only up
 * to that number, so all prefixes with more keys are equally likely.
 */
function* draw(store: ListableStore, database: number, random: () => number): Steps<Entry | undefined> {
  if (!store.capabilities.ordered) return yield* drawByHash(store, random)
  const root = databasePrefixes[database]!
  let group = yield* groupOf(store, database, { prefix: root, limit: countedMax })
  while (group.entries.length > exactKeysMax) {
    const branches = yield* branchesOf(store, group)
    if (branches.length === 0) break
    const counted: Group[] = []
    // Choose among the longer prefixes (`branches`) by rejection sampling, so that only those that are picked need
    // their keys counted.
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
  // The prefix's weight in the random draw is its number of keys in this database. Make it at least 1: even if all
  // scanned keys belong to other databases, keys of this database may follow them.
  const weight = Math.max(1, entries.filter((entry) => isListedIn(wanted, entry)).length)
  return { prefix: branch.prefix, entries, weight }
}

/**
 * Splits the keys under a prefix by the first byte in which they differ, and returns a longer prefix (a branch) for
 * each part.
 */
function* branchesOf(store: ListableStore, { prefix, entries }: Group): Steps<Branch[]> {
  const first = entries[0]!.key
  const last = (yield* firstIn(store, { prefix, reverse: true }))?.key ?? first
  const shared = first.subarray(0, commonLength(first, last))
  // A key that equals the shared prefix has no next byte, so it forms a subset (`Branch`) of its own.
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
