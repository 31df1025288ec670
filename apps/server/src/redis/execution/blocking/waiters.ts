import { collectionTypeOf } from '@caskade/engine'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { keyName, storedKey } from '../../../keyspace/keys.js'
import type { KeySubscriptions } from '../../../routing/strong/key-subscriptions.js'
import { type Command, keyIndexes, type Reply } from '../../command.js'
import { blockedSeenIntervalMs } from '../../commands/collections/stream-codec.js'
import { runOnKeys } from '../../host/body-run.js'
import { ReplyWriter } from '../../reply-writer.js'
import type { BlockedClients, RespNode, Session } from '../../sessions/session.js'
import { LeaderPoller, readVersions } from './leader-poller.js'
import { WaitQueue } from './wait-queue.js'
import { Waiter } from './waiter.js'

/**
 * Interval at which the versions of all awaited keys are checked. The check finds changes without a notification, such
 * as a deletion, an expiry, FLUSHALL, or a write at a new leader.
 */
const checkIntervalMs = 1000
/** The most keys in one subscription message or read of that check. */
const checkedKeysMax = 4096
/** Time after which a waiter that cannot finish its poll no longer holds up the waiters behind it. */
const stuckMs = 1000
/** Estimated memory that a waiter needs per key, besides its arguments. */
const keyBytes = 300

const noRecord = { tag: -1, sequence: 0 }

const waiterBytes = (args: CommandArguments, keyCount: number): number => 2 * args.bytes.length + keyBytes * keyCount

/**
 * Tracks and wakes a node's blocked clients: docs/reference/blocking.md.
 *
 * `dispatch` passes blocking commands to `wait`. On a standalone node, writes mark their keys as ready, and the waiters
 * on those keys are served, oldest first, before the next command runs. In a cluster, each waiter polls the leaders
 * through a `LeaderPoller` when it is woken. Either way, a write costs one attempt per `WaitQueue` and per winner,
 * however many clients wait.
 */
export class Waiters implements BlockedClients {
  /** The blocked clients whose command has been tried at least once and found no data. */
  readonly blocked = new Set<Waiter>()
  /** Number of waiters that wait on the local store of a standalone node. */
  standaloneCount = 0
  /** Keys that have been written and whose waiters have not been served yet. Used only on a standalone node. */
  readonly #readyKeys = new Set<string>()
  /** The queues on each key (as stored, in latin1), by `Waiter.queueName`. */
  readonly #byKey = new Map<string, Map<string, WaitQueue>>()
  /** The keys whose periodic read has not been answered yet. */
  readonly #checkingKeys = new Set<string>()
  #cancelCheck: (() => void) | undefined
  /** The number of the `blockedSeenIntervalMs` in which the last check ran. */
  #seenInterval = 0
  readonly #node: () => RespNode
  readonly #keySubscriptions: KeySubscriptions
  #out: ReplyWriter | undefined
  /**
   * True while a blocked client's command is being retried. `signalKeysAsReady` then does nothing, because a retry that
   * finds no element must not trigger further retries on the same keys.
   */
  #isAttempting = false

  constructor(node: () => RespNode, keySubscriptions: KeySubscriptions) {
    this.#node = node
    this.#keySubscriptions = keySubscriptions
    keySubscriptions.onWritten = (key) => {
      for (const queue of this.#queuesOn(key)) queue.first?.wake()
    }
  }

  /**
   * Blocks a client until its command finds data or times out. On a standalone node the command has just run and found
   * nothing. In a cluster it has not run yet.
   */
  async wait(session: Session, command: Command, args: CommandArguments, timeoutMs: number): Promise<Reply> {
    // Charge the memory before allocating it, because exceeding the limit may close this connection.
    session.setPendingBytes(waiterBytes(args, keyIndexes(command, args).length))
    if (session.closed) return (out) => out.nullArray()
    const waiter = new Waiter(session, command, args, timeoutMs)
    session.waiter = waiter
    session.runningRead = { command, args }
    session.setPendingBytes(waiterBytes(args, waiter.keys.size))
    try {
      await (this.#keySubscriptions.isLocal ? this.#waitStandalone(waiter) : this.#waitInCluster(waiter))
    } finally {
      this.#remove(waiter)
    }
    const { reply } = waiter.result ?? {}
    return (out) => {
      // `session.wrote` makes the connection wait for durability before it sends its next replies. Set the flag here,
      // together with the blocked command's reply, so that the client gets the popped element only once the pop is
      // durable.
      session.wrote ||= command.isWrite
      if (reply === undefined) return out.nullArray()
      if (reply[0] !== 0x2d) return out.raw(reply)
      out.error(keyName(reply, 1, reply.length - 2))
    }
  }

  #queuesOn(key: string): Iterable<WaitQueue> {
    return this.#byKey.get(key)?.values() ?? []
  }

  #enqueue(waiter: Waiter): void {
    const { queueName, group } = waiter
    for (const key of waiter.keys.keys()) {
      const queues = this.#byKey.get(key) ?? new Map<string, WaitQueue>()
      const queue = queues.get(queueName) ?? new WaitQueue(key, queueName, group)
      this.#byKey.set(key, queues.set(queueName, queue))
      queue.waiters.add(waiter)
      waiter.queues.push(queue)
    }
    this.#cancelCheck ??= this.#checkLater()
  }

  #remove(waiter: Waiter): void {
    const { session } = waiter
    if (session.waiter !== waiter) return
    this.blocked.delete(waiter)
    session.waiter = undefined
    session.runningRead = undefined
    if (!session.closed) session.setPendingBytes(0)
    for (const queue of waiter.queues) {
      queue.waiters.delete(waiter)
      if (queue.waiters.size === 0) {
        const queues = this.#byKey.get(queue.key)!
        queues.delete(queue.name)
        if (queues.size === 0) this.#byKey.delete(queue.key)
      } else if (waiter.isAwake && !this.#keySubscriptions.isLocal) queue.passTurn(waiter)
    }
    if (this.#byKey.size > 0) return
    this.#cancelCheck?.()
    this.#cancelCheck = undefined
  }

  #checkLater(): () => void {
    return this.#node().router.runtime.after(checkIntervalMs, () => {
      this.#cancelCheck = this.#checkLater()
      const seenInterval = Math.floor(this.#node().clock() / blockedSeenIntervalMs)
      if (seenInterval !== this.#seenInterval)
        for (const queues of this.#byKey.values()) for (const queue of queues.values()) queue.markUnseen()
      this.#seenInterval = seenInterval
      if (this.#keySubscriptions.isLocal) this.#checkStandalone()
      else this.#checkInCluster()
    })
  }

  // Waiting on a standalone node, where blocked clients are served directly after a write

  async #waitStandalone(waiter: Waiter): Promise<void> {
    this.standaloneCount++
    this.blocked.add(waiter)
    try {
      for (const { at, args } of waiter.lastEntryRequests)
        waiter.resolveId(at, this.#run(waiter, this.#node().commands.named('xrevrange')!, args))
      this.#enqueue(waiter)
      do await waiter.sleep()
      while (!waiter.isDone && this.#keySubscriptions.isLocal)
    } finally {
      this.standaloneCount--
    }
    if (waiter.isDone) return
    // The node has joined a cluster.
    waiter.wake()
    await this.#pollUntilDone(waiter, new LeaderPoller(waiter, this.#keySubscriptions))
  }

  #checkStandalone(): void {
    for (const [key, queues] of this.#byKey) {
      const version = this.#recordOf(key)?.sequence
      for (const queue of queues.values()) if (queue.check(version)) this.#serveQueue(queue)
    }
    this.serveReadyKeys()
  }

  /**
   * Adds the command's keys to `#readyKeys` if clients are blocked on them. Call for each write command while
   * `standaloneCount` is not 0.
   */
  signalKeysAsReady(command: Command, args: CommandArguments, database: number): void {
    if (this.#isAttempting || !this.#keySubscriptions.isLocal) return
    const target = command.targetDatabase?.(args)
    for (const at of keyIndexes(command, args))
      for (const each of target === undefined ? [database] : [database, target]) {
        const key = each === 0 ? args.text(at) : keyName(storedKey(each, args.view(at)))
        if (this.#byKey.has(key)) this.#readyKeys.add(key)
      }
  }

  get hasReadyKeys(): boolean {
    return this.standaloneCount !== 0 && this.#readyKeys.size > 0
  }

  /**
   * Serves the clients blocked on the keys that have been written, including keys written while serving them. Call
   * between two commands, so that no other client takes an element first.
   */
  serveReadyKeys(): void {
    for (const key of this.#readyKeys) {
      this.#readyKeys.delete(key)
      if (!this.#keySubscriptions.isLocal) continue
      for (const queue of this.#queuesOn(key)) this.#serveQueue(queue)
    }
  }

  /** Serves the waiters of a queue, oldest first, until one finds nothing. */
  #serveQueue({ key, waiters }: WaitQueue): void {
    for (const waiter of waiters) {
      if (waiter.isDone) continue
      const { command } = waiter
      const tag = this.#recordOf(key)?.tag
      const hasType = tag === undefined || (tag >= 0 && collectionTypeOf(tag) === command.blocking!.type)
      // A consumer gets an error if its stream is gone.
      if (!hasType && command.name !== 'xreadgroup') return
      const reply = waiter.replyFor(this.#run(waiter, command, waiter.retryArguments(waiter.keys.get(key)!)))
      if (reply === undefined) return
      waiter.end(reply)
      this.#remove(waiter)
      // The command has moved an element to another key, which may have waiters too.
      if (command.blocking!.keyCount !== undefined) this.signalKeysAsReady(command, waiter.args, waiter.database)
    }
  }

  /**
   * Returns the type code (`valueTag`) and sequence number of the key's record. Returns `undefined` if the store fails.
   * The caller then runs the blocked command, which reports the failure to the client.
   */
  #recordOf(key: string): { readonly tag: number; readonly sequence: number } | undefined {
    try {
      return this.#node().store.borrow(Buffer.from(key, 'latin1'), 0, key.length) ?? noRecord
    } catch {
      return undefined
    }
  }

  #run({ session, database }: Waiter, command: Command, args: CommandArguments): Uint8Array {
    const node = this.#node()
    this.#out ??= new ReplyWriter(node.limits.outputBytesMax)
    this.#out.protocol = session.protocol
    node.now = node.clock()
    this.#isAttempting = true
    try {
      runOnKeys(node, command, node, database, args, this.#out)
    } finally {
      this.#isAttempting = false
    }
    return this.#out.cut(0)
  }

  // Waiting in a cluster, where blocked clients poll the leaders of their keys

  async #waitInCluster(waiter: Waiter): Promise<void> {
    const poller = new LeaderPoller(waiter, this.#keySubscriptions)
    if (waiter.command.name !== 'xread' || (await poller.resolveIds())) {
      this.#enqueue(waiter)
      await poller.poll(true)
      this.blocked.add(waiter)
      await this.#pollUntilDone(waiter, poller)
    }
    // A command's call statistics are normally updated by the leader that runs it. If the blocking command was never
    // sent to a leader, count one call on this node instead.
    if (!poller.hasRunCommand) this.#node().statistics.add(waiter.command.number, 0)
  }

  async #pollUntilDone(waiter: Waiter, poller: LeaderPoller): Promise<void> {
    while (!waiter.isDone) {
      await waiter.sleep()
      if (!waiter.isDone) await poller.poll(false)
    }
  }

  /** Renews the subscriptions, and wakes the first waiter of each queue whose key has changed since the last check. */
  #checkInCluster(): void {
    const localMember = this.#node().localMember!
    const nowMs = localMember.runtime.nowMs()
    for (const queues of this.#byKey.values())
      for (const { first, waiters } of queues.values()) {
        // The first waiter may be held up by another of its keys, which the others do not need. On an isolated node,
        // all waiters must get their error.
        const isStuck = nowMs - (first?.pollingSinceMs ?? nowMs) >= stuckMs
        if (isStuck || localMember.isInMinority) for (const waiter of waiters) waiter.wake()
      }
    const awaited = [...this.#byKey.keys()]
    for (let start = 0; start < awaited.length; start += checkedKeysMax) {
      const keys = awaited.slice(start, start + checkedKeysMax)
      this.#keySubscriptions.subscribe(keys)
      const due = keys.filter((key) => !this.#checkingKeys.has(key))
      for (const [i, { read, index }] of readVersions(this.#node().partitions!, due).entries()) {
        const key = due[i]!
        this.#checkingKeys.add(key)
        void read.then((result) => {
          this.#checkingKeys.delete(key)
          const version = 'versions' in result ? result.versions[index] : undefined
          for (const queue of this.#queuesOn(key)) if (queue.check(version)) queue.first?.wake()
        })
      }
    }
  }
}
