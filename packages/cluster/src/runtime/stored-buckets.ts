import { storedTopology } from '../coordination/topology-exchange.js'
import { visibleKeys } from '../multi-master/changes/published-state.js'
import { mergeRecords } from '../multi-master/record/merge-records.js'
import { visibleSiblings } from '../multi-master/record/read-record.js'
import { isValidRecord } from '../multi-master/record/record-format.js'
import type { Sibling } from '../multi-master/record/record-state.js'
import { bucketOfKey, clientKeyOf } from '../multi-master/replication/stored-key.js'
import type { Resolution } from '../port/resolution.js'
import { isDeleted, type Topology } from '../port/topology.js'
import { metaKey, prefixBytes, recordKeysEnd } from '../store/engine-replica-store.js'
import { SalvagedStore, type SalvageOptions, type StoredPair } from './salvaged-store.js'

export interface StoredBucketOptions extends SalvageOptions {
  /** Selects the keys that begin with these bytes. */
  readonly prefix: Uint8Array
  /** Values that have expired by this time are left out. */
  readonly wallMs: number
}

export interface StoredBucketRecord {
  readonly key: Uint8Array
  /** The live values, latest first. There is at least one. */
  readonly siblings: readonly Sibling[]
}

const pageRecordsMax = 1000
const pageBytesMax = 1 << 20
/** The rule for a bucket whose settings are unreadable, because it drops no concurrent value. */
const keepAll: Resolution = { rule: 'siblings', siblingsMax: 255 }

/**
 * Yields the live multi-master records in the state store (`cluster/node`) of a stopped member, merged with its hints.
 * Each key appears once, and a page may be empty. It needs no identity or topology, and changes no file.
 */
export async function* readStoredBuckets(
  directory: string,
  options: StoredBucketOptions,
): AsyncGenerator<StoredBucketRecord[]> {
  const { prefix, wallMs } = options
  await using store = new SalvagedStore(directory, options)
  /** The last store key that the yielded pages cover. */
  let after: Uint8Array = new Uint8Array(1)
  yield* store.read(function* () {
    const topology = readableTopology(store)
    const buckets = new Map(topology?.buckets.map((bucket) => [bucket.number, bucket]))
    const deleted = new Set(topology?.buckets.filter((each) => isDeleted(topology, each)).map(({ number }) => number))
    // During a move, a key may have a second copy in the store to which it does not belong.
    const isVisible = topology?.keyMove && visibleKeys(topology)
    const sources = [store.scan({ gt: after, lt: recordKeysEnd }), ...hintScans(store, after)]
    let page: StoredBucketRecord[] = []
    let [visited, bytes] = [0, 0]
    for (const { key: storeKey, values } of groupedByKey(sources)) {
      const stored = storeKey.subarray(prefixBytes)
      const [key, bucket] = [clientKeyOf(stored), bucketOfKey(stored)]
      if (
        !deleted.has(bucket) &&
        isVisible?.(stored) !== false &&
        Buffer.compare(key.subarray(0, prefix.length), prefix) === 0
      ) {
        const records = values.filter(isValidRecord)
        if (records.length < values.length)
          store.report(`a record of the key ${JSON.stringify(Buffer.from(key).toString())} is malformed`)
        const resolution = buckets.get(bucket)?.resolution ?? keepAll
        const record = records.length === 0 ? undefined : records.reduce((a, b) => mergeRecords(a, b, resolution))
        const siblings = record === undefined ? [] : visibleSiblings(record, wallMs)
        if (siblings.length > 0) page.push({ key, siblings })
        bytes += storeKey.length + (record?.length ?? 0)
      }
      if (++visited < pageRecordsMax && bytes < pageBytesMax) continue
      after = storeKey
      yield page
      ;[page, visited, bytes] = [[], 0, 0]
    }
    yield page
  })
}

function readableTopology(store: SalvagedStore): Topology | undefined {
  let topology: Topology | undefined
  try {
    topology = storedTopology({ getMeta: (name) => store.get(metaKey(name)) })
  } catch (error) {
    store.report(`the settings of the buckets are unreadable: ${(error as Error).message}`)
  }
  return topology
}

/**
 * Returns one scan for each target of hints, which yields them under the store keys of their records. A hint's name is
 * `hint/TARGET/PARTITION/KEY` in hexadecimal (see `HintStore`), so each scan is in the order of the records.
 */
function hintScans(store: SalvagedStore, after: Uint8Array): Generator<StoredPair, undefined>[] {
  const partsOf = (key: Uint8Array): string[] => Buffer.from(key.subarray(prefixBytes)).toString('latin1').split('/')
  function* hintsFor(target: string): Generator<StoredPair, undefined> {
    for (const { key: name, value } of store.scan({ prefix: metaKey(`hint/${target}/`) })) {
      const key = Buffer.from(partsOf(name).slice(2).join(''), 'hex')
      if (Buffer.compare(key, after) > 0) yield { key, value }
    }
  }
  const scans: Generator<StoredPair, undefined>[] = []
  for (let target = ''; ;) {
    // "0" is the character after "/", so this skips the hints of the previous target.
    const [first] = store.scan({ prefix: metaKey('hint/'), gte: metaKey(`hint/${target}0`) })
    if (first === undefined) return scans
    target = partsOf(first.key)[1]!
    scans.push(hintsFor(target))
  }
}

/** Merges sorted scans, and yields each key with its values from all of them. */
function* groupedByKey(
  scans: readonly Generator<StoredPair, undefined>[],
): Generator<{ key: Uint8Array; values: Uint8Array[] }> {
  try {
    const heads = scans.map((scan) => scan.next().value)
    for (;;) {
      let key: Uint8Array | undefined
      for (const head of heads) if (head && (key === undefined || Buffer.compare(head.key, key) < 0)) key = head.key
      if (key === undefined) return
      const values: Uint8Array[] = []
      for (const [index, head] of heads.entries()) {
        if (head === undefined || (head.key !== key && Buffer.compare(head.key, key) !== 0)) continue
        values.push(head.value)
        heads[index] = scans[index]!.next().value
      }
      yield { key, values }
    }
  } finally {
    for (const scan of scans) scan.return(undefined)
  }
}
