import { isPageKey } from '@caskade/engine'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { hiddenKind } from '../journal/locks.js'
import { keyText } from '../journal/pending-writes.js'
import type { OpenTransaction, StrongNode } from '../journal/strong-node.js'
import {
  type AttemptId,
  attemptId,
  type LentKeys,
  type LockedKey,
  type PartWrites,
  readFound,
  readLock,
  readParts,
  readRan,
  readResult,
  readTime,
  type Step,
  writeStep,
} from '../journal/transaction-format.js'
import { type Asker, Command, type CommandOutcome } from './command.js'
import { passedBytesMax } from './command-format.js'
import { type CommandRouter, waitingBytesMax } from './command-router.js'
import { firstPagesMax } from './lent-pages.js'

/** A command over keys of several partitions. */
export interface Transaction {
  readonly asker: Asker
  readonly place: number
  /** The keys that the command uses. */
  readonly keys: readonly LockedKey[]
  /** It may use others too, which only the command can tell. */
  readonly hasOtherKeys?: boolean
  readonly command: Uint8Array
  readonly writes: boolean
  readonly deadlineMs: number
  /** A command with the same token that has written anything is not repeated for 10 minutes: its reply comes again. */
  readonly token?: Uint8Array
}

/** The memory that it takes, about. */
export const transactionMemory = ({ keys, command }: Transaction): number => 200 + 100 * keys.length + command.length

/** A transaction that has no answer yet. */
interface Open {
  readonly transaction: Transaction
  /** The partition where the command runs. */
  readonly home: number
  /** The others, in ascending order, and what it needs of them. After rule 14 the home is one of them too. */
  others: readonly Part[]
  attempts: number
  /** The lowest partition that has refused the last attempt. */
  refusedAt?: Part | undefined
  /** The next attempt takes no locks, and does not count as one of `attempts`. */
  isOptimistic: boolean
}

type Part = readonly [partition: number, keys: readonly LockedKey[]]

interface Attempt {
  readonly open: Open
  readonly id: AttemptId
  /** By the clock of the home: from then on the attempt cannot run any more. */
  readonly limitMs: number
  /** It waits only there, before it has any lock. Then it asks all other partitions at once. */
  readonly gate: Part | undefined
  readonly lent: LentKeys[]
  /** Of their records. */
  lentBytes: number
  /** Only if it reads without locks: the versions that it has found, by partition. */
  readonly found: Map<number, Uint8Array> | undefined
  /** How often the command has wanted a record that it did not have, and how often that was a page. */
  wants: number
  pageWants: number
  /** How many partitions have not answered. */
  missing: number
  /** Why it cannot run. */
  failure: Failure | undefined
  /** The client has seen the partitions up to this version. */
  version: number
}

/** `busy`: another transaction has locked a key, or the attempt was given up. */
type Failure = Exclude<CommandOutcome, 'ok'> | 'busy'

type Ended = (outcome: CommandOutcome, reply: Uint8Array, version: number) => void

/** So long after it has begun an attempt may run. */
const attemptMs = 600_000
/** Nobody waits for the steps after the answer. If they fail, the leaders repeat them. */
const endingMs = 2000
/** If a transaction is open for so long, the leaders of its partitions end it. */
const patienceMs = 1000
/** So long the removal of an outcome waits for another step of its partition, so that it needs no entry of its own. */
const forgetMs = 1500
/** Each partition is looked at about every `looks` times `lookEveryMs`. */
const lookEveryMs = 100
const looks = 5
/** Between two attempts. */
const pauseMaxMs = 20
/** With more other partitions, asking one after another takes long. So `gatedMax` attempts wait at one of them only. */
const fewPartitions = 8
const gatedMax = 8
/** So often one attempt gets a record that its command has missed. */
const wantsMax = 32
/** With each page that is wanted, four times as many may come, up to these. */
const lentPagesMax = 4096
const nothing = new Uint8Array()

/**
 * Runs commands over several partitions, so that nobody sees a part of them: docs/cluster/transactions.md. All that it needs
 * of the partitions are commands: the steps.
 */
export class Transactions implements Asker {
  /** History is on, so each transaction has one time: docs/cluster/history.md. */
  hasOneTime = false
  /** Partitions that have lost writes. Their leaders are asked to put a reset into the history, until that has worked. */
  readonly resets = new Set<number>()
  readonly #self: MemberNumber
  readonly #router: CommandRouter
  readonly #strong: StrongNode
  readonly #partitions: number
  readonly #partitionOf: (key: Uint8Array, start: number, end: number) => number
  #number: number
  /** Of the steps that have no answer. Their places are the indexes. */
  readonly #ended: (Ended | undefined)[] = []
  readonly #freePlaces: number[] = []
  /** Answers of this turn. */
  #answers: (() => void)[] = []
  /** When the next attempt begins. */
  readonly #pauses = new Map<Open, number>()
  /** Outcomes that are not needed any more, by home. */
  readonly #forgotten = new Map<number, { readonly ids: AttemptId[]; readonly atMs: number }>()
  /** Open transactions that this node is ending for others. */
  readonly #ending = new Set<string>()
  /** Memory of transactions without an answer. The router only counts their steps. */
  #bytes = 0
  #looksAtMs = 0
  /** The next partition to look at. */
  #next = 0
  #noise: number
  /** The latest time that a home has told. */
  #latestMs = 0
  #now: Now

  /** `boot`: higher at each start of the node. */
  constructor(
    self: MemberNumber,
    boot: number,
    router: CommandRouter,
    strong: StrongNode,
    partitions: number,
    partitionOf: (key: Uint8Array, start: number, end: number) => number,
    now: Now,
  ) {
    this.#self = self
    this.#number = boot * 2 ** 32
    this.#noise = self * 7919 + boot
    this.#router = router
    this.#strong = strong
    this.#partitions = partitions
    this.#partitionOf = partitionOf
    this.#now = now
  }

  submit(transaction: Transaction, now: Now): void {
    this.#now = now
    const { keys, token, asker, place, command, writes, deadlineMs } = transaction
    const byPartition = new Map<number, LockedKey[]>()
    for (const each of keys) {
      const partition = this.#partitionOf(each.key, 0, each.key.length)
      const others = byPartition.get(partition)
      if (others === undefined) byPartition.set(partition, [each])
      else others.push(each)
    }
    const home = token === undefined ? Math.max(...byPartition.keys()) : this.#partitionOf(token, 0, token.length)
    if (token === undefined && byPartition.size === 1 && transaction.hasOtherKeys !== true)
      this.#router.submit(new Command(asker, place, home, command, writes, deadlineMs), now)
    else if (this.#bytes + transactionMemory(transaction) > waitingBytesMax)
      asker.answered(place, 'unavailable', nothing, 0)
    else {
      this.#bytes += transactionMemory(transaction)
      const others = [...byPartition].filter(([partition]) => partition !== home).sort(([a], [b]) => a - b)
      const isOptimistic = !writes && token === undefined && others.length > 0
      this.#begin({ transaction, home, others, attempts: 0, isOptimistic })
    }
  }

  /** The homes of transactions that write, and cannot begin because nobody leads there. */
  get awaited(): number[] {
    return [...this.#pauses.keys()]
      .filter(({ home, transaction }) => transaction.writes && !this.#router.hasLeader(home))
      .map(({ home }) => home)
  }

  // Steps

  #step(partition: number, step: Step, deadlineMs: number, ended: Ended): void {
    const place = this.#freePlaces.pop() ?? this.#ended.length
    this.#ended[place] = ended
    const forgotten = step.kind === 'read' ? undefined : this.#forgotten.get(partition)
    if (forgotten !== undefined) this.#forgotten.delete(partition)
    const bytes = writeStep(step, forgotten?.ids)
    this.#router.submit(new Command(this, place, partition, bytes, true, deadlineMs, true), this.#now)
  }

  /** The next steps are only made in `tick`. */
  answered(place: number, outcome: CommandOutcome, reply: Uint8Array, version: number): void {
    const ended = this.#ended[place]!
    this.#ended[place] = undefined
    this.#freePlaces.push(place)
    this.#answers.push(() => ended(outcome, reply, version))
  }

  #time(time: number): number | undefined {
    return this.hasOneTime ? time : undefined
  }

  #reset(partition: number): void {
    this.resets.delete(partition)
    if (!this.hasOneTime) return
    this.#step(partition, { kind: 'reset' }, this.#now.monotonicMs + endingMs, (outcome) => {
      if (outcome !== 'ok') this.resets.add(partition)
    })
  }

  // An attempt

  /** Rule 1. */
  #begin(open: Open): void {
    const { home, others, isOptimistic } = open
    open.isOptimistic = false
    if (!isOptimistic) open.attempts++
    if (!this.#router.hasLeader(home)) {
      // Otherwise keys would be locked for nothing.
      this.#pause(open)
      return
    }
    const isGated = !isOptimistic && others.length > fewPartitions && open.attempts <= gatedMax
    const attempt: Attempt = {
      open,
      id: attemptId(this.#self, ++this.#number),
      limitMs: Math.floor(Math.max(this.#now.wallMs, this.#latestMs)) + attemptMs,
      gate: isGated ? (open.refusedAt ?? others[0]) : undefined,
      lent: [],
      lentBytes: 0,
      found: isOptimistic ? new Map() : undefined,
      wants: 0,
      pageWants: 0,
      missing: 0,
      failure: undefined,
      version: 0,
    }
    open.refusedAt = undefined
    if (others.length === 0) this.#run(attempt)
    else if (attempt.gate) this.#lock(attempt, attempt.gate)
    else for (const part of open.attempts <= 1 ? others : others.slice(0, 1)) this.#lock(attempt, part)
  }

  #lock(attempt: Attempt, part: Part): void {
    const { open, id, limitMs, lent, found, gate } = attempt
    const { home, others, transaction } = open
    const [partition, keys] = part
    attempt.missing++
    const waits = gate ? part === gate : open.attempts > 1 || others.length === 1
    const step: Step = found ? { kind: 'read', keys } : { kind: 'lock', id, home, limitMs, waits, keys }
    this.#step(partition, step, transaction.deadlineMs, (outcome, reply, version) => {
      attempt.missing--
      attempt.version = Math.max(attempt.version, version)
      const { result, rest } = outcome === 'ok' ? readResult(reply) : { result: undefined, rest: nothing }
      if (result === 'done') this.#lend(attempt, part, rest)
      else if (result === 'too long') attempt.failure = result
      else attempt.failure ??= outcome === 'ok' || outcome === 'uncertain' ? 'busy' : outcome
      if (result === 'busy' && (open.refusedAt === undefined || partition < open.refusedAt[0])) open.refusedAt = part
      if (attempt.missing > 0) return
      // From here on the router counts them, in the step at the home.
      if (attempt.failure !== undefined || lent.length === others.length) this.#bytes -= attempt.lentBytes
      if (attempt.failure !== undefined) this.#giveUp(attempt, attempt.failure)
      else if (part === gate) for (const next of others.filter((each) => each !== gate)) this.#lock(attempt, next)
      else if (lent.length < others.length) this.#lock(attempt, others[lent.length]!)
      else this.#run(attempt)
    })
  }

  #lend(attempt: Attempt, [partition, keys]: Part, result: Uint8Array): void {
    const { found, lent } = attempt
    const { versions, records } = found ? readFound(result) : { versions: nothing, records: result }
    attempt.lentBytes += records.length
    this.#bytes += records.length
    if (attempt.lentBytes > passedBytesMax) attempt.failure = 'too long'
    else if (this.#bytes > waitingBytesMax) attempt.failure = 'unavailable'
    else {
      found?.set(partition, versions)
      lent.push({ partition, keys, records })
    }
  }

  /** Rule 2. */
  #run(attempt: Attempt): void {
    const { open, id, limitMs, lent } = attempt
    const { home, others } = open
    const { command, token = nothing, deadlineMs, writes } = open.transaction
    // It holds only locks in lower partitions.
    const waits = others.every(([partition]) => partition < home)
    const step = { kind: 'run', id, limitMs, waits, token, lent, command, after: this.#time(attempt.version) } as const
    this.#step(home, step, deadlineMs, (outcome, reply, version) => {
      const { result, rest } = outcome === 'ok' ? readResult(reply) : { result: undefined, rest: nothing }
      if (result === 'done') {
        const ran = readRan(rest)
        attempt.version = Math.max(attempt.version, version)
        if (attempt.found) this.#confirm(attempt, ran.reply)
        else this.#answer(open, 'ok', ran.reply, attempt.version)
        this.#end(attempt, readParts(ran.parts))
      } else if (result === 'wants') this.#supply(attempt, Uint8Array.from(rest))
      else if (outcome === 'uncertain') {
        if (writes) this.#answer(open, 'uncertain')
        else this.#giveUp(attempt, 'busy')
      } else {
        if (result === 'over') this.#latestMs = Math.max(this.#latestMs, readTime(rest))
        if (result === 'too long') this.#giveUp(attempt, result)
        else this.#giveUp(attempt, outcome === 'ok' ? 'busy' : outcome)
      }
    })
  }

  /** Rules 13 and 14: gets the record that the command has missed, and runs it again. The attempt keeps its locks. */
  #supply(attempt: Attempt, key: Uint8Array): void {
    const { open, id, limitMs, found } = attempt
    const partition = this.#partitionOf(key, 0, key.length)
    const keys = [{ key, isRead: true }]
    const parts = isPageKey(key) ? [] : this.#addKeys(open, [partition, keys])
    if (++attempt.wants > wantsMax) return void this.#giveUp(attempt, 'too long')
    if (found) return void this.#pause(open)
    const steps: [Part, Step][] = parts.map((part) => [
      part,
      { kind: 'lock', id, home: open.home, limitMs, waits: false, keys: part[1] },
    ])
    if (steps.length === 0) {
      const pagesMax = Math.min(lentPagesMax, firstPagesMax * 4 ** ++attempt.pageWants)
      steps.push([[partition, keys], { kind: 'pages', key, pagesMax }])
    }
    attempt.missing = steps.length
    for (const [[partition, keys], step] of steps)
      this.#step(partition, step, open.transaction.deadlineMs, (outcome, reply, version) => {
        const { result, rest } = outcome === 'ok' ? readResult(reply) : { result: undefined, rest: nothing }
        attempt.version = Math.max(attempt.version, version)
        attempt.lentBytes += rest.length
        if (result === 'too long' || attempt.lentBytes > passedBytesMax) attempt.failure = 'too long'
        else if (result === 'done') attempt.lent.push({ partition, keys, records: rest })
        else attempt.failure ??= outcome === 'ok' || outcome === 'uncertain' ? 'busy' : outcome
        if (--attempt.missing > 0) return
        if (attempt.failure === undefined) this.#run(attempt)
        else this.#giveUp(attempt, attempt.failure)
      })
  }

  /**
   * From now on, attempts lock these keys too, and those at the home: the command may have chosen the new ones by them.
   * Returns all that are new, by partition.
   */
  #addKeys(open: Open, part: Part): Part[] {
    const { home, others, transaction } = open
    const isAtHome = ({ key }: LockedKey) => this.#partitionOf(key, 0, key.length) === home
    const atHome = others.some(([partition]) => partition === home) ? [] : transaction.keys.filter(isAtHome)
    const added: Part[] = atHome.length === 0 ? [part] : [part, [home, atHome]]
    const all = new Map(others)
    for (const [partition, keys] of added) all.set(partition, [...(all.get(partition) ?? []), ...keys])
    open.others = [...all].sort(([a], [b]) => a - b)
    return added
  }

  /** Rule 12: the reply counts if the keys that were read without locks have not changed since. */
  #confirm(attempt: Attempt, reply: Uint8Array): void {
    const { open, found } = attempt
    attempt.missing = open.others.length
    for (const [partition, keys] of open.others) {
      const step = { kind: 'read', keys: keys.map(({ key }) => ({ key, isRead: false })) } as const
      this.#step(partition, step, open.transaction.deadlineMs, (outcome, again) => {
        const versions = outcome === 'ok' ? readFound(readResult(again).rest).versions : nothing
        if (Buffer.compare(versions, found!.get(partition)!) !== 0) attempt.failure = 'busy'
        if (--attempt.missing > 0) return
        if (attempt.failure === undefined) this.#answer(open, 'ok', reply, attempt.version)
        else this.#pause(open)
      })
    }
  }

  /** Rule 3: it has not run, and never will. */
  #giveUp(attempt: Attempt, failure: Failure): void {
    const { open } = attempt
    this.#end(attempt, [])
    if (failure !== 'busy') this.#answer(open, failure)
    else this.#pause(open)
  }

  /** A random time, which is longer after several attempts. */
  #pause(open: Open): void {
    this.#noise = (Math.imul(this.#noise, 1103515245) + 12345) & 0x7fffffff
    const ms = 1 + ((this.#noise >>> 8) % Math.min(2 ** open.attempts, pauseMaxMs))
    this.#pauses.set(open, this.#now.monotonicMs + ms)
  }

  #answer({ transaction }: Open, outcome: CommandOutcome, reply: Uint8Array = nothing, version = 0): void {
    this.#bytes -= transactionMemory(transaction)
    transaction.asker.answered(transaction.place, outcome, reply, version)
  }

  #end({ open, id, found, version }: Attempt, parts: readonly PartWrites[]): void {
    if (found) return
    const writes = new Map(parts.map((part) => [part.partition, part.writes]))
    const all = open.others.map(([partition]) => ({ partition, writes: writes.get(partition) ?? nothing }))
    this.#unlock(id, all, version, () => {
      if (parts.length > 0) this.#forget(open.home, id, forgetMs)
    })
  }

  /** Rule 5. `done` is called if all have done it. */
  #unlock(
    id: AttemptId,
    parts: readonly PartWrites[],
    time: number,
    done: () => void,
    failed: () => void = () => {},
  ): void {
    let missing = parts.length
    let isDone = true
    const deadlineMs = this.#now.monotonicMs + endingMs
    for (const { partition, writes } of parts)
      this.#step(partition, { kind: 'unlock', id, writes, after: this.#time(time) }, deadlineMs, (outcome) => {
        isDone &&= outcome === 'ok'
        if (--missing > 0) return
        if (isDone) done()
        else failed()
      })
  }

  /** Rule 6. */
  #forget(home: number, id: AttemptId, afterMs: number): void {
    const others = this.#forgotten.get(home)
    if (others === undefined) this.#forgotten.set(home, { ids: [id], atMs: this.#now.monotonicMs + afterMs })
    else others.ids.push(id)
  }

  // Turns

  /** Call it after the `tick` of the `StrongNode`, and before that of the router. */
  tick(now: Now): void {
    this.#now = now
    const answers = this.#answers
    this.#answers = []
    for (const ended of answers) ended()
    for (const [open, untilMs] of this.#pauses) {
      if (untilMs > now.monotonicMs) continue
      this.#pauses.delete(open)
      if (open.transaction.deadlineMs > now.monotonicMs) this.#begin(open)
      else this.#answer(open, 'unavailable')
    }
    if (now.monotonicMs >= this.#looksAtMs) this.#look()
  }

  /** Rule 7: ends transactions that others have left. */
  #look(): void {
    this.#looksAtMs = this.#now.monotonicMs + lookEveryMs
    const { monotonicMs } = this.#now
    for (const partition of [...this.resets]) this.#reset(partition)
    for (const [home, { atMs }] of this.#forgotten)
      if (atMs <= monotonicMs) this.#step(home, { kind: 'forget' }, monotonicMs + endingMs, () => {})
    for (let count = Math.ceil(this.#partitions / looks); count > 0; count--) {
      for (const open of this.#strong.openTransactions(this.#next, patienceMs, patienceMs + forgetMs))
        this.#endForOthers(open)
      this.#next = (this.#next + 1) % this.#partitions
    }
  }

  #endForOthers({ partition, kind, id, value }: OpenTransaction): void {
    const name = `${partition} ${kind} ${keyText(id, 0, id.length)}`
    if (this.#ending.has(name)) return
    this.#ending.add(name)
    const ended = () => {
      this.#ending.delete(name)
    }
    if (kind === hiddenKind.outcome) {
      const done = () => {
        this.#forget(partition, id, 0)
        ended()
      }
      this.#unlock(id, readParts(value), this.#strong.timeOf(partition), done, ended)
      return
    }
    const { home, limitMs } = readLock(value)
    this.#step(
      home,
      { kind: 'ask', id, limitMs, partition },
      this.#now.monotonicMs + endingMs,
      (outcome, reply, time) => {
        if (outcome === 'ok') this.#unlock(id, [{ partition, writes: readResult(reply).rest }], time, ended, ended)
        else ended()
      },
    )
  }

  /** The monotonic time at which `tick` must be called even without any input. */
  get wakeAtMs(): number {
    if (this.#answers.length > 0) return 0
    let atMs = this.#looksAtMs
    for (const untilMs of this.#pauses.values()) atMs = Math.min(atMs, untilMs)
    return atMs
  }
}
