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
 * RANDOMKEY picks a key prefix at random, and accepts it with a probability proportional to its key count. This is the
 * maximum number of such picks for one choice. The last pick is always accepted.
 */
const picksMax = 8 * countedMax

interface Branch {
  readonly prefix: Uint8Array
  readonly limit: number
}

/** A key prefix from which RANDOMKEY may choose, with the first records under it (at most `countedMax`). */
interface Group {
  readonly prefix: Uint8Array
  readonly entries: readonly Entry[]
  /**
   * The prefix's weight in the random choice: how many of `entries` are keys of the requested database, but at least 1.
   */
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
    // `draw` yields to other clients, so all keys under the prefix that it chose may have been deleted meanwhile.
    if (drawn === undefined) break
    if (isListedIn(keysOf(database), drawn)) return drawn.key
  }
  return (yield* firstIn(store, keysOf(database)))?.key
}

/**
 * Picks a random record. It extends a key prefix with randomly chosen bytes until at most 256 keys share the prefix,
 * and then picks one of those keys. Prefixes are weighted by key count, but counting stops just above 256, so all
 * larger prefixes are equally likely.
 */
function* draw(store: ListableStore, database: number, random: () => number): Steps<Entry | undefined> {
  if (!store.capabilities.ordered) return yield* drawByHash(store, random)
  const root = databasePrefixes[database]!
  let group = yield* groupOf(store, database, { prefix: root, limit: countedMax })
  while (group.entries.length > exactKeysMax) {
    const branches = yield* branchesOf(store, group)
    if (branches.length === 0) break
    const counted: Group[] = []
    // Choose one of the longer prefixes (`branches`), weighted by key count. Pick one uniformly and accept it with a
    // probability proportional to its count, so that only the picked prefixes need counting.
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
  // Weight the prefix by how many of the records just read are keys of this database. Use at least 1, because keys of
  // this database may follow even if all those records belong to other databases.
  const weight = Math.max(1, entries.filter((entry) => isListedIn(wanted, entry)).length)
  return { prefix: branch.prefix, entries, weight }
}

/**
 * Finds the first byte position at which the keys under a prefix differ. Returns one longer prefix for each byte value
 * that occurs at that position.
 */
function* branchesOf(store: ListableStore, { prefix, entries }: Group): Steps<Branch[]> {
  const first = entries[0]!.key
  const last = (yield* firstIn(store, { prefix, reverse: true }))?.key ?? first
  const shared = first.subarray(0, commonLength(first, last))
  // A key that equals the common prefix has no next byte, so none of the longer prefixes covers it. Add a separate
  // entry for just that key.
  const branches: Branch[] = first.length === shared.length ? [{ prefix: shared, limit: 1 }] : []
  const bound = new Uint8Array(shared.length + 1)
  bound.set(shared)
  for (let byte = first[shared.length] ?? 0; byte <= 255;) {
    bound[shared.length] = byte
    const key = (yield* firstIn(store, { gte: bound }))?.key
    if (key === undefined || commonLength(key, shared) < shared.length) break
    branches.push({ prefix: key.slice(0, shared.length + 1), limit: countedMax })
    byte = key[shared.length]! + 1
  }
  return branches
}
