import { databasePrefixes, type Entry, type Store } from '@caskade/engine'
import { firstIn, isListedIn, paging, type Steps } from '@caskade/engine/internal'
import { keysOf } from '../keyspace/keys.js'

/** Up to so many keys, each is equally likely. */
const exactKeysMax = 256
/** So often a drawn record may be of another database, or one that the node keeps for transactions. */
const triesMax = 20

function commonLength(a: Uint8Array, b: Uint8Array): number {
  let length = 0
  while (length < a.length && length < b.length && a[length] === b[length]) length++
  return length
}

/** An unordered store scans by hash, so the key after a random position is random. */
function* drawByHash(store: Store, random: () => number): Steps<Entry | undefined> {
  const after = Uint8Array.from({ length: 16 }, () => Math.floor(random() * 256))
  return (yield* firstIn(store, { after })) ?? (yield* firstIn(store, {}))
}

/** A random stored key of a database, without a scan of the whole store. `undefined`: there are no keys. */
export function* randomKey(store: Store, database: number, random: () => number): Steps<Uint8Array | undefined> {
  for (let tries = 0; tries < triesMax; tries++) {
    const drawn = yield* draw(store, database, random)
    // The keys with the drawn prefix may have been deleted meanwhile.
    if (drawn === undefined) break
    if (isListedIn(keysOf(database), drawn)) return drawn.key
  }
  return (yield* firstIn(store, keysOf(database)))?.key
}

/**
 * Extends a prefix byte by byte, choosing each existing next byte with equal chance, until at most 256 keys have the prefix,
 * and draws one of them. Numbered keys are about equally likely; a key with a rare prefix is drawn more often.
 */
function* draw(store: Store, database: number, random: () => number): Steps<Entry | undefined> {
  if (!store.capabilities.ordered) return yield* drawByHash(store, random)
  let prefix = databasePrefixes[database]!
  for (;;) {
    const { entries: few } = yield* paging(store, { prefix, limit: exactKeysMax + 1, keysOnly: true })
    if (few.length <= exactKeysMax) return few[Math.floor(random() * few.length)]
    const first = few[0]!.key
    const last = (yield* firstIn(store, { prefix, reverse: true }))?.key ?? first
    const shared = first.subarray(0, commonLength(first, last))
    // A key that equals the shared prefix is one of the choices.
    const branches: (Uint8Array | undefined)[] = first.length === shared.length ? [undefined] : []
    const bound = new Uint8Array(shared.length + 1)
    bound.set(shared)
    for (let byte: number | undefined = first[shared.length] ?? 0; byte !== undefined && byte <= 255; ) {
      bound[shared.length] = byte
      const key = (yield* firstIn(store, { gte: bound }))?.key
      if (key === undefined || commonLength(key, shared) < shared.length) break
      branches.push(key.slice(0, shared.length + 1))
      byte = key[shared.length]! + 1
    }
    const branch = branches[Math.floor(random() * branches.length)]
    if (branch === undefined) return few[0]
    prefix = branch
  }
}
