import { isPageKey } from '@caskade/engine'
import { invariant } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { sortedByPartition } from '../commands/by-partition.js'
import { type Asker, Command, type CommandOutcome, noBytes } from '../commands/command.js'
import { forwardedBytesMax } from '../commands/command-format.js'
import type { CommandRouter } from '../commands/command-router.js'
import type { Held } from '../journal/held.js'
import { hiddenKind } from '../journal/locks.js'
import type { OpenTransaction, StrongNode } from '../journal/strong-node.js'
import {
  type AttemptId,
  type AttemptKeepalive,
  type FetchedKeys,
  type LockedKey,
  type MissingRecords,
  type PartitionWrites,
  readFetchResult,
  readLock,
  readMissingRecords,
  readPartitionWrites,
  readResult,
  readRunResult,
  readVersionedRecords,
  type TransactionStep,
} from '../journal/transaction-format.js'
import type { Listing } from '../listing/listing.js'
import { nameOf } from './fetched-records.js'
import { LargeCommands } from './large-commands.js'
import type { LargeRunner } from './large-run.js'
import { LongAttempts } from './long-attempts.js'
import { firstPagesMax } from './page-prefetch.js'
import { attemptTimeoutMs, cleanupTimeoutMs, forgetDelayMs, StepSender } from './step-sender.js'

/**
 * A command over keys of several partitions. `place` is a number of the requester's choice, which it gets back as
 * `replySlot` in `Asker.answered`.
 */
export interface Transaction {
  readonly asker: Asker
  readonly place: number
  /** The keys that the command uses. */
  readonly keys: readonly LockedKey[]
  /** Whether the command may also use undeclared keys, which are discovered only by running it. */
  readonly hasOtherKeys?: boolean
  /** Whether the command uses no values except those of collections, so that the others need not be fetched. */
  readonly omitsValues?: boolean
  /** Whether the command is known to be too large for a leader's event loop, and so starts in the worker thread. */
  readonly isLarge?: boolean
  readonly command: Uint8Array
  readonly writes: boolean
  readonly deadlineMs: number
  /**
   * Idempotency token. If a command with the same token has written anything in the last 10 minutes, that command's
   * reply is returned, and this command does not run.
   */
  readonly token?: Uint8Array
  /**
   * A transaction with an idempotency token is executed in the partition of that token. This function returns a
   * replacement token that belongs to the partition `home`, so that the execution can move there. Without it, such a
   * transaction never moves.
   */
  readonly tokenAt?: (home: number) => Uint8Array
}

export interface TransactionsOptions {
  readonly self: MemberNumber
  /** The node's boot number, which rises with each start. */
  readonly boot: number
  readonly router: CommandRouter
  readonly strong: StrongNode
  readonly partitions: number
  readonly partitionOf: (key: Uint8Array, start: number, end: number) => number
  readonly runner: LargeRunner | undefined
  readonly list: Listing['next']
  /** Broadcasts a keepalive to all other nodes. */
  readonly announce: (attempt: AttemptKeepalive) => void
  readonly now: Now
}

/** Estimates the memory of a transaction, in bytes. */
export const transactionMemory = ({ keys, command }: Transaction): number => 200 + 100 * keys.length + command.length

/** The coordinator's state of an unanswered transaction, kept across its attempts. */
interface PendingTransaction {
  readonly transaction: Transaction
  /** The partition whose leader executes the transaction's command. */
  home: number
  /**
   * Whether the command's execution has been moved to another partition, which happens at most once (transactions.md,
   * rule 13).
   */
  hasMoved: boolean
  token: Uint8Array | undefined
  deadlineMs: number
  /**
   * The partitions in which the transaction must lock keys, in ascending order, each with those keys. The partition
   * that executes the command (`home`) is normally left out, but may be added once the command is found to use
   * undeclared keys (transactions.md, rule 14).
   */
  others: readonly Participant[]
  attempts: number
  /**
   * Set if the last attempt failed because of a lock conflict: the lowest-numbered partition that reported a conflict,
   * and the transaction's keys in it.
   */
  refusedAt?: Participant | undefined
  /** Whether the next attempt is optimistic: it takes no locks, and does not count towards `attempts`. */
  isOptimistic: boolean
}

type Participant = readonly [partition: number, keys: readonly LockedKey[]]

interface Attempt {
  readonly pending: PendingTransaction
  readonly id: AttemptId
  /** Deadline of the attempt, on the clock of the partition that executes it. From then on, the attempt cannot run. */
  readonly limitMs: number
  /**
   * If set, the partition that this attempt locks first, and the only one at which it waits for a conflicting lock. The
   * attempt then locks all other participants in parallel, without waiting (transactions.md, rule 1).
   */
  readonly gate: Participant | undefined
  readonly fetched: FetchedKeys[]
  /** Total size of the records in `fetched`. */
  fetchedBytes: number
  /** The versions that an optimistic attempt has read, by partition. `undefined` for an attempt that takes locks. */
  readonly readVersions: Map<number, Uint8Array> | undefined
  /**
   * `misses` counts how often the command had to run again because it needed records that were not fetched yet.
   * `pageMisses` counts how often those records included B-tree pages.
   */
  misses: number
  pageMisses: number
  /** When a partition leader last answered a request of this transaction attempt. */
  advancedAtMs: number
  /** Stops the attempt's keepalives. Set only if the attempt is registered in `LongAttempts`. */
  endLong: (() => void) | undefined
  /** Number of this attempt's requests to partition leaders that are still in flight. */
  pendingSteps: number
  /** Why this transaction attempt cannot proceed. Set once one of its requests to a partition leader has failed. */
  failure: Failure | undefined
  /**
   * The highest version in any leader's response so far. It is returned to the client, whose later reads at `session`
   * consistency must see at least this version.
   */
  version: number
}

/**
 * Why an attempt has failed. `busy` means that another transaction has locked a key or that the attempt was aborted,
 * and leads to a retry.
 */
type Failure = Exclude<CommandOutcome, 'ok'> | 'busy'

/** Age at which the leaders resolve an unfinished transaction without its coordinator (transactions.md, rule 7). */
const resolveAfterMs = 1000
/** Interval of the sweep for abandoned transactions. Each partition is checked about once in `sweepSteps` sweeps. */
const sweepEveryMs = 100
const sweepSteps = 5
/** Maximum delay between two attempts. */
const backoffMaxMs = 20
/**
 * Locking more than `fewPartitions` partitions one after another is slow. So, in its first `gatedMax` attempts, such a
 * transaction waits for conflicting locks in only one partition. Once it has locked that one, it locks all others in
 * parallel, without waiting.
 */
const fewPartitions = 8
const gatedMax = 8
/**
 * If one transaction attempt exceeds any of these limits, its command moves to a worker thread. `missesMax` is how
 * often the command may run again because it needed records that were not fetched yet. `pageMissesMax` is the same for
 * B-tree pages. `keysMax` is the maximum number of keys.
 */
const missesMax = 32
const pageMissesMax = 8
const keysMax = 8192
/**
 * Maximum number of a collection's B-tree pages to fetch at a time. The read-ahead quadruples each time a page is
 * missing, up to this limit.
 */
const fetchedPagesMax = 4096
const noRunner: LargeRunner = {
  keysOf: () => undefined,
  begin() {
    throw new Error('this node has no worker thread for commands that are too large for the event loop')
  },
}

/**
 * Coordinates this node's cross-partition transactions, with two-phase locking and two-phase commit.
 * docs/internals/cluster/transactions.md describes the protocol.
 *
 * `StrongPartitions` submits transactions and calls `tick`. The coordinator keeps no durable state, and acts on
 * partitions only by sending requests (steps) to their leaders, which are routed like commands. It never retries a
 * write whose outcome is unknown (transactions.md, rule 3). It also resolves abandoned transactions in the partitions
 * that this node leads (transactions.md, rule 7).
 */
export class Transactions {
  readonly steps: StepSender
  readonly long: LongAttempts
  /**
   * Partitions that have lost writes. Each one's leader is asked, until it succeeds, to write the markers that tell
   * change stream readers and indexes of the loss.
   */
  readonly resets = new Set<number>()
  hasIndexes = false
  readonly #large: LargeCommands
  readonly #router: CommandRouter
  readonly #strong: StrongNode
  readonly #partitions: number
  readonly #partitionOf: (key: Uint8Array, start: number, end: number) => number
  readonly #pending = new Set<PendingTransaction>()
  /** The transactions that are backing off, each with the time of its next attempt. */
  readonly #retryAtMs = new Map<PendingTransaction, number>()
  /** Abandoned transactions that this node is currently resolving. */
  readonly #resolving = new Set<string>()
  /**
   * Estimated memory of the unanswered transactions. `CommandRouter` counts only the requests that they send to
   * leaders.
   */
  #bytes = 0
  #sweepsAtMs = 0
  /** The next partition to check for abandoned transactions. */
  #nextSweptPartition = 0
  #jitterSeed: number

  constructor(options: TransactionsOptions) {
    const { self, boot, router, partitionOf, list, runner = noRunner } = options
    this.steps = new StepSender(self, boot, router, options.now)
    this.long = new LongAttempts(options.announce)
    this.#large = new LargeCommands(
      { steps: this.steps, runner, list, partitionOf, bytesMax: router.waitingBytesMax },
      this.long,
    )
    router.submitLarge = (command) => this.#large.submit(command)
    this.#jitterSeed = self * 7919 + boot
    this.#router = router
    this.#strong = options.strong
    this.#partitions = options.partitions
    this.#partitionOf = partitionOf
  }

  get #now(): Now {
    return this.steps.now
  }

  #participantsOf(keys: Iterable<LockedKey>): Participant[] {
    return sortedByPartition(keys, ({ key }) => this.#partitionOf(key, 0, key.length))
  }

  submit(transaction: Transaction, now: Now): void {
    this.steps.now = now
    const { keys, token, asker, place, command, writes, deadlineMs } = transaction
    const participants = this.#participantsOf(keys)
    const home = token === undefined ? participants.at(-1)![0] : this.#partitionOf(token, 0, token.length)
    if (token === undefined && participants.length === 1 && transaction.hasOtherKeys !== true)
      this.#router.submit(new Command(asker, place, home, command, writes, deadlineMs), now)
    else if (this.#bytes + transactionMemory(transaction) > this.#router.waitingBytesMax)
      asker.answered(place, 'unavailable', noBytes, 0)
    else {
      this.#bytes += transactionMemory(transaction)
      const others = participants.filter(([partition]) => partition !== home)
      const isOptimistic = !writes && token === undefined && others.length > 0
      const pending = { transaction, home, hasMoved: false, token, deadlineMs, others, attempts: 0, isOptimistic }
      this.#pending.add(pending)
      if (transaction.isLarge === true) this.#runLarge(pending)
      else this.#begin(pending)
    }
  }

  /**
   * The leaderless partitions that are holding up transactions with writes. A transaction cannot start until the
   * partition that executes its command has a leader.
   */
  get awaited(): number[] {
    return [...this.#retryAtMs.keys()]
      .filter(({ home, transaction }) => transaction.writes && !this.#router.hasLeader(home))
      .map(({ home }) => home)
  }

  /** See `StrongPartitions.held`. */
  get held(): Held {
    return {
      transactions: this.#pending.size,
      transactionBytes: this.#bytes,
      transactionSteps: this.steps.unansweredCount,
      abandonedTransactions: this.#resolving.size,
      longAttempts: this.long.ownCount,
      largeCommands: this.#large.count,
    }
  }

  #reset(partition: number): void {
    this.resets.delete(partition)
    if (!this.steps.hasHistory && !this.hasIndexes) return
    this.steps.send(partition, { kind: 'reset' }, this.#now.monotonicMs + cleanupTimeoutMs, (outcome) => {
      if (outcome !== 'ok') this.resets.add(partition)
    })
  }

  // Locking, running and retrying transactions

  /**
   * Starts a new attempt by locking the participants (transactions.md, rule 1), or by reading them if the attempt is
   * optimistic.
   */
  #begin(pending: PendingTransaction): void {
    const { home, others, isOptimistic } = pending
    pending.isOptimistic = false
    if (!isOptimistic) pending.attempts++
    if (!this.#router.hasLeader(home)) {
      // The partition that executes and commits the transaction has no leader. Retry later, rather than lock keys for
      // an attempt that cannot commit.
      this.#backOff(pending)
      return
    }
    const isGated = !isOptimistic && others.length > fewPartitions && pending.attempts <= gatedMax
    const attempt: Attempt = {
      pending,
      id: this.steps.newId(),
      limitMs: this.steps.limitMs,
      gate: isGated ? (pending.refusedAt ?? others[0]) : undefined,
      fetched: [],
      fetchedBytes: 0,
      readVersions: isOptimistic ? new Map() : undefined,
      misses: 0,
      pageMisses: 0,
      advancedAtMs: this.#now.monotonicMs,
      endLong: undefined,
      pendingSteps: 0,
      failure: undefined,
      version: 0,
    }
    pending.refusedAt = undefined
    if (others.length > fewPartitions) this.#markLong(attempt)
    if (others.length === 0) this.#run(attempt)
    else if (attempt.gate) this.#lock(attempt, attempt.gate)
    else for (const participant of pending.attempts <= 1 ? others : others.slice(0, 1)) this.#lock(attempt, participant)
  }

  /** Starts sending keepalives for the attempt (transactions.md, rule 16). */
  #markLong(attempt: Attempt): void {
    if (attempt.readVersions || attempt.endLong !== undefined) return
    const locked = (): number[] => attempt.fetched.map(({ partition }) => partition)
    const isProgressing = (nowMs: number): boolean =>
      attempt.fetched.length > 0 && nowMs - attempt.advancedAtMs < resolveAfterMs
    attempt.endLong = this.long.add({ id: attempt.id, locked, isProgressing }, this.#now.monotonicMs)
  }

  #lock(attempt: Attempt, participant: Participant): void {
    const { pending, id, limitMs, fetched, readVersions, gate } = attempt
    const { home, others } = pending
    const [partition, keys] = participant
    attempt.pendingSteps++
    const waits = gate ? participant === gate : pending.attempts > 1 || others.length === 1
    const { omitsValues } = pending.transaction
    const step: TransactionStep = readVersions
      ? { kind: 'read', keys, omitsValues }
      : { kind: 'lock', id, home, limitMs, waits, keys, omitsValues }
    this.steps.send(partition, step, pending.deadlineMs, (outcome, reply, version) => {
      attempt.pendingSteps--
      attempt.advancedAtMs = this.#now.monotonicMs
      attempt.version = Math.max(attempt.version, version)
      const { result, payload } = outcome === 'ok' ? readResult(reply) : { result: undefined, payload: noBytes }
      if (result === 'done') this.#addFetched(attempt, participant, payload)
      else if (result === 'too long') attempt.failure = result
      else attempt.failure ??= outcome === 'ok' || outcome === 'uncertain' ? 'busy' : outcome
      if (result === 'busy' && (pending.refusedAt === undefined || partition < pending.refusedAt[0]))
        pending.refusedAt = participant
      if (attempt.pendingSteps > 0) return
      // Stop counting the fetched records towards this class's memory limit. After a failure they are dropped.
      // Otherwise they go into the request that executes the transaction, whose memory `CommandRouter` counts.
      if (attempt.failure !== undefined || fetched.length === others.length) this.#bytes -= attempt.fetchedBytes
      if (attempt.failure !== undefined) this.#abort(attempt, attempt.failure)
      else if (participant === gate)
        for (const next of others.filter((each) => each !== gate)) this.#lock(attempt, next)
      else if (fetched.length < others.length) this.#lock(attempt, others[fetched.length]!)
      else this.#run(attempt)
    })
  }

  #addFetched(attempt: Attempt, [partition, keys]: Participant, result: Uint8Array): void {
    const { readVersions, fetched } = attempt
    const { versions, records } = readVersions ? readVersionedRecords(result) : { versions: noBytes, records: result }
    attempt.fetchedBytes += records.length
    this.#bytes += records.length
    if (attempt.fetchedBytes > forwardedBytesMax) attempt.failure = 'too long'
    else if (this.#bytes > this.#router.waitingBytesMax) attempt.failure = 'unavailable'
    else {
      readVersions?.set(partition, versions)
      fetched.push({ partition, keys, records })
    }
  }

  /**
   * Sends the `run` request to the leader of partition `home`, which executes the command and commits the transaction
   * (transactions.md, rule 2).
   */
  #run(attempt: Attempt): void {
    const { pending, id, limitMs, fetched } = attempt
    const { home, others, token = noBytes, deadlineMs } = pending
    const { command, writes } = pending.transaction
    // The request that executes the command may wait for a lock in partition `home` only if all locks that the attempt
    // holds are in lower-numbered partitions. Waiting only in ascending partition order rules out deadlock.
    const waits = others.every(([partition]) => partition < home)
    const step = {
      kind: 'run',
      id,
      limitMs,
      waits,
      token,
      fetched,
      command,
      after: this.steps.after(attempt.version),
    } as const
    this.steps.send(home, step, deadlineMs, (outcome, reply, version) => {
      const { result, payload } = outcome === 'ok' ? readResult(reply) : { result: undefined, payload: noBytes }
      if (result === 'done') {
        const runResult = readRunResult(payload)
        attempt.version = Math.max(attempt.version, version)
        if (attempt.readVersions) this.#validate(attempt, runResult.reply)
        else this.#answer(pending, 'ok', runResult.reply, attempt.version)
        this.#end(attempt, readPartitionWrites(runResult.partitionWrites))
      } else if (result === 'missing many') this.#fetchMissing(attempt, readMissingRecords(Buffer.from(payload)))
      else if (outcome === 'uncertain') {
        attempt.endLong?.()
        if (writes) this.#answer(pending, 'uncertain')
        else this.#abort(attempt, 'busy')
      } else if (result === 'too long') this.#abort(attempt, result)
      else this.#abort(attempt, outcome === 'ok' ? 'busy' : outcome)
    })
  }

  /**
   * Fetches the records that the command needed but did not have, and runs the command again (transactions.md, rules 13
   * and 14). The attempt keeps its locks.
   */
  #fetchMissing(attempt: Attempt, { bestHome, keys }: MissingRecords): void {
    const { pending, id, limitMs, readVersions } = attempt
    const missing = keys.map((key) => ({ key, isRead: true }))
    const pages = missing.filter(({ key }) => isPageKey(key))
    const added =
      pages.length === missing.length
        ? []
        : this.#addKeys(
            pending,
            missing.filter(({ key }) => !isPageKey(key)),
          )
    attempt.misses++
    attempt.advancedAtMs = this.#now.monotonicMs
    if (pages.length > 0) attempt.pageMisses++
    if ((pages.length > 1 || attempt.pageMisses > 1) && this.#moveHome(attempt, bestHome)) return
    if (this.#hasTooManyMisses(attempt)) return void this.#abort(attempt, 'too long')
    if (readVersions) return void this.#backOff(pending)
    this.#markLong(attempt)
    for (const [partition, keys] of added)
      this.#fetchFrom(attempt, partition, { kind: 'lock', id, home: pending.home, limitMs, waits: false, keys })
    const pagesMax = Math.min(fetchedPagesMax, firstPagesMax * 4 ** attempt.pageMisses)
    for (const [partition, partitionKeys] of this.#participantsOf(pages))
      if (partitionKeys.length === 1)
        this.#fetchFrom(attempt, partition, { kind: 'pages', key: partitionKeys[0]!.key, pagesMax })
      else
        this.#fetchFrom(attempt, partition, { kind: 'fetch', id, locked: 1, keys: partitionKeys.map(({ key }) => key) })
  }

  #hasTooManyMisses({ pending, misses, pageMisses }: Attempt): boolean {
    if (misses > missesMax) return true
    const keyCount = pending.others.reduce((sum, [, keys]) => sum + keys.length, 0)
    return pageMisses > pageMissesMax || keyCount > keysMax
  }

  #fetchFrom(
    attempt: Attempt,
    partition: number,
    step: Extract<TransactionStep, { kind: 'lock' | 'pages' | 'fetch' }>,
  ): void {
    attempt.pendingSteps++
    this.steps.send(partition, step, attempt.pending.deadlineMs, (outcome, reply, version) => {
      const { result, payload } = outcome === 'ok' ? readResult(reply) : { result: undefined, payload: noBytes }
      attempt.version = Math.max(attempt.version, version)
      attempt.advancedAtMs = this.#now.monotonicMs
      attempt.fetchedBytes += payload.length
      if (result === 'too long' || attempt.fetchedBytes > forwardedBytesMax) attempt.failure = 'too long'
      else if (result === 'done') attempt.fetched.push(fetchedKeysOf(partition, step, payload))
      else attempt.failure ??= outcome === 'ok' || outcome === 'uncertain' ? 'busy' : outcome
      if (--attempt.pendingSteps > 0) return
      if (attempt.failure === undefined) this.#run(attempt)
      else this.#abort(attempt, attempt.failure)
    })
  }

  /**
   * Moves the execution of the transaction's command to partition `home`: ends this attempt, and starts a new one that
   * locks all keys (transactions.md, rule 13). Returns false if the execution cannot or need not move.
   */
  #moveHome(attempt: Attempt, home: number): boolean {
    const { pending } = attempt
    const { tokenAt } = pending.transaction
    if (home === pending.home || pending.hasMoved || (pending.token !== undefined && tokenAt === undefined))
      return false
    this.#end(attempt, [])
    this.#addKeys(pending, [])
    pending.home = home
    pending.hasMoved = true
    pending.token = tokenAt?.(home)
    this.#begin(pending)
    return true
  }

  /**
   * Adds newly discovered keys to those that the transaction must lock. The command may have derived their names from
   * the values of its declared keys, so the declared keys of the executing partition, which had no locks, are added
   * too. Returns all added keys, by partition.
   */
  #addKeys(pending: PendingTransaction, keys: readonly LockedKey[]): Participant[] {
    const { home, others, transaction } = pending
    const isAtHome = ({ key }: LockedKey) => this.#partitionOf(key, 0, key.length) === home
    const atHome = others.some(([partition]) => partition === home) ? [] : transaction.keys.filter(isAtHome)
    const added = this.#participantsOf(new Map([...atHome, ...keys].map((each) => [nameOf(each.key), each])).values())
    const all = new Map(others)
    for (const [partition, partitionKeys] of added)
      all.set(partition, [...(all.get(partition) ?? []), ...partitionKeys])
    pending.others = [...all].sort(([a], [b]) => a - b)
    return added
  }

  /**
   * Validates an optimistic attempt: its reply is returned only if the keys that were read without locks have not
   * changed since (transactions.md, rule 12).
   */
  #validate(attempt: Attempt, reply: Uint8Array): void {
    const { pending, readVersions } = attempt
    attempt.pendingSteps = pending.others.length
    for (const [partition, keys] of pending.others) {
      const step = { kind: 'read', keys: keys.map(({ key }) => ({ key, isRead: false })) } as const
      this.steps.send(partition, step, pending.deadlineMs, (outcome, again) => {
        const versions = outcome === 'ok' ? readVersionedRecords(readResult(again).payload).versions : noBytes
        if (Buffer.compare(versions, readVersions!.get(partition)!) !== 0) attempt.failure = 'busy'
        if (--attempt.pendingSteps > 0) return
        if (attempt.failure === undefined) this.#answer(pending, 'ok', reply, attempt.version)
        else this.#backOff(pending)
      })
    }
  }

  /**
   * Aborts an attempt that has not committed and never will (transactions.md, rule 3). The transaction is then retried,
   * moved to a worker thread, or failed.
   */
  #abort(attempt: Attempt, failure: Failure): void {
    const { pending } = attempt
    this.#end(attempt, [])
    if (failure === 'busy') this.#backOff(pending)
    else if (failure === 'too long') this.#runLarge(pending)
    else this.#answer(pending, failure)
  }

  #runLarge(pending: PendingTransaction): void {
    const { home, token, others, transaction } = pending
    const { command, writes } = transaction
    const keys = [...transaction.keys, ...others.flatMap(([, partitionKeys]) => partitionKeys)].map(({ key }) => key)
    const answered = this.#answer.bind(this, pending)
    this.#large.submit({ command, home, token, writes, keys, isSpanning: true, answered })
  }

  /** Schedules the next attempt after a random delay, which grows with the number of attempts. */
  #backOff(pending: PendingTransaction): void {
    this.#jitterSeed = (Math.imul(this.#jitterSeed, 1103515245) + 12345) & 0x7fffffff
    const ms = 1 + ((this.#jitterSeed >>> 8) % Math.min(2 ** pending.attempts, backoffMaxMs))
    this.#retryAtMs.set(pending, this.#now.monotonicMs + ms)
  }

  #answer(pending: PendingTransaction, outcome: CommandOutcome, reply: Uint8Array = noBytes, version = 0): void {
    const { transaction } = pending
    invariant(this.#pending.has(pending), 'a transaction must be answered only once')
    this.#pending.delete(pending)
    this.#bytes -= transactionMemory(transaction)
    transaction.asker.answered(transaction.place, outcome, reply, version)
  }

  #end({ pending, id, readVersions, version, endLong }: Attempt, partitionWrites: readonly PartitionWrites[]): void {
    endLong?.()
    if (!readVersions)
      this.steps.end(
        id,
        pending.home,
        pending.others.map(([partition]) => partition),
        partitionWrites,
        version,
      )
  }

  // Periodic work: retries and abandoned transactions

  /**
   * Handles the leaders' responses, starts the retries that are due, and checks for abandoned transactions. Call it
   * after `StrongNode.tick` and before `CommandRouter.tick`.
   */
  tick(now: Now): void {
    this.steps.tick(now)
    for (const [pending, untilMs] of this.#retryAtMs) {
      if (untilMs > now.monotonicMs) continue
      this.#retryAtMs.delete(pending)
      if (pending.deadlineMs > now.monotonicMs) this.#begin(pending)
      else this.#answer(pending, 'unavailable')
    }
    if (now.monotonicMs >= this.#sweepsAtMs) this.#sweep()
  }

  /**
   * Resolves transactions that their coordinators have abandoned (transactions.md, rule 7), and runs the other periodic
   * work.
   */
  #sweep(): void {
    const { monotonicMs } = this.#now
    this.#extend(this.long.tick(monotonicMs), monotonicMs - this.#sweepsAtMs + sweepEveryMs)
    this.#sweepsAtMs = monotonicMs + sweepEveryMs
    for (const partition of [...this.resets]) this.#reset(partition)
    this.steps.sendForgotten()
    for (let count = Math.ceil(this.#partitions / sweepSteps); count > 0; count--) {
      for (const record of this.#strong.openTransactions(
        this.#nextSweptPartition,
        resolveAfterMs,
        resolveAfterMs + forgetDelayMs,
      ))
        this.#resolveAbandoned(record)
      this.#nextSweptPartition = (this.#nextSweptPartition + 1) % this.#partitions
    }
  }

  /**
   * Extends the deadlines of commands and transactions in partitions where a long-running transaction holds locks
   * (transactions.md, rule 16).
   */
  #extend(partitions: ReadonlySet<number>, ms: number): void {
    if (partitions.size === 0) return
    this.#router.extend(partitions, ms)
    for (const pending of this.#pending)
      if (partitions.has(pending.home) || pending.others.some(([partition]) => partitions.has(partition)))
        pending.deadlineMs = Math.min(pending.deadlineMs + ms, pending.transaction.deadlineMs + attemptTimeoutMs / 2)
  }

  #resolveAbandoned({ partition, kind, id, value }: OpenTransaction): void {
    const name = `${partition} ${kind} ${nameOf(id)}`
    if (this.#resolving.has(name) || this.long.isAlive(id)) return
    this.#resolving.add(name)
    const ended = () => {
      this.#resolving.delete(name)
    }
    if (kind === hiddenKind.outcome) {
      const done = () => {
        this.steps.forget(partition, id, 0)
        ended()
      }
      this.steps.unlock(id, readPartitionWrites(value), this.#strong.timeOf(partition), done, ended)
      return
    }
    const { home, limitMs } = readLock(value)
    this.steps.send(
      home,
      { kind: 'resolve', id, limitMs, partition },
      this.#now.monotonicMs + cleanupTimeoutMs,
      (outcome, reply, time) => {
        if (outcome === 'ok')
          this.steps.unlock(id, [{ partition, writes: readResult(reply).payload }], time, ended, ended)
        else ended()
      },
    )
  }

  /** The monotonic time at which `tick` must be called even without any input. */
  get wakeAtMs(): number {
    if (this.steps.hasActions) return 0
    let atMs = this.#sweepsAtMs
    for (const untilMs of this.#retryAtMs.values()) atMs = Math.min(atMs, untilMs)
    return atMs
  }
}

function fetchedKeysOf(
  partition: number,
  step: Extract<TransactionStep, { kind: 'lock' | 'pages' | 'fetch' }>,
  payload: Uint8Array,
): FetchedKeys {
  if (step.kind === 'lock') return { partition, keys: step.keys, records: payload }
  if (step.kind === 'pages') return { partition, keys: [{ key: step.key, isRead: true }], records: payload }
  const { count, records } = readFetchResult(payload)
  return { partition, keys: step.keys.slice(0, count).map((key) => ({ key, isRead: true })), records }
}
