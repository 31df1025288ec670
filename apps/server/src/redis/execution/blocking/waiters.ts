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

/** A waiter tries again after so long without news: its leader may be another one, or FLUSHALL may have run. */
const retryMs = 1000
/** The same for one that has others before it. */
const queuedRetryMs = 5000
/** Estimated memory of a waiter for each of its keys, besides the arguments. */
const keyBytes = 300

const waiterBytes = (args: CommandArguments, keyCount: number): number => 2 * args.bytes.length + keyBytes * keyCount

/** The blocked connections of a node: docs/server/blocking.md. */
export class Waiters implements BlockedClients {
  /** Those that have found nothing at their first try. */
  readonly blocked = new Set<Waiter>()
  /** So many wait for the store of a node alone. */
  standaloneCount = 0
  /** Keys that commands of a node alone have written, and that somebody waits for. */
  readonly #readyKeys = new Set<string>()
  /** By stored key, as latin1. The oldest first. */
  readonly #byKey = new Map<string, Set<Waiter>>()
  readonly #node: () => RespNode
  readonly #keySubscriptions: KeySubscriptions
  #out: ReplyWriter | undefined
  /** A try that finds nothing is no news for other waiters. */
  #isAttempting = false

  constructor(node: () => RespNode, keySubscriptions: KeySubscriptions) {
    this.#node = node
    this.#keySubscriptions = keySubscriptions
    keySubscriptions.onWritten = (key) => this.#wake(key)
  }

  /** At a node alone the command has just found nothing. In a cluster it has not run yet. */
  async wait(session: Session, command: Command, args: CommandArguments, timeoutMs: number): Promise<Reply> {
    // Counted before it takes the memory, because that may close the connection.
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
      // Not before: it makes the reply wait until the pop is durable.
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
      // There may be more elements.
      else if (!waiter.readsStreams && !this.#keySubscriptions.isLocal) this.#wake(key)
    }
  }

  // A node alone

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

  /** Call it for each command that writes, while `standaloneCount` is not 0. */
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

  /** Call it between two commands, so that no other client comes first. Serving may write further keys. */
  serveReadyKeys(): void {
    for (const key of this.#readyKeys) {
      this.#readyKeys.delete(key)
      if (!this.#keySubscriptions.isLocal) continue
      for (const waiter of this.#byKey.get(key) ?? []) if (!this.#serve(waiter, key)) break
    }
  }

  /** False: the key has nothing for later waiters either. */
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
      // It has moved an element to another key.
      if (command.blocking!.keyCount !== undefined) this.signalKeysAsReady(command, waiter.args, waiter.database)
    }
    return tag !== -1 || waiter.readsStreams
  }

  /** -1: there is no record. `undefined`: the store has failed, which the command will tell. */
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

  // A cluster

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
    // Leaders count the runs of a command.
    if (!poller.hasRunCommand) this.#node().statistics.add(waiter.command.number, 0)
  }

  /** All that read a stream, and the oldest waiter for each other type. That one wakes the next when it leaves. */
  #wake(key: string): void {
    const woken = new Set<string>()
    for (const waiter of this.#byKey.get(key) ?? []) {
      const { type } = waiter.command.blocking!
      if (type === 'stream' || !woken.has(type)) waiter.wake()
      woken.add(type)
    }
  }
}
