import { byPartition } from '@caskade/cluster/internal'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import {
  decodeVersions,
  encodeRedisCommand,
  encodeStoredVersionsRequest,
} from '../../../keyspace/forwarded-command-format.js'
import { RequestError } from '../../../keyspace/request-error.js'
import type { LocalMember } from '../../../routing/member/local-member.js'
import type { Deadline } from '../../../routing/request/request-timeouts.js'
import type { KeySubscriptions } from '../../../routing/strong/key-subscriptions.js'
import type { Partitions } from '../../../routing/strong/partitions.js'
import { runOnce } from '../../../routing/strong/run-once.js'
import type { Command } from '../../command.js'
import { lockedKeys } from '../../command-request.js'
import { isNullReply, type Waiter } from './waiter.js'

/** Delay before a retry when a leader was unavailable or may have changed. */
const pauseMs = 50

/** The result of reading some keys of one partition: their versions (0 for a missing key), or an error. */
type KeysRead = { readonly versions: readonly number[] } | { readonly error: unknown }

const isUnavailable = (error: unknown): boolean => error instanceof RequestError && error.code === 'CASKADE_UNAVAILABLE'

/**
 * Sends one linearizable read to each partition of the keys (as stored, in latin1). Returns, for each key, its read and
 * its index in that read.
 */
export function readVersions(
  partitions: Pick<Partitions, 'of' | 'execute'>,
  keys: readonly string[],
  deadline?: Deadline,
): { read: Promise<KeysRead>; index: number }[] {
  const stored = keys.map((key) => Buffer.from(key, 'latin1'))
  const reads = new Array(keys.length)
  for (const [partition, indexes] of byPartition(keys.keys(), (i) => partitions.of(stored[i]!, 0, keys[i]!.length))) {
    const read = partitions
      .execute(partition, encodeStoredVersionsRequest(indexes.map((i) => stored[i]!)), false, deadline)
      .then(({ reply }) => ({ versions: decodeVersions(reply) }))
      .catch((error: unknown) => ({ error }))
    for (const [index, i] of indexes.entries()) reads[i] = { read, index }
  }
  return reads
}

/**
 * Polls the leaders of a blocked client's keys, by running the non-blocking form of its command:
 * docs/internals/server.md#blocking-commands.
 *
 * `Waiters` creates one poller per blocked command in a cluster. No write is missed: a poll that finds nothing has
 * either checked each key at its leader after subscribing to writes of that key, or has scheduled another poll.
 */
export class LeaderPoller {
  /** Whether the blocking command itself has been sent to a leader. False while its keys have only been read. */
  hasRunCommand = false
  readonly #waiter: Waiter
  readonly #keySubscriptions: KeySubscriptions
  readonly #localMember: LocalMember
  readonly #keys: readonly string[]
  /** The deadline of the command, until its first request has used it. Later requests get a whole timeout. */
  #deadline: Deadline | undefined
  #isFirst = false
  /** Whether a leader was unavailable during the running poll. */
  #isIncomplete = false

  constructor(waiter: Waiter, keySubscriptions: KeySubscriptions) {
    this.#waiter = waiter
    this.#keySubscriptions = keySubscriptions
    this.#localMember = waiter.session.node.localMember!
    this.#keys = [...waiter.keys.keys()]
    this.#deadline = waiter.session.deadline
  }

  /** Replaces each `$` of an XREAD by the id of the stream's last entry. Returns false if the wait has ended first. */
  async resolveIds(): Promise<boolean> {
    const waiter = this.#waiter
    for (const { at, args } of waiter.lastEntryRequests) {
      let reply: Uint8Array | undefined
      do reply = await this.#run(waiter.session.node.commands.named('xrevrange')!, args)
      while (reply === undefined && !waiter.isDone)
      if (reply === undefined) return false
      waiter.resolveId(at, reply)
    }
    return true
  }

  /**
   * Polls the leaders once. The first poll runs even if the command's timeout has already expired, and passes any error
   * reply to the client.
   */
  async poll(isFirst: boolean): Promise<void> {
    const waiter = this.#waiter
    this.#isFirst = isFirst
    this.#isIncomplete = false
    waiter.pollingSinceMs ??= this.#localMember.runtime.nowMs()
    if (!isFirst) this.#keySubscriptions.subscribe(this.#keys)
    await (waiter.readsStreams ? this.#tryStreams() : this.#tryPops())
    if (!this.#isIncomplete) waiter.pollingSinceMs = undefined
  }

  get #mayRun(): boolean {
    return this.#isFirst ? !this.#waiter.session.closed : !this.#waiter.isDone
  }

  /**
   * Polls by running the XREAD or XREADGROUP itself. Checking whether the keys exist would not help, because a stream
   * exists even without new entries.
   */
  async #tryStreams(): Promise<void> {
    const isSubscribed = () => this.#keys.every((key) => this.#keySubscriptions.isSubscribed(key))
    const wasSubscribed = isSubscribed()
    if ((await this.#attempt(this.#keys[0]!)) || !this.#isFirst) return
    if (wasSubscribed && isSubscribed()) this.#keySubscriptions.subscribe(this.#keys)
    else this.#waiter.wake()
  }

  /**
   * Tries to pop an element from the keys, in order. Normally a key is read first, and popped only if it exists. The
   * first key that is predicted to have an element skips that read, so a busy queue needs only one transaction per
   * element.
   */
  async #tryPops(): Promise<void> {
    const keys = this.#keys
    const keySubscriptions = this.#keySubscriptions
    const likely = keys.findIndex((key) => keySubscriptions.expectsData(key) ?? !this.#takesLocks)
    let checked = 0
    if (likely >= 0) {
      const key = keys[likely]!
      if (likely > 0 && (await this.#readAndPop(keys.slice(0, likely)))) return
      const wasSubscribed = keySubscriptions.isSubscribed(key)
      if (await this.#pop(key)) return
      checked = wasSubscribed && keySubscriptions.isSubscribed(key) ? likely + 1 : likely
      keySubscriptions.subscribe([key])
    }
    await this.#readAndPop(keys.slice(checked))
  }

  /**
   * Whether the command, such as BLMOVE, moves an element between keys of different partitions. It then runs as a
   * distributed transaction, which writes a key lock to the replicated log even if there is no element to move.
   */
  get #takesLocks(): boolean {
    const { command, args, database } = this.#waiter
    if (command.blocking!.keyCount === undefined) return false
    const keys = lockedKeys([{ command, args, database }])
    return new Set(keys.map(({ key }) => this.#localMember.partitionOf(key, 0, key.length))).size > 1
  }

  /**
   * Subscribes to writes of the keys, reads the keys concurrently, and pops from the first that has an element. Returns
   * true if no further key needs to be tried.
   */
  async #readAndPop(keys: readonly string[]): Promise<boolean> {
    if (!this.#mayRun) return true
    this.#keySubscriptions.subscribe(keys)
    const reads = readVersions(this.#waiter.session.node.partitions!, keys, this.#takeDeadline())
    let unavailable: unknown
    // Await the reads in key order, so that a pop waits only for the partitions of its own key and earlier keys.
    for (const [i, key] of keys.entries()) {
      const read = await reads[i]!.read
      if ('versions' in read && read.versions[reads[i]!.index] === 0) this.#keySubscriptions.expect(key, false)
      else if ('error' in read && isUnavailable(read.error)) unavailable = read.error
      // Run the blocking command if the key exists, or if reading the key failed. If the key has the wrong type or the
      // store has failed, the command replies with that error.
      else if (await this.#pop(key)) return true
    }
    if (unavailable !== undefined) await this.#retryLater(unavailable)
    // Poll again soon if this node is no longer subscribed to the writes of every key. A new leader may have served the
    // read while the subscription went to the old leader, so no notification would arrive.
    else if (!keys.every((key) => this.#keySubscriptions.isSubscribed(key))) await this.#wakeLater()
    return false
  }

  /**
   * Runs the command for this key like `#attempt`, and also records whether the key is likely to have an element next
   * time.
   */
  async #pop(key: string): Promise<boolean> {
    // A client that has already had to wait probably takes the key's only element, so predict that the key is empty
    // after this pop. If elements do remain, the leader notifies this node of the write, and that notification corrects
    // the prediction.
    if (!this.#isFirst) this.#keySubscriptions.expect(key, false)
    const isDone = await this.#attempt(key)
    if (this.#isFirst) this.#keySubscriptions.expect(key, isDone)
    return isDone
  }

  /**
   * Runs the blocking command once for this key, without waiting. Returns true if the client has its reply or has
   * stopped waiting.
   */
  async #attempt(key: string): Promise<boolean> {
    if (!this.#mayRun) return true
    const waiter = this.#waiter
    const at = waiter.keys.get(key)!
    this.hasRunCommand = true
    const reply = await this.#run(waiter.command, this.#isFirst ? waiter.argumentsFor(at) : waiter.retryArguments(at))
    if (reply === undefined || isNullReply(reply)) return false
    const clientReply = this.#isFirst ? reply : waiter.replyFor(reply)
    // The popped element must reach the client, even if CLIENT UNBLOCK or the timeout has ended the wait meanwhile.
    if (clientReply !== undefined) waiter.result = { reply: clientReply }
    return clientReply !== undefined
  }

  /** Runs a command at its leader. Returns the reply, or `undefined` if the command has not run and never will. */
  async #run(command: Command, args: CommandArguments): Promise<Uint8Array | undefined> {
    const { session, database } = this.#waiter
    const keys = lockedKeys([{ command, args, database }])
    const bytes = encodeRedisCommand(session.protocol, database, args)
    const deadline = this.#takeDeadline()
    try {
      if (!command.isWrite)
        return Uint8Array.from(
          (await session.node.partitions!.transact({ keys, command: bytes, writes: false }, undefined, deadline)).reply,
        )
      session.trackWrites(keys)
      return await runOnce(
        session.node.router.clusterParts!,
        { keys, command: bytes, shouldGiveUp: () => session.closed },
        deadline,
      )
    } catch (error) {
      if (!isUnavailable(error)) throw error
      await this.#retryLater(error)
      return undefined
    }
  }

  #takeDeadline(): Deadline | undefined {
    const deadline = this.#deadline
    this.#deadline = undefined
    return deadline
  }

  async #retryLater(error: unknown): Promise<void> {
    // Fail if this node is cut off from the majority. Otherwise a queue worker would block here until the network
    // heals, while other nodes have jobs for it.
    if (this.#localMember.isInMinority) throw error
    this.#isIncomplete = true
    await this.#wakeLater()
  }

  async #wakeLater(): Promise<void> {
    await this.#localMember.runtime.sleep(pauseMs)
    this.#waiter.wake()
  }
}
