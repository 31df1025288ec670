import type { MemberNumber } from '../port/identity.js'
import type { Now } from '../port/now.js'
import type { PartitionConfigs } from '../port/partition-config.js'
import { storeErrorCode } from '../store/store-error.js'
import type { CommandView } from '../strong/journal/command-view.js'
import type { StrongConfig, StrongSink } from '../strong/journal/strong-deps.js'
import type { Heartbeat, StrongMessage } from '../strong/journal/strong-message.js'
import { StrongNode } from '../strong/journal/strong-node.js'
import {
  append,
  appendAck,
  config,
  heartbeatAck,
  idsPerBoot,
  prepareAck,
  settled,
  startMs,
  storedKeyOf,
} from './scripted-messages.js'
import { throughWire } from './strong-cluster.js'
import { TranscribedJournal, TranscribedStore } from './transcribed-disk.js'
import { messageText, partitionText } from './transcript.js'

export interface ScriptOptions extends Partial<StrongConfig> {
  /** Whether a leader sends blocks. By default, all entries take the general path, in appends. */
  readonly hasBlocks?: boolean
  /** False for a node that keeps no backlog, and so trims its journal without asking its peers. */
  readonly hasBacklog?: boolean
  readonly owners?: readonly MemberNumber[]
  readonly partitions?: readonly number[]
}

const scriptConfig: StrongConfig = {
  durability: 'process',
  leaseMs: 100,
  clockDrift: 0,
  retryMs: 20,
  chunkRetryMs: 200,
  passBytesPerSecond: Number.POSITIVE_INFINITY,
  messageBytes: 1 << 20,
  keptBytes: 1000,
  checkpointBytes: 1000,
  pendingBytesMax: 1 << 20,
  waitingBytesMax: 512 << 20,
  scannedPerTurn: 1000,
}

/** Bounds the turns at one moment, so that a node that always has work fails its test instead of hanging. */
const turnsMax = 200

/**
 * One `StrongNode` with model disks and a virtual clock, for tests in the manner of etcd's `testdata`. The test plays
 * the peers, the topology and the clients. Each step returns the lines of a transcript (transcript.ts) with all that
 * the node has logged, applied, sent and reported since the last step, in order.
 *
 * As in a server, the node gets a turn only after an input or an fsync, or at its `wakeAtMs`.
 */
export class ScriptedNode {
  readonly #lines: string[] = []
  readonly storage: TranscribedJournal = new TranscribedJournal(this.#lines)
  readonly store: TranscribedStore = new TranscribedStore(this.storage, this.#lines)
  readonly self: MemberNumber
  readonly config: StrongConfig
  node!: StrongNode
  boot = 0
  nowMs = 0
  /** How far the wall clock is ahead of the monotonic one. */
  wallAheadMs = 0
  /** All messages that the node has sent, including those that the transcript hides. */
  readonly sent: { readonly to: MemberNumber; readonly message: StrongMessage }[] = []
  /** Kinds of message that the transcript omits. */
  readonly hidden: Set<StrongMessage['kind']> = new Set(['heartbeat', 'resyncRequest', 'repairNotice'])
  /** Peers that acknowledge each heartbeat immediately, following the newest configurations. */
  readonly granting: Set<MemberNumber> = new Set()
  readonly dead: Set<MemberNumber> = new Set()
  readonly givenUp: Set<MemberNumber> = new Set()
  readonly gone: Set<MemberNumber> = new Set()
  readonly #hasBacklog: boolean
  readonly #known = new Map<number, readonly [PartitionConfigs, readonly MemberNumber[]]>()
  #heartbeats: (readonly [MemberNumber, Heartbeat])[] = []
  #commands = 0

  constructor(self: MemberNumber, options: ScriptOptions = {}) {
    const { hasBlocks, hasBacklog = true, owners: _, partitions: __, ...settings } = options
    this.self = self
    this.#hasBacklog = hasBacklog
    this.config = { ...scriptConfig, blockBytesMax: hasBlocks ? undefined : 0, ...settings }
    this.start()
  }

  get now(): Now {
    return { monotonicMs: this.nowMs, wallMs: startMs + this.nowMs + this.wallAheadMs }
  }

  /** Crashes any running process, and starts a new one with the configurations that the last one knew. */
  start(): string[] {
    const { self, storage, store } = this
    storage.crashProcess()
    store.crashProcess()
    const newest = (partition: number) => this.#known.get(partition)?.[0].at(-1)
    this.node = new StrongNode({
      self,
      boot: ++this.boot,
      config: this.config,
      storage,
      store,
      now: this.now,
      backlog: this.#hasBacklog ? storage.backlog : undefined,
      terms: new Map([...this.#known.keys()].map((partition) => [partition, newest(partition)!.term])),
      isGone: (member) => this.gone.has(member),
      membership: {
        isDead: (member) => this.dead.has(member),
        isGivenUp: (member) => this.givenUp.has(member),
        awaitedIn: (partition) =>
          newest(partition)?.owners.filter((member) => member !== self && !this.givenUp.has(member)) ?? [],
      },
      sink: this.#sink(),
    })
    for (const [partition, [configs, learners]] of this.#known) this.node.adopt(partition, configs, learners, this.now)
    return this.turn()
  }

  /** Loses all that is not fsynced, and restarts. */
  losePower(): string[] {
    this.storage.crash(0)
    this.store.crash(0)
    return this.start()
  }

  #sink(): StrongSink {
    const add = (line: string): void => void this.#lines.push(line)
    return {
      send: (to, messages) => {
        for (const message of messages.map(throughWire)) {
          this.sent.push({ to, message })
          if (message.kind === 'heartbeat') this.#heartbeats.push([to, message])
          if (!this.hidden.has(message.kind)) add(`to ${to}: ${messageText(message)}`)
        }
      },
      answer: (id, outcome) => add(`answer ${id} ${outcome}`),
      settled: (partition, term) => add(`settled ${partitionText(partition)}t${term}`),
      unfit: (partition, term, better) => add(`unfit ${partitionText(partition)}t${term} better=${better}`),
      storageFailed: (error) => add(`failed ${storeErrorCode(error)}`),
      mayHaveLost: (partition, number) => add(`may have lost after ${partitionText(partition)}${number}`),
      hasLost: (partition, why) => add(`has lost ${partitionText(partition)}${why}`),
      damaged: (_, willHeal) => add(willHeal ? 'damaged' : 'only copy damaged'),
      recordsSaved: (result) => add('directory' in result ? 'records saved' : 'records not saved'),
      healed: () => add('healed'),
      backlogDropped: (reason) => add(`backlog dropped: ${reason}`),
    }
  }

  adopt(configs: PartitionConfigs, learners: readonly MemberNumber[] = [], partition = 1): string[] {
    this.#known.set(partition, [configs, learners])
    this.node.adopt(partition, configs, learners, this.now)
    return this.turn()
  }

  receive(from: MemberNumber, ...messages: StrongMessage[]): string[] {
    this.node.receive(from, messages, this.now)
    return this.turn()
  }

  /** Gives the node turns until it has nothing more to do at this time. */
  turn(): string[] {
    const { storage, store } = this
    for (let turns = 0; turns < turnsMax; turns++) {
      const synced = storage.syncedLsn + store.durableTicket
      this.node.tick(this.now)
      const hasInput = this.#grantLeases() || storage.syncedLsn + store.durableTicket !== synced
      if (!hasInput && this.node.wakeAtMs > this.nowMs) return this.#lines.splice(0)
    }
    throw new Error(`the node does not come to rest: ${this.#lines.slice(-5).join(', ')}`)
  }

  #grantLeases(): boolean {
    const heartbeats = this.#heartbeats.filter(([to]) => this.granting.has(to))
    this.#heartbeats = []
    for (const [to, { boot, sentMs }] of heartbeats) {
      const followedTerms = new Map([...this.#known].map(([partition, [configs]]) => [partition, configs.at(-1)!.term]))
      const version = idsPerBoot + [...followedTerms.values()].reduce((sum, term) => sum + term)
      this.node.receive(to, [heartbeatAck(sentMs, { boot, version, followedTerms })], this.now)
    }
    return heartbeats.length > 0
  }

  /** Lets `ms` pass. Each line begins with the milliseconds since the call. */
  run(ms: number): string[] {
    const beganMs = this.nowMs
    const lines: string[] = []
    for (let atMs = this.node.wakeAtMs; atMs <= beganMs + ms; atMs = this.node.wakeAtMs) {
      this.nowMs = Math.max(this.nowMs, atMs)
      for (const line of this.turn()) lines.push(`${this.nowMs - beganMs} ${line}`)
    }
    this.nowMs = beganMs + ms
    return lines
  }

  /** Completes the fsyncs in flight, which are slow once `storage.syncsImmediately` is false. */
  completeSyncs(): string[] {
    this.store.completeSync()
    return this.turn()
  }

  /**
   * Runs a command without ending the turn. Commands are numbered from 1, and time out after `timeoutMs`. Returns false
   * if the node does not serve the partition.
   */
  command(run: (view: CommandView) => void, partition = 1, timeoutMs = 10_000): boolean {
    const view = this.node.begin(partition, this.now)
    if (view === undefined) return false
    run(view)
    this.node.end(++this.#commands, this.nowMs + timeoutMs)
    return true
  }

  put(key: string, value = 'v', partition = 1, timeoutMs?: number): boolean {
    return this.command((view) => view.putSync(storedKeyOf(key, partition), Buffer.from(value)), partition, timeoutMs)
  }

  get(key: string, partition = 1, timeoutMs?: number): boolean {
    return this.command((view) => view.getEntry(storedKeyOf(key, partition)), partition, timeoutMs)
  }

  /** Puts each key in a command of its own, and ends the turn. */
  write(...keys: string[]): string[] {
    for (const key of keys) if (!this.put(key)) throw new Error('the node does not serve')
    return this.turn()
  }

  /** Whether the node would answer a read of the key immediately. */
  readsNow(key: string, partition = 1): boolean {
    const bytes = storedKeyOf(key, partition)
    return this.node.readNow(partition, bytes, 0, bytes.length, this.now) !== undefined
  }

  /** Corrupts these keys, and lets a scrub find that. */
  corrupt(...keys: string[]): string[] {
    for (const key of keys) this.store.corruptKey(storedKeyOf(key))
    this.store.scrub()
    return this.turn()
  }

  /** Lets a leader overwrite an applied entry of partition 3, so that the node distrusts its whole journal. */
  fork(): string[] {
    this.adopt([settled(1, 3, [3, this.self])], [], 3)
    this.receive(3, append(1, '0/0', [1], { commit: 1, partition: 3 }))
    return this.receive(3, append(2, '1/2', [], { partition: 3 }))
  }

  /** Restarts with a journal that marks all records as `damaged`, although its entries are intact. */
  startDamaged(): string[] {
    this.storage.markRecordsDamaged()
    return this.start()
  }

  /** Returns the newest message of this kind that the node has sent. */
  lastSent<Kind extends StrongMessage['kind']>(kind: Kind): Extract<StrongMessage, { kind: Kind }> {
    return this.sent.findLast(({ message }) => message.kind === kind)!.message as Extract<StrongMessage, { kind: Kind }>
  }
}

/**
 * Returns member 2, which has run for a lease period. It follows member 1, which has sent it entries of these terms (see
 * `entriesOf`) and this commit index, but no heartbeat.
 */
export function scriptedFollower(terms: readonly number[], commit: number, options: ScriptOptions = {}): ScriptedNode {
  const script = new ScriptedNode(2, options)
  const term = terms.at(-1) ?? 1
  const { partitions = [1], owners } = options
  for (const partition of partitions) script.adopt([settled(term, 1, owners)], [], partition)
  script.run(100)
  for (const partition of partitions) script.receive(1, append(term, '0/0', terms, { commit, partition }))
  return script
}

/** Returns member 1, which has run for a lease period, and serves in term 1 with leases. All replicas have applied its first entry. */
export function scriptedLeader(options: ScriptOptions = {}): ScriptedNode {
  const script = new ScriptedNode(1, options)
  const { partitions = [1], owners = [1, 2, 3] } = options
  const followers = owners.slice(1)
  script.run(100)
  for (const partition of partitions) script.adopt([config(1, 1, owners)], [], partition)
  for (const member of followers) script.granting.add(member)
  for (const partition of partitions) {
    for (const member of followers) script.receive(member, prepareAck(1, '0/0', { partition }))
    for (const member of followers) script.receive(member, appendAck(1, 1, 1, partition))
    script.adopt([settled(1, 1, owners)], [], partition)
  }
  return script
}
