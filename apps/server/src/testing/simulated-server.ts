/*
 * `@caskade/server/simulated`: the server's commands over keys, its blocking commands and its collector, for one process of the
 * simulator (test/simulator). Not published.
 */
import type { Asker, Now, RunCommand, RunningNode } from '@caskade/cluster'
import { Command as ClusterCommand, type CoordinatedNode, type ModelStrongStore } from '@caskade/cluster/testing'
import type { Store } from '@caskade/engine'
import type { Runtime } from '@caskade/engine/internal'
import { keyName } from '../keyspace/keys.js'
import { unobserved } from '../keyspace/operations.js'
import { encodeRedisCommand } from '../keyspace/passed-command-format.js'
import { RequestError } from '../keyspace/request-error.js'
import { argumentsOf, blockingMs } from '../redis/blocking/waiter.js'
import { Waiters } from '../redis/blocking/waiters.js'
import type { CollectionRules } from '../redis/collections/collection-rules.js'
import { LeaderContext } from '../redis/command.js'
import { lockedKeys } from '../redis/command-request.js'
import { findCommand } from '../redis/command-run.js'
import { CommandTable } from '../redis/command-table.js'
import { errorReply } from '../redis/error-replies.js'
import { LatencyEvents } from '../redis/latency-events.js'
import { commandRunner } from '../redis/leader-commands.js'
import { ReplyWriter } from '../redis/reply-writer.js'
import { RespCounters } from '../redis/resp-counters.js'
import { defaultLimits } from '../redis/resp-limits.js'
import { noConnection, type RespNode, Session } from '../redis/session.js'
import { SlowLog } from '../redis/slow-log.js'
import { GarbageCollector } from '../routing/collections/garbage-collector.js'
import { CommandStatistics } from '../routing/command-statistics.js'
import { KeyWaits } from '../routing/key-waits.js'
import { Partitions } from '../routing/partitions.js'
import { StrongRoute } from '../routing/strong-route.js'

/** What the simulator gives a process. Its tasks wait while it is paused, and are dropped when it has ended. */
export interface ProcessHost {
  now(): Now
  act(task: () => void): void
  after(ms: number, task: () => void): void
  /** A violation. */
  failed(error: unknown): void
}

export interface SimulatedServerOptions {
  readonly host: ProcessHost
  /** Called only after the constructor. */
  readonly node: () => CoordinatedNode
  readonly store: ModelStrongStore
  readonly partitions: number
  readonly pageBytes: number
  readonly random: () => number
}

const requestTimeoutMs = 2000
const commands = new CommandTable()

export class SimulatedServer {
  /** These three are for the options of the node's strong partitions. */
  readonly run: RunCommand
  readonly tell: (question: Uint8Array) => Uint8Array
  readonly told = (id: number, answer: Uint8Array): void => {
    const own = Uint8Array.from(answer)
    this.#options.host.after(0, () => this.#questions.get(id)?.(own))
  }
  readonly #options: SimulatedServerOptions
  readonly #partitions: Partitions
  readonly #collector: GarbageCollector
  readonly #node: RespNode
  readonly #questions = new Map<number, (answer: Uint8Array | undefined) => void>()
  /** Of the clients that have no answer. */
  readonly #open = new Set<(reply: string | undefined) => void>()

  constructor(options: SimulatedServerOptions) {
    const { host, random, pageBytes } = options
    this.#options = options
    const runtime = this.#runtime()
    const clock = () => host.now().wallMs
    const partitions = new Partitions(options.partitions, requestTimeoutMs, clock, runtime)
    partitions.node = this.#runningNode()
    this.#partitions = partitions
    const strong = new StrongRoute(partitions)
    const router = { store: this.#store(), partitions, route: strong, strong, runtime }
    this.#collector = new GarbageCollector(router)
    const collections: CollectionRules = {
      pageBytes,
      random,
      newId: () => Buffer.from(Array.from({ length: 8 }, () => 256 * random())),
      admit() {},
      noteGarbage: () => this.#collector.wake(),
    }
    // It has no connections, scripts, users or notifications.
    const node = {
      router,
      partitions,
      commands,
      collections,
      clock,
      random,
      monotonic: runtime.nowMs,
      partitionCount: options.partitions,
      valueBytesMax: 1 << 20,
      limits: defaultLimits,
      clientBytes: 0,
      counters: new RespCounters(),
      errorCounts: new Map(),
      statistics: new CommandStatistics(commands.numbered.length),
      slowLog: new SlowLog(),
      latency: new LatencyEvents(),
      users: {},
      traffic: { isWatched: false },
      notifications: { isOn: false },
      onEvent() {},
    } as unknown as RespNode
    const waiters = new Waiters(() => node, new KeyWaits(partitions))
    this.#node = Object.assign(node, { leaderContext: new LeaderContext(node), waiters })
    const observer = { isOn: false, observe: unobserved, flushed() {} }
    partitions.serve({ run: commandRunner(node), observer, deliver: (batch) => batch })
    this.run = partitions.runHere
    this.tell = (question) => {
      // It may wake a waiter.
      host.after(0, () => {})
      return partitions.answer(question)
    }
    options.store.onCollection = undefined
    this.#collector.start(() => {})
  }

  /** `answered` gets the reply in RESP2, as latin1, or `undefined` if the process ends before. */
  call(words: readonly string[], answered: (reply: string | undefined) => void): void {
    const { host } = this.#options
    const end = (reply: string | undefined) => {
      if (this.#open.delete(end)) answered(reply)
    }
    this.#open.add(end)
    host.act(() =>
      this.#reply(words).then(end, (error) =>
        error instanceof RequestError ? end(`-${errorReply(error)}`) : host.failed(error),
      ),
    )
  }

  /** Wakes the collector, or has it remove the garbage of all leaders. */
  collect(isEverywhere: boolean): void {
    const { host } = this.#options
    // Faults cause errors with a code.
    const failed = (error: Error) => 'code' in error || host.failed(error)
    host.act(() => (isEverywhere ? this.#collector.collectEverywhere().catch(failed) : this.#collector.wake()))
  }

  /** The process has ended. */
  end(): void {
    for (const end of this.#open) end(undefined)
  }

  async #reply(words: readonly string[]): Promise<string> {
    const args = argumentsOf(words)
    const command = findCommand(this.#node, args)!
    const timeoutMs = blockingMs(command, args)
    if (timeoutMs === undefined) {
      const keys = lockedKeys([{ command, args, database: 0 }])
      const bytes = encodeRedisCommand(2, 0, args)
      return keyName((await this.#partitions.transact({ keys, command: bytes, writes: command.isWrite })).reply)
    }
    const reply = await this.#node.waiters.wait(new Session(0, this.#node, noConnection), command, args, timeoutMs)
    const out = new ReplyWriter(defaultLimits.outputBytesMax)
    reply(out)
    return keyName(out.cut(0))
  }

  #uniqueNumber(): number {
    const { random } = this.#options
    return Math.floor(random() * 2 ** 24) * 2 ** 24 + Math.floor(random() * 2 ** 24)
  }

  #runtime(): Runtime {
    const { host } = this.#options
    return {
      nowMs: () => host.now().monotonicMs,
      after(ms, task) {
        let isCancelled = false
        host.after(Math.max(ms, 1), () => isCancelled || task())
        return () => {
          isCancelled = true
        }
      },
      wallMs: () => host.now().wallMs,
      sleep: (ms) => new Promise((resolve) => host.after(Math.max(ms, 1), resolve)),
      nextTurn: () => new Promise((resolve) => host.after(0, resolve)),
      random: this.#options.random,
      soon: (task) => host.after(0, task),
      uniqueName: () => String(this.#uniqueNumber()),
    }
  }

  /** What the collector uses of the engine. */
  #store(): Store {
    const { host, store } = this.#options
    const parts = {
      isFormatRaised: true,
      capabilities: { ordered: true },
      backpressure() {},
      borrow(source: Uint8Array, start: number, end: number) {
        const record = store.records.borrow(source, start, end)
        return record?.expiresAt && record.expiresAt <= host.now().wallMs ? undefined : record
      },
      scan: (range: Parameters<Store['scan']>[0]) =>
        Array.from(store.records.borrowRange(range), ({ keyBytes }) => store.records.getEntry(keyBytes)),
    }
    return parts as unknown as Store
  }

  /** What `Partitions` uses of a `RunningNode`. Requests fail until the node is a member. */
  #runningNode(): RunningNode {
    const { host, node, store, random } = this.#options
    const later = (asker: Asker): Asker => ({
      answered(place, outcome, reply, version) {
        const own = Uint8Array.from(reply)
        host.after(0, () => asker.answered(place, outcome, own, version))
      },
    })
    const refuse = (asker: Asker, place: number) => later(asker).answered(place, 'unavailable', new Uint8Array(), 0)
    const deadline = (timeoutMs: number) => host.now().monotonicMs + timeoutMs
    const parts: Partial<RunningNode> = {
      isAlone: false,
      heldUpMs: () => 0,
      get strong() {
        return node().strong
      },
      get topology() {
        return node().topology
      },
      get member() {
        return node().member
      },
      set onCollection(listener: ModelStrongStore['onCollection']) {
        store.onCollection = listener
      },
      submit: (asker, place, partition, bytes, writes, timeoutMs) =>
        host.act(() => {
          const { strong } = node()
          if (strong === undefined) refuse(asker, place)
          else
            strong.submit(
              new ClusterCommand(later(asker), place, partition, bytes, writes, deadline(timeoutMs)),
              host.now(),
            )
        }),
      transact: (transaction, timeoutMs) =>
        host.act(() => {
          const { strong } = node()
          const { asker, place } = transaction
          if (strong === undefined) refuse(asker, place)
          else strong.transact({ ...transaction, asker: later(asker), deadlineMs: deadline(timeoutMs) }, host.now())
        }),
      list: (range, timeoutMs) =>
        new Promise((resolve) =>
          host.act(() => {
            const { strong } = node()
            // Few records, so that a fault can come between two steps of the collector.
            const short = { ...range, limit: 10 + Math.floor(random() * 40) }
            if (strong === undefined) resolve(undefined)
            else strong.list(short, deadline(timeoutMs), (page) => host.after(0, () => resolve(page)), host.now())
          }),
        ),
      ask: (to, question, timeoutMs) =>
        new Promise((resolve) => {
          const id = this.#uniqueNumber()
          const end = (answer?: Uint8Array) => {
            this.#questions.delete(id)
            resolve(answer)
          }
          this.#questions.set(id, end)
          host.after(timeoutMs, end)
          host.act(() => node().strong?.ask(id, to, question))
        }),
    }
    return parts as RunningNode
  }
}
