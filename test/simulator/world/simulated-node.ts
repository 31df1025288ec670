import type { Asker, CommandOutcome, Transaction } from '@caskade/cluster'
import { ClusterClock } from '@caskade/cluster/internal'
import {
  type ChangeResult,
  type ClientRequest,
  Command,
  type CoordinatedNodeSink,
  deliver,
  type NodeId,
  type NodeIdentity,
  type Now,
  type ReplicaStore,
  type Result,
  type StrongPartitions,
  storeErrorCode,
  type Topology,
  type TopologyChange,
} from '@caskade/cluster/testing'
import type { ReachedTime } from '@caskade/engine/internal'
import type { SeededRandom } from '@caskade/engine/testing'
import type { ProcessHost } from '@caskade/server/simulated'
import { type Here, runOrForward } from './command-paths.js'
import type { After, Disk } from './disk.js'
import type { NodeFactory, NodeProcess } from './node-process.js'
import type { StrongDisk } from './strong-disk.js'
import type { Trace } from './trace.js'

/** The callbacks of a simulated node to its world. */
export interface Surroundings {
  readonly nowMs: () => number
  readonly after: After
  /** The running task may have settled promises. */
  readonly settled: () => void
  readonly trace: Trace
  /** See `Plan`. */
  readonly hasHealth: boolean
  /** The node's process has ended. */
  readonly ended: (node: SimulatedNode) => void
  /** The node has finished a turn of its event loop. */
  readonly turned: (node: SimulatedNode) => void
  /** Sends a frame to another node. */
  readonly send: (from: SimulatedNode, to: NodeId, frame: Uint8Array) => void
  /** The node has thrown an error, which is a violation. */
  readonly failed: (node: SimulatedNode, error: unknown) => void
  /** The node has taken over a new topology. */
  readonly adopted: (node: SimulatedNode, topology: Topology) => void
  readonly event: (node: SimulatedNode, name: string, details: Readonly<Record<string, string | number>>) => void
}

/** `undefined`: the node has ended before it answered. */
export type CommandAnswered = (
  outcome: CommandOutcome | undefined,
  reply: Uint8Array | undefined,
  version: number,
) => void

/** Duration of a turn of the event loop. All frames that arrive in it are answered together. */
const turnMs = 0.05
/** Delay before a node that has stopped by itself, or could not start, is started again. */
const restartMs = 500
/** The time of the wall clock at the start of a run. Any value would do. */
export const wallClockBeginsMs = 1_700_000_000_000
/** The multi-master requests of the simulator's clients have greater ids, and those of the server smaller ones. */
export const requestIdsBegin = 2 ** 31

/**
 * A simulated node: its processes with an event loop, its clocks and its disk. A paused node handles no input and no
 * timers. Input that arrives meanwhile waits, as in a socket.
 */
export class SimulatedNode {
  readonly index: number
  readonly disk: Disk
  readonly strongDisk: StrongDisk
  identity: NodeIdentity
  process: NodeProcess | undefined
  /** Of its latest process, in runs with health verdicts. */
  clock: ClusterClock | undefined
  /** The error of its wall clock in milliseconds. */
  clockErrorMs = 0
  /** Whether its time outlasts a process, as it does in a store's CLOCK file. */
  keepsTime = false
  #keptTime: { readonly reached: ReachedTime; readonly atMs: number } | undefined
  clockErrorMaxMs = 0
  /** The store of multi-master records that its latest process has opened. */
  store: ReplicaStore | undefined
  /** What its store has yet to load. */
  warmupBytesLeft = 0
  /** The speed of its monotonic clock. */
  clockSpeed = 1
  /**
   * The time of the last crash, start, pause or resume. Operations that were open at that time may remain unanswered.
   */
  disturbedAtMs = 0
  /** The cluster has removed this node. It is not started again. */
  isRetired = false
  /** Its disk has been replaced by an empty one. */
  hasLostDisk = false
  /** Counts from its next start on. */
  address: string
  readonly #factory: NodeFactory
  readonly #random: SeededRandom
  readonly #around: Surroundings
  /** Counts starts and ends of processes. Tasks of an earlier process have no effect. */
  #starts = 0
  #on = false
  #monotonicOffsetMs = 0
  #paused = 0
  #waiting: ((process: NodeProcess) => void)[] = []
  #turnScheduled = false
  #armedAtMs = Number.POSITIVE_INFINITY
  readonly #replies = new Map<number, (result: Result | undefined) => void>()
  #requests = 0
  readonly #changes = new Map<number, (result: ChangeResult | undefined) => void>()
  readonly #commands = new Map<number, CommandAnswered>()

  constructor(
    index: number,
    identity: NodeIdentity,
    makeDisk: (onDurable: () => void) => Disk,
    makeStrongDisk: (onDurable: () => void) => StrongDisk,
    factory: NodeFactory,
    random: SeededRandom,
    around: Surroundings,
  ) {
    this.index = index
    this.address = `node${index}`
    this.identity = identity
    this.disk = makeDisk(() => this.#input((process) => process.onDurable(this.#now())))
    this.strongDisk = makeStrongDisk(() => this.#input(() => {}))
    this.#factory = factory
    this.#random = random
    this.#around = around
  }

  get isUp(): boolean {
    return this.process !== undefined
  }

  get isPaused(): boolean {
    return this.#paused > 0
  }

  /** The time that the node's process takes for the wall clock. */
  get wallMs(): number {
    return this.#now().wallMs
  }

  /** The node's monotonic time `inMs` milliseconds from now. */
  monotonicMs(inMs = 0): number {
    return (this.#around.nowMs() + inMs) * this.clockSpeed + this.#monotonicOffsetMs
  }

  start(): void {
    if (this.#on || this.isRetired) return
    this.#on = true
    const start = ++this.#starts
    this.#disturbed()
    this.#monotonicOffsetMs = this.#random.between(0, 1_000_000)
    this.disk.open((store) => {
      if (start === this.#starts) this.#live(store, start)
    })
  }

  /** Simulates a power cut. Clients that are waiting get `undefined`, because their connections break. */
  crash(): void {
    this.#end(() => {
      this.disk.crash()
      this.strongDisk.crash()
    })
    // A reboot loses the uptime.
    if (this.#keptTime) this.#keptTime = { ...this.#keptTime, reached: { ...this.#keptTime.reached, isExact: false } }
  }

  /** Ends the process without a clean stop. Its journals keep what was not synced. */
  kill(): void {
    this.#end(() => {
      this.disk.crash()
      this.strongDisk.stop()
    })
  }

  /** Runs a task in the node's process, after any pause. It never runs if the node is down. */
  use(task: (process: NodeProcess, now: Now) => void): void {
    this.#input((process) => task(process, this.#now()))
  }

  /** It reads all its multi-master records, as it does when their store has reported a damaged block. */
  scrubBuckets(): void {
    this.#input(({ node }) => node?.repair.findDamage())
  }

  /** The store of its strong partitions verifies its checksums. */
  scrub(): void {
    this.#input(() => this.strongDisk.store.scrub())
  }

  /** Its store of multi-master records finds damage in its log, and gives up writes by calling `discard`. */
  healLog(discard: () => void): void {
    this.#input(({ node }) => {
      // With a full disk the real node tries again later.
      if (node === undefined || this.disk.full) return
      node.repair.prepareLoss()
      discard()
      node.repair.refetchAll()
    })
  }

  /** Simulates a power cut and the loss of the disk. */
  loseDisk(): void {
    this.crash()
    this.disk.replace()
    this.strongDisk.replace()
    this.hasLostDisk = true
    this.strongDisk.wasHarmed = true
  }

  /** Stops the node cleanly, as SIGTERM does. */
  stop(): void {
    this.#end(() => {
      this.disk.close()
      this.strongDisk.stop()
    })
  }

  pause(): void {
    this.#paused++
    this.#disturbed()
  }

  resume(): void {
    if (--this.#paused > 0) return
    this.#disturbed()
    const waiting = this.#waiting
    this.#waiting = []
    for (const input of waiting) this.#input(input)
    this.#wake()
  }

  /** As `pause`, but the monotonic clock stands still too. Returns the function that ends it. */
  suspend(): () => void {
    const start = this.#starts
    const sinceMs = this.#around.nowMs()
    this.pause()
    return () => {
      if (start === this.#starts) this.#monotonicOffsetMs -= (this.#around.nowMs() - sinceMs) * this.clockSpeed
      this.resume()
    }
  }

  jumpClock(byMs: number): void {
    this.clockErrorMs += byMs
    this.clockErrorMaxMs = Math.max(this.clockErrorMaxMs, Math.abs(this.clockErrorMs))
  }

  receive(from: NodeId, frame: Uint8Array): void {
    this.#input((process) => deliver(frame, (bytes) => process.receive(from, bytes, this.#now())))
  }

  disconnected(from: NodeId, mayHaveArrived: boolean): void {
    // Plans that aim at a bug have no health verdict, and keep their timing.
    this.#input((process) =>
      (this.#around.hasHealth ? process : process.node)?.disconnected?.(from, mayHaveArrived, this.#now()),
    )
  }

  /**
   * Sends a client's request. Returns false if the node is down. Otherwise `reply` is called at most once, with
   * `undefined` if the node goes down before it answers.
   */
  request(make: (id: number) => ClientRequest, reply: (result: Result | undefined) => void): boolean {
    if (!this.isUp) return false
    const id = requestIdsBegin + ++this.#requests
    this.#replies.set(id, reply)
    const request = make(id)
    this.#input((process) => process.request(request, this.#now()))
    return true
  }

  /** As `request`, for a topology change. */
  change(
    change: TopologyChange,
    changeId: string,
    timeoutMs: number,
    reply: (result: ChangeResult | undefined) => void,
  ): boolean {
    if (this.process?.change === undefined) return false
    const id = ++this.#requests
    this.#changes.set(id, reply)
    const deadlineMs = this.monotonicMs(timeoutMs)
    this.#input((process) => process.change!({ id, change, changeId, deadlineMs }, this.#now()))
    return true
  }

  /** As `request`, for a command on a strong partition. `here`: it may run where it arrives. See `Asker.client`. */
  command(
    partition: number,
    command: Uint8Array,
    writes: boolean,
    timeoutMs: number,
    answered: CommandAnswered,
    here?: Here,
    client = 0,
  ): boolean {
    return this.#submit(timeoutMs, answered, (strong, asker, id, deadlineMs) => {
      // As the server does for a command that reads one key.
      const read = writes ? undefined : here
      const store = read && strong.readNow(partition, read.key, 0, read.key.length, this.#now())
      const reply = store && unlessDamaged(() => read!.run(store, command, partition))
      const request = new Command({ ...asker, client }, id, partition, command, writes, deadlineMs)
      if (reply !== undefined) asker.answered(id, 'ok', reply, strong.status(partition)!.appliedTime)
      else if (here === undefined || id % 4 === 0) strong.submit(request, this.#now())
      else runOrForward(strong, request, here, this.#now())
    })
  }

  /** The same over several partitions. */
  transact(
    transaction: Omit<Transaction, 'asker' | 'place' | 'deadlineMs'>,
    timeoutMs: number,
    answered: CommandAnswered,
  ): boolean {
    return this.#submit(timeoutMs, answered, (strong, asker, replySlot, deadlineMs) =>
      strong.transact({ ...transaction, asker, place: replySlot, deadlineMs }, this.#now()),
    )
  }

  #submit(
    timeoutMs: number,
    answered: CommandAnswered,
    submit: (strong: StrongPartitions, asker: Asker, id: number, deadlineMs: number) => void,
  ): boolean {
    if (this.process?.strong === undefined) return false
    const id = ++this.#requests
    this.#commands.set(id, answered)
    const deadlineMs = this.monotonicMs(timeoutMs)
    const asker = this.#asker(this.#starts)
    this.#input(({ strong }) => strong && submit(strong, asker, id, deadlineMs))
    return true
  }

  /**
   * Reads a record of a strong partition without asking others. `undefined`: the node does not have everything up to the
   * version `since`.
   */
  readHere(partition: number, key: string, since: number): { value: string | null; version: number } | undefined {
    const strong = this.isPaused ? undefined : this.process?.strong
    const records = strong?.readHere(partition, since, this.#now())
    if (strong === undefined || records === undefined) return undefined
    return unlessDamaged(() => {
      const found = records.getEntry(Buffer.from(key, 'latin1'))
      const value = found === undefined ? null : Buffer.from(found.value).toString('latin1')
      return { value, version: strong.status(partition)!.appliedTime }
    })
  }

  #now(): Now {
    const machineMs = this.#wallMs()
    return {
      monotonicMs: this.monotonicMs(),
      wallMs: this.clock?.now() ?? machineMs,
      machineMs,
      guessMs: this.clock?.guessMs,
    }
  }

  #wallMs(): number {
    return Math.floor(wallClockBeginsMs + this.#around.nowMs() + this.clockErrorMs)
  }

  #live(store: ReplicaStore, start: number): void {
    this.store = store
    const { trace, nowMs, after } = this.#around
    if (this.#around.hasHealth)
      this.clock = new ClusterClock({ wallMs: () => this.#wallMs(), monotonicMs: () => this.monotonicMs() })
    this.clock?.distrust()
    if (this.#keptTime !== undefined) {
      const { reached, atMs } = this.#keptTime
      this.clock!.time.resume({ ...reached, timeMs: reached.timeMs + (reached.isExact ? nowMs() - atMs : 0) })
    }
    try {
      this.process = this.#factory({
        index: this.index,
        identity: this.identity,
        address: this.address,
        store,
        strongDisk: this.strongDisk,
        isFirstDisk: !this.hasLostDisk,
        random: () => this.#random.next(),
        sink: this.#sink(start),
        host: this.#host(start),
      })
    } catch (error) {
      if (storeErrorCode(error) === undefined) this.#around.failed(this, error)
      // The process exits, and its supervisor starts it again.
      trace.log(nowMs(), `node ${this.index} cannot start: ${error}`)
      this.stop()
      after(restartMs, () => this.start())
      return
    }
    trace.log(nowMs(), `node ${this.index} starts`)
    this.#around.settled()
    this.#scheduleTurn()
  }

  #host(start: number): ProcessHost {
    const act = (task: () => void) => {
      if (start === this.#starts) this.#input(() => task())
    }
    return {
      clock: this.clock,
      warmupBytesLeft: () => this.warmupBytesLeft,
      now: () => this.#now(),
      act,
      after: (ms, task) => this.#around.after(ms / this.clockSpeed, () => act(task)),
      failed: (error) => this.#around.failed(this, error),
    }
  }

  #sink(start: number): CoordinatedNodeSink {
    const { trace, nowMs, after, send, failed, event, adopted } = this.#around
    return {
      send: (peer, frame) => {
        if (start === this.#starts) send(this, peer, frame)
      },
      reply: (id, result) => {
        if (start !== this.#starts) return
        const reply = this.#replies.get(id)
        this.#replies.delete(id)
        if (reply === undefined) failed(this, new Error(`a second answer to request ${id}`))
        else after(0, () => reply(result))
        if (trace.isLogged) trace.log(nowMs(), `node ${this.index} answers request ${id}: ${describeResult(result)}`)
      },
      changed: (id, result) => {
        if (start !== this.#starts) return
        const reply = this.#changes.get(id)
        this.#changes.delete(id)
        if (reply === undefined) failed(this, new Error(`a second answer to change ${id}`))
        else after(0, () => reply(result))
      },
      adopted: (topology) => adopted(this, topology),
      event: (name, details) => event(this, name, details),
    }
  }

  #asker(start: number): Asker {
    const { failed, after } = this.#around
    return {
      answered: (id, outcome, reply, version) => {
        if (start !== this.#starts) return
        const answered = this.#commands.get(id)
        this.#commands.delete(id)
        if (answered === undefined) failed(this, new Error(`a second answer to command ${id}`))
        else after(0, () => answered(outcome, reply, version))
      },
    }
  }

  #end(power: () => void): void {
    if (!this.#on) return
    if (this.keepsTime && this.process !== undefined)
      this.#keptTime = { reached: this.clock!.time.reached, atMs: this.#around.nowMs() }
    this.#on = false
    this.#starts++
    this.#disturbed()
    this.#around.ended(this)
    this.#around.settled()
    this.process?.server?.end()
    this.process = undefined
    this.#waiting = []
    this.#turnScheduled = false
    this.#armedAtMs = Number.POSITIVE_INFINITY
    power()
    const broken = [...this.#replies.values()]
    this.#replies.clear()
    for (const reply of broken) this.#around.after(0, () => reply(undefined))
    const lost = [...this.#commands.values()]
    this.#commands.clear()
    for (const answered of lost) this.#around.after(0, () => answered(undefined, undefined, 0))
    const unknown = [...this.#changes.values()]
    this.#changes.clear()
    for (const reply of unknown) this.#around.after(0, () => reply(undefined))
  }

  #disturbed(): void {
    this.disturbedAtMs = this.#around.nowMs()
  }

  #input(input: (process: NodeProcess) => void): void {
    if (this.process === undefined) return
    if (this.isPaused) {
      this.#waiting.push(input)
      return
    }
    this.#guarded(input)
    this.#scheduleTurn()
  }

  #guarded(call: (process: NodeProcess) => void): void {
    if (this.process!.server !== undefined) this.#around.settled()
    try {
      call(this.process!)
    } catch (error) {
      this.#around.failed(this, error)
      this.crash()
    }
  }

  #scheduleTurn(): void {
    if (this.#turnScheduled || this.process === undefined) return
    this.#turnScheduled = true
    const start = this.#starts
    this.#around.after(turnMs, () => {
      if (start !== this.#starts) return
      this.#turnScheduled = false
      if (this.isPaused) this.#waiting.push(() => {})
      else this.#endTurn()
    })
  }

  #endTurn(): void {
    this.#guarded((process) => process.tick(this.#now()))
    if (this.process === undefined) return
    // Commands that wait until the node is a member have deadlines too.
    const atMs = this.process.server?.member.progress.onTurn(this.#now()) ?? Number.POSITIVE_INFINITY
    if (this.process.halted !== undefined) {
      this.isRetired = this.process.halted === 'removed'
      this.stop()
      this.#around.after(restartMs, () => this.start())
      return
    }
    this.#around.turned(this)
    this.disk.work()
    this.strongDisk.work()
    this.#arm(Math.min(atMs, this.process.wakeAtMs))
  }

  #arm(wakeAtMs: number): void {
    const atMs = (wakeAtMs - this.#monotonicOffsetMs) / this.clockSpeed
    if (atMs >= this.#armedAtMs || atMs === Number.POSITIVE_INFINITY) return
    this.#armedAtMs = atMs
    const start = this.#starts
    const { nowMs, after } = this.#around
    // Timers fire up to a millisecond too late, never too early.
    after(Math.max(0, atMs - nowMs()) + this.#random.next(), () => {
      if (start !== this.#starts || this.#armedAtMs !== atMs) return
      this.#armedAtMs = Number.POSITIVE_INFINITY
      this.#wake()
    })
  }

  #wake(): void {
    if (this.process === undefined || this.isPaused) return
    const { trace } = this.#around
    trace.number(this.index)
    this.#endTurn()
  }
}

function unlessDamaged<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (storeErrorCode(error) !== 'CASKADE_CORRUPTION') throw error
    return undefined
  }
}

function describeResult(result: Result): string {
  if (result.status === 'many') return `[${result.results.map(describeResult).join(', ')}]`
  if (result.status === 'error') return `${result.code}: ${result.message}`
  const values = result.status === 'ok' ? result.values.map(({ value }) => Buffer.from(value).toString('latin1')) : []
  return `${result.status}, version ${result.version}, [${values.map((value) => value.slice(0, 100)).join(', ')}]`
}
