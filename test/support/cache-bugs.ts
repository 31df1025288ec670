/* Deliberate bugs in the cache of collections, for the simulator and the test of agreement. See `chaos/bug-main.ts`. */

interface Change {
  readonly file: string
  readonly text: string
  readonly instead: string
}

interface CacheBug extends Change {
  readonly title: string
  readonly also?: readonly Change[]
}

const before = (file: string, text: string, added: string): Change => ({ file, text, instead: `${added} ${text}` })

/** Pages of the batches in the ranges `batches.kept` are used, whichever version their head has. */
const usesKept = before(
  'collections/page-cache.js',
  'const isSame =',
  `const batch = view.getFloat64(marker + batchAt, true);
  if (batches.kept?.some(([first, last]) => batch >= first && batch <= last)) return generation;`,
)
const keepCurrent = (batches: string): string =>
  `(${batches}.kept ??= []).push([${batches}.current, ${batches}.current]);`
const keepAll = (batches: string): string => `${batches}.kept = [[0, ${batches}.current]];`
const onLead = (condition: string): Change =>
  before(
    'journal/leader-role.js',
    'this.#view.batches.invalidateAll();',
    `if (${condition}) ${keepAll('this.#view.batches')}`,
  )

export const cacheBugs = {
  undoneAtLeader: {
    title: 'the cache trusts a version that an undone EXEC has had',
    file: 'journal/command-view.js',
    text: 'if (this.#writes.count > count)',
    instead: 'if (false)',
  },
  undoneAlone: {
    title: 'the cache keeps the pages of an undone EXEC or script',
    ...before('log/segment-log.js', 'if (this.sequence !== sequence)', keepCurrent('this.batches')),
    also: [usesKept],
  },
  fullDisk: {
    title: 'the cache keeps the pages of a write that a full disk has refused',
    ...before('journal/strong-node.js', 'view.clear();', keepCurrent('view.batches')),
    also: [usesKept, before('journal/strong-node.js', 'view.batches.rollBack();', keepCurrent('view.batches'))],
  },
  term: { title: 'a leader keeps the pages of its earlier term', ...onLead('true'), also: [usesKept] },
  snapshot: {
    title: 'a node keeps its pages after a snapshot',
    ...before('journal/follower-role.js', 'const { index, resume, writes,', 'replica.keepsPages = true;'),
    also: [usesKept, onLead('replica.keepsPages')],
  },
  healing: {
    title: 'a node keeps its pages after it has healed',
    ...before('journal/healing.js', 'replica.storeLsn = 0;', 'replica.keepsPages = true;'),
    also: [usesKept, onLead('replica.keepsPages')],
  },
  restore: {
    title: 'a node keeps its pages after a restore',
    file: 'keyspace/operations.js',
    text: 'store.batches?.invalidateAll();',
    instead: `if (store.batches) ${keepAll('store.batches')}`,
    also: [usesKept],
  },
  expiry: {
    title: 'a collection stays open after it has expired',
    file: 'collections/collection-call.js',
    text: 'const record = this.heads.borrow(bytes, start, end);',
    instead: `const heads = (this.deps.heads ??= new Map()), name = databaseOf(this.heads) + this.args.text(index);
      const found = this.heads.borrow(bytes, start, end), old = heads.get(name);
      const value = found && Buffer.from(found.bytes.subarray(found.valueStart, found.valueEnd));
      heads.set(name, found?.expiresAt ? { ...found, bytes: value, valueStart: 0, valueEnd: value.length } : undefined);
      const record = found ?? (old?.expiresAt <= this.context.clock() && collectionTypeOf(old.tag) === type ? { ...old, expiresAt: 0 } : undefined);`,
  },
} as const satisfies Record<string, CacheBug>
