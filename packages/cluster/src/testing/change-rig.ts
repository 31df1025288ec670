import { hybridTimeOf } from '@caskade/engine'
import { asMultiMasterReset, scopeOverlaps } from '@caskade/engine/internal'
import { ChangeFeed } from '../multi-master/changes/change-feed.js'
import {
  allBuckets,
  cellOf,
  decodeBucketReset,
  isResetKey,
  type MarkedRecord,
  markType,
  readConfirmations,
  readMarkedRecords,
  writeConfirmation,
  writeMarkedRecord,
} from '../multi-master/changes/mark-format.js'
import { hashRecord } from '../multi-master/convergence/hash-tree.js'
import type { PackedReads } from '../multi-master/packed/packed-reads.js'
import { hash } from '../multi-master/record/bytes-hash.js'
import type { ClientRead } from '../multi-master/replication/get-coordinator.js'
import { errorResult } from '../multi-master/replication/key-result.js'
import type { ChangeMarks } from '../multi-master/replication/local-replica.js'
import type { HistoryJournal, HistoryWrite } from '../port/history-journal.js'
import type { Bucket, BucketPrefix, Topology } from '../port/topology.js'
import { written } from '../wire/byte-writer.js'
import { keyOf, nameOf, ReplicaRig, type RigOptions } from './replica-rig.js'
import { idOf } from './small-cluster.js'
import { recordOf } from './test-records.js'
import { bucketOf, configsOf } from './topology-sketch.js'

export const startMs = 100_000
/** Bounds the turns at one moment, so that a node that always has work fails its test instead of hanging. */
const turnsMax = 200

/** The buckets of the keys that begin with `a` and with `b`. */
export const buckets: readonly Bucket[] = [
  bucketOf(3, 2, 2, { name: '1', number: 1 }),
  bucketOf(2, 1, 1, { name: '2', number: 2 }),
]

export const prefixOf = (
  prefix: string,
  multiMaster: string,
  state: BucketPrefix['state'] = 'active',
): BucketPrefix => ({
  prefix,
  multiMaster,
  ttlMs: 0,
  state,
  since: 1,
})

/** A catalog whose history has begun at `sinceMs`. With 0, it is being switched on. */
export const historySince = (sinceMs: number): NonNullable<Topology['catalog']> => ({
  revision: 1,
  value: { id: 'ab'.repeat(16), history: { keepMs: 1, bytesMax: 1, since: sinceMs && hybridTimeOf(sinceMs) } },
})

/** Both partitions have the replicas 1, 2 and 3, and this leader. */
export const ledBy = (leader: number): Pick<Topology, 'rows'> => ({
  rows: [0, 1].map(() => configsOf(`${leader}:123`)),
})

export const names = (count: number, stem: string): string[] => Array.from({ length: count }, (_, i) => `${stem}${i}`)

/**
 * The real `ChangeFeed` of member 1, for exact tests. The test plays the other members, the majority reads and the
 * journal. Each step ends with the turns that `wakeAtMs` asks for, and returns the lines of all that the feed has done.
 *
 * `a=2` is the second write of the key `a`, and counts as new. `a=2@500` has that timestamp, and `a=2*900` that many more
 * bytes. `a` alone has no record. A key that ends with `'` is in partition 1, and any other in partition 0.
 */
export class ChangeRig extends ReplicaRig {
  feed!: ChangeFeed
  /** What `HistoryJournal.leadsSince` returns. */
  term = 1
  /** What `HistoryJournal.works` returns. */
  hasLeader = true
  hasJournal = true
  readonly reads: ClientRead[] = []
  /** The size of each message. */
  readonly messageBytes: number[] = []
  readonly appends: ((isCommitted: boolean) => void)[] = []
  readonly #lines: string[] = []
  /** The text of each record by its cell and hash. */
  readonly #texts = new Map<string, string>()
  /** The latest query or request for each key. */
  readonly #asked = new Map<string, MarkedRecord>()

  readonly #journal: HistoryJournal = {
    works: () => this.hasLeader,
    leadsSince: () => this.term,
    appendHistory: (partition, term, writes, _, done) => {
      this.#lines.push(`append p${partition} t${term} ${writes.map(writeText).join(' ')}`)
      this.appends.push(done)
    },
  }

  constructor(options: RigOptions = {}) {
    super({
      protocol: 11,
      buckets,
      prefixes: [prefixOf('a', '1'), prefixOf('b', '2')],
      catalog: historySince(0),
      claim: [0, 1].map(() => [1, 2, 3]),
      ...ledBy(2),
      ...options,
    })
    this.wallMs = startMs
    this.start()
  }

  get marks(): ChangeMarks {
    return this.deps.local.marks!
  }

  /** The lag of each bucket by its prefix, and `all` for that of all. */
  get ages(): Record<string, number> {
    const ages = this.feed.agesAt(this.wallMs)
    return Object.fromEntries(ages.map(([bucket, ms]) => [bucket === allBuckets ? 'all' : ' ab'[bucket], ms]))
  }

  /** Begins a new process on the same store, without a turn. */
  start(): void {
    this.reads.length = this.appends.length = 0
    this.deps.local.marks = undefined
    const start = (read: ClientRead): void => {
      this.#lines.push(`read ${nameOf(read.key)}`)
      this.reads.push(read)
    }
    this.feed = new ChangeFeed(this.deps, { start } as unknown as PackedReads, (to, type, body, canWait) => {
      this.messageBytes.push(body.length)
      const name = Object.entries(markType).find(([, each]) => each === type)![0]
      this.#lines.push(
        `to ${Number.parseInt(to, 16)}: ${canWait ? '' : 'urgent '}${name} ${this.#entriesOf(type, body).join(' ')}`,
      )
      return true
    })
  }

  turn(): string[] {
    for (let turns = 0; turns < turnsMax; turns++) {
      this.feed.onTimer(this.now, this.hasJournal ? this.#journal : undefined)
      if (this.feed.wakeAtMs > this.nowMs) return this.#lines.splice(0)
    }
    throw new Error(`the feed does not come to rest: ${this.#lines.slice(-5).join(', ')}`)
  }

  /** Lets `ms` pass. Each line begins with the milliseconds since the call. */
  run(ms: number): string[] {
    const beganMs = this.nowMs
    const lines: string[] = []
    const advanceTo = (atMs: number): void => {
      this.wallMs += Math.max(0, atMs - this.nowMs)
      this.nowMs = Math.max(atMs, this.nowMs)
    }
    while (this.feed.wakeAtMs <= beganMs + ms) {
      advanceTo(this.feed.wakeAtMs)
      for (const line of this.turn()) lines.push(`${this.nowMs - beganMs} ${line}`)
    }
    advanceTo(beganMs + ms)
    return lines
  }

  switchTo(fields: Partial<Topology>): string[] {
    const before = this.deps.routes
    this.adopt(fields)
    this.feed.adopt(before)
    return this.turn()
  }

  /** Stores records without a turn. */
  receiveRecords(texts: readonly string[], isPublished?: boolean): void {
    for (const text of texts) {
      const { partition, key, record, bucket } = this.parse(text)
      this.deps.local.copy(partition, key, record!, bucket, isPublished)
    }
  }

  write(...texts: string[]): string[] {
    this.receiveRecords(texts)
    return this.turn()
  }

  /** Ends the oldest read of each key with this record. With `a!`, the read fails. */
  found(texts: string | readonly string[], provenMs = 0): string[] {
    for (const text of typeof texts === 'string' ? texts.split(' ') : texts) {
      const { name, record } = this.parse(text.replace('!', ''))
      const index = this.reads.findIndex(({ key }) => nameOf(key) === name)
      const { client, id } = this.reads[index]!
      this.reads.splice(index, 1)
      if (text.endsWith('!')) client.reply(id, errorResult('CASKADE_UNAVAILABLE', 'too few replicas'))
      else client.found!(id, record, provenMs, this.now)
    }
    return this.turn()
  }

  /** Ends the oldest append. */
  commit(isCommitted = true): string[] {
    this.appends.shift()!(isCommitted)
    return this.turn()
  }

  /** Delivers a message about these records. Its bytes are overwritten afterwards. */
  receive(from: number, name: keyof typeof markType, ...texts: string[]): string[] {
    return this.#deliver(
      from,
      name,
      texts.map((text) => this.parse(text)),
    )
  }

  /** Confirms the latest request for each of these keys, which may be `reset`, `reset:1` and so on. */
  confirmRequests(...keys: string[]): string[] {
    return this.#deliver(
      2,
      'published',
      keys.map((name) => this.#asked.get(name)!),
    )
  }

  #deliver(from: number, name: keyof typeof markType, records: readonly MarkedRecord[]): string[] {
    const body = written((writer) => {
      for (const each of records)
        if (name === 'query' || name === 'request') writeMarkedRecord(writer, each)
        else writeConfirmation(writer, cellOf(each.partition, each.key), each.high, each.low)
    })
    this.feed.receive(idOf(from), markType[name], body, this.now, from)
    body.fill(0xee)
    return this.turn()
  }

  parse(text: string): MarkedRecord & { name: string; bucket: Bucket; record: Uint8Array | undefined } {
    const [, name = '', count, stampMs = 1e9, padding = 0] = /^([^=]+)(?:=(\d+)(?:@(\d+))?(?:\*(\d+))?)?$/.exec(text)!
    const bucket = buckets[name.startsWith('b') ? 1 : 0]!
    const [partition, key] = [name.endsWith("'") ? 1 : 0, keyOf(name, bucket)]
    const value = `${'_'.repeat(Number(padding))}_v${count}`
    const record = count === undefined ? undefined : recordOf(`A${count} | A${count}=${value}@${stampMs}`)
    if (record !== undefined) hashRecord(key, record)
    const [high, low] = record === undefined ? [7, 7] : [hash[0]!, hash[1]!]
    this.#texts.set([cellOf(partition, key), high, low].join(), text)
    return { name, bucket, partition, key, record, high, low, bytes: record?.length ?? 0 }
  }

  #entriesOf(type: number, body: Uint8Array): string[] {
    const entries: string[] = []
    if (type === markType.published || type === markType.unmarked)
      readConfirmations(body, (...entry) => entries.push(this.#texts.get(entry.join()) ?? '?'))
    else
      for (const marked of readMarkedRecords(body, 2)) {
        const { partition, key, high, low } = marked
        const bucket = isResetKey(key) ? decodeBucketReset(key)?.bucket : undefined
        const name = isResetKey(key) ? `reset${bucket === undefined ? '' : `:${bucket}`}` : nameOf(key)
        this.#asked.set(name, marked)
        entries.push(this.#texts.get([cellOf(partition, key), high, low].join()) ?? name)
      }
    return entries
  }
}

/** A reset lists which of the prefixes `a`, `an`, `b` and `c` get it, unless it concerns all keys. */
function writeText({ key, value, tag, isDeletion }: HistoryWrite): string {
  if (tag === asMultiMasterReset) {
    const prefixes = ['a', 'an', 'b', 'c'].filter((prefix) => scopeOverlaps(value, Buffer.from(prefix)))
    return value.length === 0 ? 'reset' : `reset(${prefixes})`
  }
  const count = /v(\d+)$/.exec(Buffer.from(value.subarray(-10)).toString('latin1'))?.[1]
  return `${Buffer.from(key)}${isDeletion ? '-' : `=${count}`}`
}
