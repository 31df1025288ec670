import { wallMsOf } from '@caskade/engine'
import { unpooledBuffer } from '@caskade/engine/internal'
import { sortedByPartition } from '../commands/by-partition.js'
import { bodyBytes, type CommandOutcome, type LargeCommand, noBytes } from '../commands/command.js'
import { everyKey } from '../journal/locks.js'
import {
  type AttemptId,
  type PartitionWrites,
  readFetchResult,
  readPartitionWrites,
  readResult,
  readRunResult,
  type TransactionStep,
} from '../journal/transaction-format.js'
import type { ListedPage, Listing } from '../listing/listing.js'
import { type Coroutine, forEach, waitFor } from './coroutine.js'
import { nameOf } from './fetched-records.js'
import type {
  LargeResult,
  LargeRun,
  LargeRunEvent,
  LargeRunner,
  RecordRequest,
  RecordResponse,
  RequestedRange,
} from './large-run.js'
import type { LongAttempt } from './long-attempts.js'
import { attemptTimeoutMs, type StepSender } from './step-sender.js'

export interface LargeCommandDeps {
  readonly steps: StepSender
  readonly runner: LargeRunner
  readonly list: Listing['next']
  readonly partitionOf: (key: Uint8Array, start: number, end: number) => number
  /**
   * `StrongConfig.waitingBytesMax`. It also limits the records that a command in a worker thread may fetch in one
   * attempt, not counting the B-tree pages of collections.
   */
  readonly bytesMax: number
}

/**
 * Timeout of each request (step) to a partition leader. The client's deadline does not apply to a command that runs in
 * a worker thread.
 */
const stepTimeoutMs = 10_000
const stepsAtOnce = 32
/** The share of `bytesMax` for each fetch in flight, whose response may be a value of 8 MiB. */
const bytesPerFetch = 16 << 20
const stagedBatchesAtOnce = 2
const fetchedKeysMax = 1024
const pageOfKeys = { after: noBytes, prefix: noBytes, bytesMax: 1 << 20, keysOnly: true }
/**
 * Maximum total size of the keys that one command in a worker thread locks. All of them may be in one partition, which
 * stores the command's locked keys in a single record.
 */
const keyBytesMax = 8 << 20

/**
 * One attempt to run a command in a worker thread, because it is too large for its leader (transactions.md, rules 17 to
 * 21). `LargeCommands` creates and runs it.
 *
 * The attempt locks the keys, serves the worker thread's requests for records, writes new B-tree pages of collections
 * ahead of the commit, and sends the commit to the partition `LargeCommand.home`. After a failure, it sends the leaders
 * only unlock requests. If the commit's outcome is uncertain, it leaves the locks for the leaders to resolve
 * (transactions.md, rule 3).
 */
export class LargeAttempt implements LongAttempt {
  readonly id: AttemptId
  readonly isLarge = true
  /**
   * The outcome of this attempt to run the command. `busy` means that another transaction has locked a key.
   * `interrupted` means that a request to a leader got no response, or that a leader has aborted the attempt.
   */
  outcome: CommandOutcome | 'busy' | 'interrupted' = 'ok'
  reply: Uint8Array = noBytes
  /**
   * The highest version in any leader's response so far. It is returned to the client, whose later reads at `session`
   * consistency must see at least this version.
   */
  version = 0
  readonly #deps: LargeCommandDeps
  readonly #command: LargeCommand
  readonly #keys: Map<string, Uint8Array>
  readonly #limitMs: number
  readonly #untilMs: number
  readonly #bucketsChecksum: number
  /**
   * Per partition, the number of keys that the attempt has locked. 0 means that a lock was requested but not confirmed.
   */
  readonly #locked = new Map<number, number>()
  #homeVersion = 0
  #keyBytes = 0
  #recordBytes = 0
  #advancedAtMs: number
  #run: LargeRun | undefined

  /**
   * `keys` holds the keys to lock, indexed by their Latin-1 strings (`nameOf`). Any further keys that the command turns
   * out to need are added to this map.
   */
  constructor(deps: LargeCommandDeps, command: LargeCommand, keys: Map<string, Uint8Array>) {
    this.id = deps.steps.newId()
    this.#deps = deps
    this.#command = command
    this.#keys = keys
    this.#limitMs = deps.steps.limitMs
    this.#untilMs = deps.steps.now.monotonicMs + attemptTimeoutMs
    this.#bucketsChecksum = deps.steps.bucketsChecksum
    this.#advancedAtMs = deps.steps.now.monotonicMs
  }

  locked(): number[] {
    return [...this.#locked].flatMap(([partition, count]) => (count > 0 ? [partition] : []))
  }

  isProgressing(nowMs: number): boolean {
    return nowMs - this.#advancedAtMs < stepTimeoutMs / 4
  }

  /**
   * Locks the keys, executes the command and commits it. If `waits` is true, the partitions are locked one after
   * another, waiting for any conflicting locks. Otherwise they are locked in parallel, without waiting.
   */
  *run(waits: boolean): Coroutine {
    yield* this.#lock([...this.#keys.values()], waits)
    const result = yield* this.#compute()
    const partitionWrites = result === undefined ? [] : yield* this.#commit(result)
    this.#run?.end()
    // Unlock only if it is known whether the command has committed. Otherwise the leaders that hold the locks look up
    // the commit decision and release the locks themselves (transactions.md, rule 3).
    if (this.outcome !== 'uncertain')
      this.#deps.steps.end(this.id, this.#command.home, [...this.#locked.keys()], partitionWrites, this.version)
  }

  #fail(outcome: LargeAttempt['outcome']): undefined {
    if (this.outcome === 'ok') this.outcome = outcome
  }

  /** Whether the attempt may send another request to a leader. Fails the attempt if its time limit has passed. */
  #canContinue(): boolean {
    if (this.#deps.steps.now.monotonicMs > this.#untilMs) this.#fail('unavailable')
    return this.outcome === 'ok'
  }

  /**
   * Sends a transaction request to the partition's leader. Returns the payload of the result, or `undefined` if the
   * attempt has failed.
   */
  *#step(partition: number, step: TransactionStep): Coroutine<Uint8Array | undefined> {
    const { steps } = this.#deps
    if (!this.#canContinue()) return undefined
    const [outcome, reply, version] = yield* waitFor<[CommandOutcome, Uint8Array, number]>((ended) =>
      steps.send(partition, step, steps.now.monotonicMs + stepTimeoutMs, (...answer) => ended(answer)),
    )
    const decides = step.kind === 'commit' && this.#command.writes
    if (outcome !== 'ok') return this.#fail(outcome === 'uncertain' && !decides ? 'interrupted' : outcome)
    this.#advancedAtMs = steps.now.monotonicMs
    this.version = Math.max(this.version, version)
    if (partition === this.#command.home) this.#homeVersion = version
    const { result, payload } = readResult(reply)
    return result === 'done' ? payload : this.#fail(result === 'busy' || result === 'too long' ? result : 'interrupted')
  }

  #byPartition(keys: readonly Uint8Array[]): [number, Uint8Array[]][] {
    return sortedByPartition(keys, (key) => this.#partitionOf(key))
  }

  #partitionOf(key: Uint8Array): number {
    return key === everyKey ? this.#command.home : this.#deps.partitionOf(key, 0, key.length)
  }

  /** Locks those of `keys` that the attempt's locks do not cover yet. */
  *#lockMore(keys: readonly Uint8Array[]): Coroutine {
    const fullyLockedPartition = this.#keys.has(nameOf(everyKey)) ? this.#command.home : undefined
    const added = keys.filter((key) => this.#partitionOf(key) !== fullyLockedPartition && !this.#keys.has(nameOf(key)))
    for (const key of added) this.#keys.set(nameOf(key), key)
    yield* this.#lock(added, false)
  }

  *#lock(keys: readonly Uint8Array[], waits: boolean): Coroutine {
    for (const { length } of keys) this.#keyBytes += length + 2
    if (this.#keyBytes > keyBytesMax) this.#fail('too long')
    yield* forEach(this.#byPartition(keys), waits ? 1 : stepsAtOnce, (group) => this.#lockIn(...group, waits))
  }

  *#lockIn(partition: number, keys: readonly Uint8Array[], waits: boolean, isEarly = true): Coroutine {
    if (this.outcome !== 'ok') return
    const before = this.#locked.get(partition) ?? 0
    const step = {
      kind: 'lock',
      id: this.id,
      home: this.#command.home,
      limitMs: this.#limitMs,
      waits,
      isEarly,
    } as const
    this.#locked.set(partition, before)
    if (yield* this.#step(partition, { ...step, keys: keys.map((key) => ({ key, isRead: false })) }))
      this.#locked.set(partition, before + keys.length)
  }

  *#compute(): Coroutine<LargeResult | undefined> {
    const { steps, runner } = this.#deps
    const { command, home: partition, isSpanning } = this.#command
    const nowMs = wallMsOf(this.#homeVersion || this.version)
    const keys = [...this.#keys.values()].filter((key) => key !== everyKey)
    const job = { command, keys, partition, isSpanning, nowMs, version: this.version + 1 }
    let response: RecordResponse | undefined
    let onEvent: ((event: LargeRunEvent) => void) | undefined
    while (this.outcome === 'ok') {
      this.#advancedAtMs = Number.POSITIVE_INFINITY
      const event = yield* waitFor<LargeRunEvent>((ended) => {
        onEvent = ended
        if (response !== undefined) this.#run!.supply(response)
        else this.#run = runner.begin(job, (each) => steps.later(() => onEvent!(each)))
      })
      this.#advancedAtMs = steps.now.monotonicMs
      if (event.kind === 'done') return event
      response = 'keys' in event ? yield* this.#serveRequest(event) : this.#fail(event.kind)
    }
    return undefined
  }

  *#serveRequest({ kind, keys, range }: RecordRequest): Coroutine<RecordResponse | undefined> {
    if (kind === 'listing') return yield* this.#list(range!)
    const lists: Uint8Array[] = []
    if (kind !== 'keys') return { count: yield* this.#fetch(this.#partitionOf(keys[0]!), keys, lists), lists }
    yield* this.#lockMore(keys)
    const atOnce = Math.max(1, Math.min(stepsAtOnce, Math.floor(this.#deps.bytesMax / bytesPerFetch)))
    yield* forEach(this.#byPartition(keys), atOnce, (group) => this.#fetchAll(...group, lists))
    return { count: keys.length, lists }
  }

  /**
   * Locks all keys of the partition that will commit the command (`home`), and reads one page of results from a range
   * of those keys (transactions.md, rule 21). If the lock is lost meanwhile, the attempt has been aborted, and its
   * commit will fail.
   */
  *#list(range: RequestedRange): Coroutine<RecordResponse | undefined> {
    const { steps, list } = this.#deps
    yield* this.#lockMore([everyKey])
    if (!this.#canContinue()) return undefined
    const pageRange = { ...pageOfKeys, ...range, partitions: new Set([this.#command.home]) }
    const page = yield* waitFor<ListedPage | undefined>((ended) =>
      list(pageRange, steps.now.monotonicMs + stepTimeoutMs, (listed) => steps.later(() => ended(listed)), steps.now),
    )
    return page === undefined
      ? this.#fail('interrupted')
      : { count: 0, lists: [new Uint8Array(page.records)], last: page.last }
  }

  *#fetchAll(partition: number, keys: readonly Uint8Array[], lists: Uint8Array[]): Coroutine {
    for (let at = 0; at < keys.length && this.outcome === 'ok';) {
      at += yield* this.#fetch(partition, keys.slice(at, at + fetchedKeysMax), lists)
      this.#recordBytes += lists.at(-1)?.length ?? 0
      if (this.#recordBytes > this.#deps.bytesMax) this.#fail('too long')
    }
  }

  /**
   * Fetches the records of as many leading keys as fit into one response, and adds them to `lists`. Returns the number
   * of keys covered.
   */
  *#fetch(partition: number, keys: readonly Uint8Array[], lists: Uint8Array[]): Coroutine<number> {
    const payload = yield* this.#step(partition, { kind: 'fetch', ...this.#lockOf(partition), keys })
    if (payload === undefined) return 0
    const { count, records } = readFetchResult(payload)
    const list = unpooledBuffer(records.length)
    list.set(records)
    lists.push(list)
    return count
  }

  #lockOf(partition: number): { id: AttemptId; locked: number } {
    return { id: this.id, locked: this.#locked.get(partition) ?? 0 }
  }

  *#stage({ partition, writes }: PartitionWrites): Coroutine {
    yield* this.#step(partition, { kind: 'stage', ...this.#lockOf(partition), writes })
  }

  /**
   * Commits the command in three stages (transactions.md, rules 19 and 20). It writes the new B-tree pages of
   * collections, upgrades the preliminary locks in the partitions that have writes, and sends the commit to the
   * partition `home`. Returns the writes that each partition must apply when it is unlocked.
   */
  *#commit({ staged, parts: partitionWrites, reply }: LargeResult): Coroutine<readonly PartitionWrites[]> {
    const { home, token = noBytes } = this.#command
    yield* forEach(staged, stagedBatchesAtOnce, (batch) => this.#stage(batch))
    yield* forEach(partitionWrites, stepsAtOnce, ({ partition }) => this.#lockIn(partition, [], false, false))
    const tokenReply = token.length === 0 || reply.length > bodyBytes ? noBytes : reply
    const after = this.#deps.steps.after(this.version)
    const step = {
      kind: 'commit',
      id: this.id,
      limitMs: this.#limitMs,
      bucketsChecksum: this.#bucketsChecksum,
      token,
      partitionWrites,
      reply: tokenReply,
      after,
    } as const
    const payload = yield* this.#step(home, step)
    if (payload === undefined) return []
    const runResult = readRunResult(payload)
    // If the commit's result contains a reply, an earlier command has already used the idempotency token, and this is
    // that command's reply.
    const isRepeated = runResult.reply.length > 0
    this.reply = isRepeated ? runResult.reply : reply
    if (!isRepeated) this.#run!.committed()
    return readPartitionWrites(runResult.partitionWrites)
  }
}
