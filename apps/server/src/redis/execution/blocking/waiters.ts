import { collectionTypeOf } from '@caskade/engine'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { keyName, storedKey } from '../../../keyspace/keys.js'
import type { KeySubscriptions } from '../../../routing/key-subscriptions.js'
import { type Command, keyIndexes, type Reply } from '../../command.js'
import { runOnKeys } from '../../host/body-run.js'
import { ReplyWriter } from '../../reply-writer.js'
import type { BlockedClients, RespNode, Session } from '../../sessions/session.js'
import { LeaderPoller } from './leader-poller.js'
import { Waiter } from './waiter.js'

/**
 * Interval at which a blocked client's command is retried without a notification, in case the key's leader has changed
 * or FLUSHALL has run.
 */
const retryMs = 1000
/** Retry interval for a blocked client that is queued behind other blocked clients on all its keys. */
const queuedRetryMs = 5000
/** Estimated memory that a waiter needs per key, besides its arguments. */
const keyBytes = 300

const waiterBytes = (args: CommandArguments, keyCount: number): number => 2 * args.bytes.length + keyBytes * keyCount

/**
 * Tracks and wakes a node's blocked clients: docs/server/blocking.md.
 *
 * `dispatch` passes blocking commands to `wait`. On a standalone node, writes mark their keys as ready, and the waiters
 * on those keys are served, oldest first, before the next command runs. In a cluster, each waiter polls the leaders
 * through a `LeaderPoller`, and key subscriptions wake it early.
 */
export class Waiters implements BlockedClients {
  /** The blocked clients whose command has been tried at least once and found no data. */
  readonly blocked = new Set<Waiter>()
  /** Number of waiters that wait on the local store of a standalone node. */
  standaloneCount = 0
  /** Keys that have been written and whose waiters have not been served yet. Used only on a standalone node. */
  readonly #readyKeys = new Set<string>()
  /** The waiters on each key (as stored, in latin1), oldest first. */
  readonly #byKey = new Map<string, Set<Waiter>>()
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
    keySubscriptions.onWritten = (key) => this.#wake(key)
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
    const isLocal = this.#keySubscriptions.isLocal
    this.#add(waiter)
    try {
      if (isLocal) await this.#waitStandalone(waiter)
      if (!isLocal || !waiter.isDone) await this.#waitInCluster(waiter, !isLocal)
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

  #add(waiter: Waiter): void {
    const { session, command, args, keys } = waiter
    session.waiter = waiter
    session.runningRead = { command, args }
    for (const key of keys.keys()) this.#byKey.set(key, (this.#byKey.get(key) ?? new Set()).add(waiter))
    session.setPendingBytes(waiterBytes(args, keys.size))
  }

  #remove(waiter: Waiter): void {
    const { session, keys } = waiter
    if (session.waiter !== waiter) return
    this.blocked.delete(waiter)
    session.waiter = undefined
    session.runningRead = undefined
    if (!session.closed) session.setPendingBytes(0)
    for (const key of keys.keys()) {
      const others = this.#byKey.get(key)!
      others.delete(waiter)
      if (others.size === 0) this.#byKey.delete(key)
      // Wake the next waiter, because the key may have more elements.
      else if (!waiter.readsStreams && !this.#keySubscriptions.isLocal) this.#wake(key)
    }
  }

  // Waiting on a standalone node, where blocked clients are served directly after a write

  async #waitStandalone(waiter: Waiter): Promise<void> {
    this.standaloneCount++
    this.blocked.add(waiter)
    try {
      for (const { at, args } of waiter.lastEntryRequests)
        waiter.resolveId(at, this.#run(waiter, this.#node().commands.named('xrevrange')!, args))
      while (!waiter.isDone && this.#keySubscriptions.isLocal) {
        await waiter.sleep(retryMs)
        if (waiter.command.name !== 'xreadgroup' || !this.#keySubscriptions.isLocal) continue
        for (const key of waiter.keys.keys()) this.#serve(waiter, key)
      }
    } finally {
      this.standaloneCount--
    }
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
      for (const waiter of this.#byKey.get(key) ?? []) if (!this.#serve(waiter, key)) break
    }
  }

  /** Tries to serve one waiter from `key`. Returns false if the key has nothing for later waiters either. */
  #serve(waiter: Waiter, key: string): boolean {
    if (waiter.isDone) return true
    const { command } = waiter
    const bytes = Buffer.from(key, 'latin1')
    let reply: Uint8Array | undefined
    const tag = this.#tagOf(bytes)
    if (
      tag === undefined ||
      command.name === 'xreadgroup' ||
      (tag >= 0 && collectionTypeOf(tag) === command.blocking!.type)
    )
      reply = waiter.replyFor(this.#run(waiter, command, waiter.retryArguments(waiter.keys.get(key)!)))
    if (reply !== undefined) {
      waiter.end(reply)
      this.#remove(waiter)
      // The command has moved an element to another key, which may have waiters too.
      if (command.blocking!.keyCount !== undefined) this.signalKeysAsReady(command, waiter.args, waiter.database)
    }
    return tag !== -1 || waiter.readsStreams
  }

  /**
   * Returns the type code (`valueTag`) of the key's record, or -1 if there is no record. Returns `undefined` if the
   * store fails. The caller then runs the blocked command, which reports the failure to the client.
   */
  #tagOf(key: Buffer): number | undefined {
    try {
      return this.#node().store.borrow(key, 0, key.length)?.tag ?? -1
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

  async #waitInCluster(waiter: Waiter, isFirst: boolean): Promise<void> {
    const poller = new LeaderPoller(waiter, this.#keySubscriptions)
    const keys = [...waiter.keys.keys()]
    if (isFirst) await poller.firstAttempt()
    else waiter.wake()
    this.blocked.add(waiter)
    while (!waiter.isDone) {
      const isNext = waiter.readsStreams || keys.some((key) => this.#byKey.get(key)!.values().next().value === waiter)
      await waiter.sleep(isNext ? retryMs : queuedRetryMs)
      if (!waiter.isDone) await poller.retry()
    }
    // A command's call statistics are normally updated by the leader that runs it. If the blocking command was never
    // sent to a leader, count one call on this node instead.
    if (!poller.hasRunCommand) this.#node().statistics.add(waiter.command.number, 0)
  }

  /**
   * Wakes all stream readers that are blocked on the key, and the oldest waiter for each other collection type. That
   * waiter wakes the next one when its wait ends.
   */
  #wake(key: string): void {
    const woken = new Set<string>()
    for (const waiter of this.#byKey.get(key) ?? []) {
      const { type } = waiter.command.blocking!
      if (type === 'stream' || !woken.has(type)) waiter.wake()
      woken.add(type)
    }
  }
}
