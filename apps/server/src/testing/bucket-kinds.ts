import { expect } from 'vitest'

/** One way in which a call means something else in a multi-master bucket than in a strong one. */
interface Difference {
  /** The first cell of its row in the comparison of docs/reference/multi-master-calls.md. */
  readonly row: string
  /** Whether the call gets `CASKADE_WRONG_BUCKET_KIND` without effect, instead of another result. */
  readonly isRefused?: true
  readonly reason: string
}

/**
 * All differences that a test in both kinds of bucket may allow for. Anything else that differs is a bug.
 * test/bucket-differences.test.ts checks the list against the manual, and that each entry is used.
 */
export const bucketDifferences = {
  transactions: {
    row: 'transactions, atomic batches, `WATCH`, and commands such as `RENAME` that change keys together',
    isRefused: true,
    reason: 'Plain writes pass no leader, so nothing can isolate several keys from them.',
  },
  scripts: {
    row: 'scripts and `MULTI` with several keys',
    isRefused: true,
    reason: 'They run as a conditional write, which has one key.',
  },
  collections: {
    row: 'collections',
    isRefused: true,
    reason: 'A collection has many records, which replicas would merge one by one.',
  },
  strongConsistency: {
    row: 'the consistency level `strong`',
    isRefused: true,
    reason: 'Quorum reads are not linearizable while a write is in progress.',
  },
  liveWatch: {
    row: '`watch` without `since`',
    isRefused: true,
    reason: 'No node sees all writes of a key. Only the history has them, once they are published.',
  },
  wholeBucketOrder: {
    row: '`SCAN`, `KEYS` and exports of a whole bucket',
    reason: 'They need no order, and reading the records as they are stored is several times cheaper.',
  },
  versions: {
    row: 'versions',
    reason: 'A version is a hash of the siblings, because no node orders all writes of a key.',
  },
  timestamps: {
    row: 'timestamps of conditional writes',
    reason: 'They are reserved by the leader to order the writes, so they need not equal the time of the request.',
  },
  contexts: {
    row: 'causal contexts',
    reason: 'Versions do not order the writes of a key, so HTTP responses have a context that names those seen.',
  },
  streamedStates: {
    row: 'change streams',
    reason: 'Replicas publish the states of a key after its writes, so quick writes merge and a retry repeats one.',
  },
  clientCaches: {
    row: 'client-side caching',
    reason: 'No node sees all writes of a key, so each read is invalidated after 100 ms, whether or not it changes.',
  },
  eviction: {
    row: 'eviction',
    reason: 'A leader ranks the keys of its strong store, and does not see all reads of the others.',
  },
  sizeLimits: {
    row: 'largest key and value',
    reason: 'A record has all its siblings, and the marks for repair and publication contain its key.',
  },
} as const satisfies Record<string, Difference>

type Differences = typeof bucketDifferences
type Refused = {
  [Name in keyof Differences]: Differences[Name] extends { isRefused: true } ? Name : never
}[keyof Differences]

/** The kind of the default bucket in which a test runs. */
export interface BucketKind {
  readonly name: 'strong' | 'multi-master'
  /** Whether the test must allow for that difference. */
  differs(name: keyof Differences): boolean
  /** Runs a part of a test. In a multi-master bucket, it must reject with `CASKADE_WRONG_BUCKET_KIND` or `WRONGBUCKET`. */
  unlessRefused(name: Refused, run: () => unknown): Promise<void>
}

export const strongKind: BucketKind = {
  name: 'strong',
  differs: () => false,
  unlessRefused: async (_name, run) => void (await run()),
}

export const multiMasterKind: BucketKind = {
  name: 'multi-master',
  differs: (name) => name in bucketDifferences,
  async unlessRefused(name, run) {
    expect(bucketDifferences[name].isRefused).toBe(true)
    const outcome = await (async () => run())().then(
      () => 'no error',
      ({ code, message }) => `${code} ${message}`,
    )
    expect(outcome).toMatch(/CASKADE_WRONG_BUCKET_KIND|WRONGBUCKET/)
  },
}

export const bucketKinds: readonly BucketKind[] = [strongKind, multiMasterKind]
