import { SeededRandom } from '@caskade/engine/testing'
import {
  ListClients,
  type ListCluster,
  type ListCommand,
  listOf,
  patienceMs,
  runListCommand,
} from '../checking/list-clients.js'
import { ChangeRefusal } from '../coordination/change-outcome.js'
import { createTopology } from '../coordination/create-topology.js'
import { applyConfigSteps } from '../coordination/partition-config-changes.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import type { Now } from '../port/now.js'
import { defaultSettings, type Topology } from '../port/topology.js'
import type { Propose } from '../rebalance/rebalance.js'
import { Command, type CommandOutcome } from '../strong/commands/command.js'
import { strongType } from '../strong/commands/command-format.js'
import { deferAsLarge, type PartitionStore } from '../strong/journal/command-view.js'
import { hiddenKind } from '../strong/journal/locks.js'
import { defaultStrongConfig } from '../strong/journal/strong-deps.js'
import { readKeepalive } from '../strong/journal/transaction-format.js'
import { WriteCursor } from '../strong/journal/write-list.js'
import type { ListedPage } from '../strong/listing/listing.js'
import type { StrongPartitions } from '../strong/partitions/strong-partitions.js'
import type { LargeRunner } from '../strong/transactions/large-run.js'
import { storedKeys } from '../strong/transactions/large-store.js'
import { ByteReader } from '../wire/byte-reader.js'
import { Violation } from './checked-partition.js'
import { deliver } from './deliver.js'
import { expectNothingHeld } from './held-check.js'
import { ModelJournalStorage, ModelStrongStore } from './model-journal.js'
import { PagedLists } from './paged-lists.js'
import { replayingRunner } from './replaying-runner.js'

/** The module under test: the real one, or a copy with a deliberate bug. */
export interface TransactionModules {
  readonly StrongPartitions: typeof StrongPartitions
}

interface Message {
  readonly from: MemberNumber
  readonly to: MemberNumber
  readonly atMs: number
  readonly arrive: () => void
}

/** A node with strong partitions. */
export interface TransactionMember {
  readonly number: MemberNumber
  readonly id: NodeId
  readonly storage: ModelJournalStorage
  readonly store: ModelStrongStore
  readonly skewMs: number
  boot: number
  startedAtMs: number
  partitions: StrongPartitions
  /** The member is paused until this time: it neither runs nor receives messages. */
  pausedUntilMs: number
  epoch: number
}

const partitionCount = 4
const partitionOf = (key: string) => key.charCodeAt(0)
/** Time after the last fault within which all abandoned transactions must be resolved. */
const lockedMaxMs = 5000
/**
 * Time after the last fault within which all abandoned transactions must be resolved, in runs that offload some
 * commands from the leader to a worker thread. It is longer than `lockedMaxMs`, because such a command waits 10 s if a
 * request to a leader is lost, and other commands queue behind it.
 */
const largeMaxMs = 30_000
/**
 * Interval at which nodes run the cleanup, recovery and keepalive timers (rules 6, 7 and 16 of
 * docs/internals/cluster/transactions.md).
 */
const sweepMs = 100
/**
 * The coordinator of a long transaction sends keepalives, which pause the timeouts of commands that wait for the
 * transaction. This is how long one keepalive lasts, unless the coordinator cancels it (rule 16 of
 * docs/internals/cluster/transactions.md).
 */
const keepaliveTtlMs = 2000 + sweepMs
/**
 * Time within which a leader must remove the stored outcome of a finished transaction (rule 6 of
 * docs/internals/cluster/transactions.md). It allows five intervals of the cleanup timer (`sweepMs`), which the leader
 * needs to visit all its partitions.
 */
const outcomeRemovalMs = 1500 + 5 * sweepMs
/**
 * If a transaction's outcome has been stored for this long, the partition's leader stops waiting for the transaction's
 * coordinator, and resends the transaction's writes itself (rule 7 of docs/internals/cluster/transactions.md).
 */
const outcomeAgeMs = 2500
const nothing = new Uint8Array()
const bytesOf = (key: string) => Buffer.from(key, 'latin1')

function isWithdrawal(keepalive: Uint8Array): boolean {
  const reader = new ByteReader()
  reader.reset(keepalive)
  return readKeepalive(reader).partitions.length === 0
}

/**
 * Checks inside a transaction that a key scan agrees with point reads. The scan covers and locks all keys of the
 * partition that executes the transaction (`home`).
 *
 * A mismatch writes an invalid value rather than throwing, so that the test fails only if this execution commits. An
 * aborted execution is allowed to see inconsistent data.
 */
function checkListing(records: PartitionStore, command: Uint8Array, home: number): void {
  const listed = Array.from(storedKeys(records, {}), ({ key }) => Buffer.from(key).toString('latin1'))
  for (const key of (JSON.parse(Buffer.from(command).toString()) as ListCommand).keys)
    if (partitionOf(key) === home && listed.includes(key) !== (records.getEntry(bytesOf(key)) !== undefined))
      records.putSync(bytesOf(key), bytesOf('-1,'))
}

/**
 * A randomized test of transactions and ordinary commands on real `StrongPartitions` with in-memory disks. Processes
 * crash, restart and pause, and disks fill up. Messages are delayed, reordered, and lost with their connections.
 * Leaders change, even without cause, and partitions move.
 *
 * `ListClients` generates and checks the workload. After the faults end, all commands must be answered, and all locks
 * and budgets released.
 */
export class TransactionWorld implements ListCluster {
  readonly random: SeededRandom
  readonly members: TransactionMember[] = []
  nowMs = 0
  readonly #modules: TransactionModules
  readonly #clients: ListClients
  /** The unanswered commands: the node that received each, and the callback to run if that node crashes. */
  readonly #open = new Map<object, { readonly member: TransactionMember; readonly end: () => void }>()
  #topology: Topology
  #net: Message[] = []
  /** Nodes that others believe to be dead. */
  readonly #suspects = new Set<MemberNumber>()
  /** Nodes that neither send nor receive anything. */
  readonly #cut = new Set<MemberNumber>()
  #delayMaxMs: number
  #isHealed = false
  /**
   * Number of messages that cancel a long transaction's keepalive, and that were lost or are still in flight (rule 16
   * of docs/internals/cluster/transactions.md).
   */
  #undeliveredWithdrawals = 0
  /** For each partition, the time of the last leader change in the topology. */
  readonly #appointedAtMs: number[] = new Array(partitionCount).fill(0)
  readonly #isOrdered: boolean
  /** Probability that a message is delayed by up to three seconds. */
  #lateChance: number
  readonly #faultChance: number
  readonly #durability: 'machine' | 'process'
  /** Amount of journal that nodes retain. A replica that is further behind gets a snapshot. */
  readonly #keptBytes: number

  /**
   * Whether some commands are treated as large, so that they are offloaded from the leader to a simulated worker
   * thread.
   */
  readonly #hasLarge: boolean
  /** Stores the lists as B-trees that span several records. If `undefined`, each list is a single record. */
  readonly #paged: PagedLists | undefined

  constructor(seed: number, modules: TransactionModules, hasPages = false) {
    this.#paged = hasPages ? new PagedLists(partitionCount) : undefined
    this.#hasLarge = seed % 3 === 0
    const random = new SeededRandom(seed)
    this.random = random
    this.#modules = modules
    const nodes = Array.from({ length: random.pick([1, 2, 3, 3, 4]) }, (_, i) => `node${i + 1}`)
    this.#topology = createTopology({
      nodes: nodes.map((id) => ({ id, host: id, zone: 'zone', address: id })),
      partitions: partitionCount,
      settings: { ...defaultSettings, replicas: random.pick([1, 2, 3]) },
      strong: true,
    })
    this.#delayMaxMs = random.pick([1, 3, 30])
    this.#isOrdered = random.chance(0.7)
    this.#lateChance = random.pick([0, 0, 0.001, 0.01])
    this.#faultChance = random.pick([0, 0.01, 0.03])
    this.#durability = random.chance(0.2) ? 'machine' : 'process'
    this.#keptBytes = random.pick([0, 20, 1000])
    const areClocksAlike = random.chance(0.5)
    for (const [i, id] of nodes.entries()) {
      const storage = new ModelJournalStorage()
      const skewMs = areClocksAlike ? 0 : random.pick([0, 300, 5000, 599_000, 3_600_000])
      const member = { number: i + 1, id, storage, store: new ModelStrongStore(storage), skewMs, epoch: 0 }
      this.members.push({ ...member, boot: 0, startedAtMs: 0, pausedUntilMs: 0 } as unknown as TransactionMember)
    }
    if (hasPages) for (const { store } of this.members) store.partitions = partitionCount
    for (const member of this.members) this.#start(member)
    this.run(300)
    this.#clients = new ListClients(this, partitionCount)
  }

  clock({ startedAtMs, skewMs }: TransactionMember): Now {
    return { monotonicMs: this.nowMs - startedAtMs, wallMs: 1_800_000_000_000 + this.nowMs + skewMs }
  }

  get hasTokens(): boolean {
    return this.members.every(({ skewMs }) => skewMs < 600_000)
  }

  #isUp({ pausedUntilMs }: TransactionMember): boolean {
    return pausedUntilMs <= this.nowMs
  }

  #start(member: TransactionMember): void {
    member.boot++
    member.startedAtMs = this.nowMs
    member.storage.crashProcess()
    const { number, boot, storage, store } = member
    member.epoch = this.#topology.epoch
    member.partitions = new this.#modules.StrongPartitions({
      self: number,
      boot,
      topology: this.#topology,
      liveness: { of: (id) => (this.#suspects.has(this.#memberOf(id).number) ? 'dead' : 'alive') },
      config: {
        ...defaultStrongConfig,
        leaseMs: 100,
        retryMs: 20,
        chunkRetryMs: 20,
        durability: this.#durability,
        keptBytes: this.#keptBytes,
        checkpointBytes: this.#keptBytes,
      },
      storage,
      store,
      run: (records, command) => {
        if (this.#hasLarge && command.reduce((sum, byte) => sum + byte, 0) % 8 === 0) deferAsLarge(records)
        return this.#runCommand(records, command)
      },
      largeRunner: this.#largeRunner(member),
      send: (to, type, body) => {
        const bytes = new Uint8Array(body)
        const receiver = this.#memberOf(to)
        const withdraws = type === strongType.keepalive && isWithdrawal(bytes)
        if (withdraws) this.#undeliveredWithdrawals++
        this.#post(number, receiver.number, () => {
          if (withdraws) this.#undeliveredWithdrawals--
          deliver(bytes, (borrowed) =>
            receiver.partitions.receive(member.id, type, borrowed, this.clock(receiver), number),
          )
        })
        return true
      },
      propose: (change, _, ended) => this.#propose(change, () => ended({ status: 'ok', epoch: 0 }, this.clock(member))),
      // Ignore the node's log events, including reports of data loss. The clients' own checks detect any loss.
      event: () => {},
      now: this.clock(member),
    })
  }

  #runCommand(records: PartitionStore, command: Uint8Array): Uint8Array {
    return runListCommand(this.#paged?.over(records) ?? records, command)
  }

  /**
   * Creates the simulated worker thread for commands that are offloaded from the leader. The thread knows only each
   * command's first key in advance.
   *
   * The size limits are so high that the thread never writes B-tree pages ahead of the commit. Pages written ahead
   * could be orphaned, and nothing in this test would delete them.
   */
  #largeRunner({ store }: TransactionMember): LargeRunner {
    const sizes = { stagedBatchBytes: 1 << 30, commitBytes: 1 << 30, bytesMax: 1 << 30 }
    return replayingRunner({
      rules: { ...sizes, newId: () => Buffer.alloc(8), partitionOf: store.partitionOf.bind(store) },
      keysOf: (command) => {
        const key = bytesOf((JSON.parse(Buffer.from(command).toString()) as ListCommand).keys[0]!)
        return [this.#paged?.keyOf(key) ?? key]
      },
      run: (records, { command, partition }) => {
        if (this.#paged === undefined && command.length % 2 === 0) checkListing(records, command, partition)
        return this.#runCommand(records, command)
      },
      later: (action) => this.after(this.random.below(this.#delayMaxMs), action),
    })
  }

  #memberOf(id: NodeId): TransactionMember {
    return this.members.find((member) => member.id === id)!
  }

  #post(from: MemberNumber, to: MemberNumber, arrive: () => void): void {
    if (this.#cut.has(from) || this.#cut.has(to)) return
    const isLate = this.random.chance(this.#lateChance)
    let atMs = this.nowMs + 1 + this.random.below(isLate ? 3000 : this.#delayMaxMs)
    if (this.#isOrdered)
      for (const other of this.#net) if (other.from === from && other.to === to) atMs = Math.max(atMs, other.atMs)
    this.#net.push({ from, to, atMs, arrive })
  }

  // Topology changes: proposals from nodes, leader changes and partition moves

  #propose(change: Parameters<Propose>[0], ended: () => void): void {
    this.#net.push({
      from: 0,
      to: 0,
      atMs: this.nowMs + 1 + this.random.below(20),
      arrive: () => {
        try {
          if (change.type === 'rows') this.#change(applyConfigSteps(this.#topology, change.steps))
        } catch (error) {
          if (!(error instanceof ChangeRefusal)) throw error
        }
        ended()
      },
    })
  }

  #change(next: Topology): void {
    for (const [partition, configs] of next.rows.entries())
      if (configs.at(-1)!.leader !== this.#topology.rows[partition]!.at(-1)!.leader)
        this.#appointedAtMs[partition] = this.nowMs
    if (next !== this.#topology) this.#topology = { ...next, epoch: this.#topology.epoch + 1 }
  }

  /** Appoints a leader for the partition without any cause: `leader` if it is a replica, or else a random replica. */
  #appoint(partition: number, leader?: MemberNumber): void {
    const { term, owners } = this.#topology.rows[partition]!.at(-1)!
    const next = leader !== undefined && owners.includes(leader) ? leader : this.random.pick(owners)
    this.#change(applyConfigSteps(this.#topology, [{ partition, term, leader: next }]))
  }

  /** Picks random desired replicas for the partition, so that it moves to them. */
  #move(partition: number): void {
    const target = [...this.#topology.target]
    const members = this.random.shuffled(this.members).map(({ number }) => number)
    target[partition] = members.slice(0, target[partition]!.length)
    this.#change({ ...this.#topology, target })
  }

  /**
   * Isolates the partition's leader for a while, and reappoints it later. The writes that it accepts while isolated may
   * be lost.
   */
  #isolateLeader(partition: number): void {
    const { leader } = this.#topology.rows[partition]!.at(-1)!
    const member = this.members[leader - 1]!
    const forMs = this.random.pick([50, 300])
    this.#cut.add(leader)
    this.after(this.random.below(forMs), () => this.#appoint(partition))
    this.after(forMs, () => this.#recover(member))
    this.after(forMs + this.random.below(500), () => this.#appoint(partition, leader))
  }

  // Random fault injection, and recovery from the faults

  #fail(): void {
    const { random } = this
    const member = random.pick(this.members)
    const partition = random.below(partitionCount)
    const kind = random.pick(['restart', 'pause', 'cut', 'suspect', 'appoint', 'isolate', 'move', 'fill'] as const)
    if (kind === 'restart') this.#restart(member)
    else if (kind === 'appoint') this.#appoint(partition)
    else if (kind === 'move') this.#move(partition)
    else if (kind === 'isolate') this.#isolateLeader(partition)
    else if (kind === 'fill') {
      member.storage.isFull = random.chance(0.3)
      member.store.isNearlyFull = !member.storage.isFull && !member.store.isNearlyFull
    } else {
      const forMs = random.pick([50, 300, 2000])
      if (kind === 'pause') member.pausedUntilMs = this.nowMs + forMs
      if (kind === 'cut') this.#cut.add(member.number)
      if (random.chance(0.7)) this.after(random.below(forMs), () => this.#suspect(member, !this.#isHealed))
      this.after(forMs, () => this.#recover(member))
    }
  }

  after(ms: number, action: () => void): void {
    this.#net.push({ from: 0, to: 0, atMs: this.nowMs + ms, arrive: action })
  }

  #suspect({ number }: TransactionMember, isSuspect: boolean): void {
    if (isSuspect) this.#suspects.add(number)
    else this.#suspects.delete(number)
    for (const { partitions } of this.members) partitions.onVerdict()
  }

  #recover(member: TransactionMember): void {
    this.#cut.delete(member.number)
    this.#suspect(member, false)
  }

  #restart(member: TransactionMember): void {
    const { number, id, storage } = member
    storage.isFull = false
    member.store.isNearlyFull = false
    this.#net = this.#net.filter(({ from, to }) => from !== number && to !== number)
    this.#start(member)
    for (const [asker, open] of this.#open) {
      if (open.member !== member) continue
      this.#open.delete(asker)
      this.after(0, open.end)
    }
    for (const { partitions } of this.members) {
      if (partitions === member.partitions) continue
      partitions.disconnected(id, true)
      if (this.random.chance(0.5)) continue
      partitions.absent(id)
      this.after(this.random.below(300), () => partitions.present(id))
    }
  }

  // Running the simulation in virtual time, and its final checks

  run(ms: number): void {
    for (const end = this.nowMs + ms; this.nowMs < end;) {
      this.nowMs++
      const due: Message[] = []
      const later: Message[] = []
      for (const message of this.#net) {
        const isPaused = message.to > 0 && !this.#isUp(this.members[message.to - 1]!)
        if (message.atMs <= this.nowMs && !isPaused) due.push(message)
        else later.push(message)
      }
      this.#net = later
      for (const { arrive } of due) arrive()
      for (const member of this.members) {
        if (!this.#isUp(member)) continue
        if (member.epoch < this.#topology.epoch && !this.#cut.has(member.number) && this.random.chance(0.1)) {
          member.epoch = this.#topology.epoch
          member.partitions.adopt(this.#topology, this.clock(member))
        }
        if (!member.storage.syncsImmediately && this.random.chance(0.2)) member.storage.completeSync()
        member.partitions.tick(this.clock(member))
      }
    }
  }

  play(ms: number): void {
    for (const end = this.nowMs + ms; this.nowMs < end;) {
      if (this.random.chance(this.#faultChance)) this.#fail()
      this.run(1)
      this.#expectNoFailure()
    }
    this.#faultsEnd()
    const clients = this.#clients
    clients.stop()
    this.#expectTransactionsEnd()
    let isChecked = false
    clients.check(() => {
      isChecked = true
    })
    this.#runUntil(() => isChecked)
    this.#expectNoFailure()
    if (!isChecked) throw new Violation('everything works again, but lists and accounts cannot be read')
    for (const [partition, configs] of this.#topology.rows.entries()) {
      const { store, partitions } = this.members[configs.at(-1)!.leader - 1]!
      if (partitions.status(partition)?.leads) this.#paged?.checkPages(store, partition, clients.keys.map(bytesOf))
    }
    const nodes = this.members.map(({ partitions }) => partitions)
    expectNothingHeld(nodes, this, lockedMaxMs, () => this.run(20))
  }

  /**
   * Checks that all transactions finish after the faults have ended. Locks, unanswered commands and outcome records
   * each have their own deadline.
   */
  #expectTransactionsEnd(): void {
    const clients = this.#clients
    const healedAtMs = this.nowMs
    const answeredByMs = healedAtMs + patienceMs + (this.#undeliveredWithdrawals > 0 ? keepaliveTtlMs : 0)
    const openRecords = (): string[] => this.members.flatMap(({ store }) => store.openRecords())
    const expectNone = (keys: readonly string[]): void => {
      if (keys.length > 0)
        throw new Violation(`after ${this.nowMs - healedAtMs} ms there still are ${JSON.stringify(keys)}`)
    }
    this.#runUntil(() => clients.isDone && openRecords().length === 0)
    expectNone(openRecords().filter((key) => key.charCodeAt(2) !== hiddenKind.outcome))

    this.#runUntil(() => clients.isDone, answeredByMs)
    if (!clients.isDone) throw new Violation(`${this.#open.size} commands have no answer`)

    if (openRecords().length > 0) this.run(outcomeRemovalMs)
    // A leader cleans up a transaction's stored outcome after a timeout, which starts again with each new leader. So
    // measure the deadline from the last leader change. Leader balancing can change leaders even after the faults have
    // ended.
    const appointedAtMs = Math.max(0, ...openRecords().map((key) => this.#appointedAtMs[partitionOf(key)]!))
    this.#runUntil(() => openRecords().length === 0, appointedAtMs + outcomeAgeMs + outcomeRemovalMs)
    expectNone(openRecords())
  }

  #runUntil(isDone: () => boolean, endMs: number = this.nowMs + (this.#hasLarge ? largeMaxMs : lockedMaxMs)): void {
    while (this.nowMs < endMs && !isDone()) this.run(20)
  }

  #expectNoFailure(): void {
    const [failure] = this.#clients.failures
    if (failure !== undefined) throw new Violation(failure)
  }

  // Submitting client commands, and checking that clients see their own writes

  ask(command: ListCommand, token: string, timeoutMs: number, ended: Parameters<ListCluster['ask']>[3]): void {
    const member = this.random.pick(this.members.filter((each) => this.#isUp(each)))
    if (member === undefined) {
      this.after(10, () => ended('unavailable', nothing, 0))
      return
    }
    const asker = {
      answered: (_: number, outcome: CommandOutcome, reply: Uint8Array, version: number) => {
        if (!this.#open.delete(asker)) throw new Violation('a command was answered twice, or after the end of its node')
        this.after(0, () => ended(outcome, reply, version))
      },
    }
    this.#open.set(asker, { member, end: () => ended('uncertain', nothing, 0) })
    const { keys, appends, money } = command
    const writes = money !== undefined || appends.some((value) => value !== null)
    const bytes = Buffer.from(JSON.stringify(command))
    const now = this.clock(member)
    const deadlineMs = now.monotonicMs + timeoutMs
    const partition = partitionOf(keys[0]!)
    if (token === '' && keys.every((key) => partitionOf(key) === partition))
      member.partitions.submit(new Command(asker, 0, partition, bytes, writes, deadlineMs), now)
    else {
      // Let about a quarter of the transactions declare only their first key, so that their other keys become known
      // only during execution.
      const hasOtherKeys = bytes.length % 4 === 0
      member.partitions.transact(
        {
          asker,
          place: 0,
          hasOtherKeys,
          keys: keys
            .slice(0, hasOtherKeys ? 1 : undefined)
            .map((key) => ({ key: this.#paged?.keyOf(bytesOf(key)) ?? bytesOf(key), isRead: true })),
          command: bytes,
          writes,
          deadlineMs,
          ...(token !== '' && { token: Buffer.from(token, 'latin1') }),
        },
        now,
      )
    }
  }

  checkSeen(command: ListCommand, version: number): void {
    this.#readHere(command, version)
    if (this.random.chance(0.1) && this.#paged === undefined) this.#list(command)
  }

  /** Checks read-your-writes: a read at a random replica must see what the client has just written. */
  #readHere({ keys, appends }: ListCommand, version: number): void {
    const member = this.random.pick(this.members)
    for (const [i, key] of keys.entries()) {
      const view = member.partitions.readHere(partitionOf(key), version, this.clock(member))
      if (view === undefined || appends[i] === null) continue
      const entry = this.#paged === undefined ? view.getEntry(bytesOf(key)) : this.#paged.read(view, bytesOf(key))
      const values = listOf(Buffer.from(entry?.value ?? '').toString())
      if (!values.includes(appends[i]!)) throw new Violation(`a client does not see its own write ${appends[i]}`)
    }
  }

  /** Checks that a cluster-wide key scan includes the writes acknowledged before it, and no unknown keys. */
  #list({ keys, appends }: ListCommand): void {
    const member = this.random.pick(this.members)
    const now = this.clock(member)
    const range = { after: nothing, prefix: nothing, limit: 100, bytesMax: 1 << 20, keysOnly: false }
    const listed = (page: ListedPage | undefined) => {
      if (page === undefined) return
      const found = new Map<string, string>()
      const cursor = new WriteCursor().begin(page.records)
      while (cursor.next()) {
        const text = Buffer.from(cursor.bytes).toString('latin1')
        found.set(text.slice(cursor.keyStart, cursor.keyEnd), text.slice(cursor.valueStart, cursor.valueEnd))
      }
      for (const key of found.keys())
        if (!this.#clients.keys.includes(key)) throw new Violation(`a listing has the key ${key}`)
      for (const [i, key] of keys.entries())
        if (appends[i] !== null && !listOf(found.get(key) ?? '').includes(appends[i]!))
          throw new Violation(`a listing lacks ${appends[i]}`)
    }
    member.partitions.list(range, now.monotonicMs + patienceMs, listed, now)
  }

  #faultsEnd(): void {
    this.#isHealed = true
    this.#delayMaxMs = 2
    this.#lateChance = 0
    for (const member of this.members) {
      member.storage.isFull = false
      member.store.isNearlyFull = false
      member.pausedUntilMs = 0
      this.#recover(member)
    }
  }
}

/** Runs one random fault scenario with transactions. Throws a `Violation` if a guarantee is broken. */
export function runTransactionHistory(seed: number, modules: TransactionModules, ms = 1000): TransactionWorld {
  const world = new TransactionWorld(seed, modules)
  world.play(ms)
  return world
}
