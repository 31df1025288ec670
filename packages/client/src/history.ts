import { setTimeout as sleep } from 'node:timers/promises'
import {
  CaskadeError,
  CursorTooOldError,
  checkHistorySettings,
  decodeHistoryPage,
  type StoreHistory,
  slotCount,
} from '@caskade/engine'
import { onAbort } from '@caskade/engine/internal'
import type { ClusterMap } from './cluster-map.js'
import { type Connection, keepProcessAlive, replyTimeoutMs } from './connection.js'
import { closed, hasCode, isUnknownForm } from './errors.js'
import { type CallOptions, defaultTimeoutMs } from './options.js'
import type { Argument, Reply } from './resp.js'
import { SharedReads } from './shared-reads.js'

const retryMs = 100
/** Maximum duration of a long poll, so that the client detects a hung node. */
const waitMsMax = 5000
/** How many requests get a connection of their own. Further ones share one. */
const ownMax = 4
/** How long all requests get their own connection, after a node could not share one. */
const unsharedMs = 60_000

type Channel = Pick<Connection, 'request'>
type Send = (connection: Channel) => Promise<Reply>

const sending =
  (args: readonly Argument[]): Send =>
  (connection) =>
    connection.request('CASKADE.HISTORY', ...args)

/** A node of release 0.5.0 or earlier takes no prefix. It is asked again without, and reports the lag of all buckets. */
async function statusOf(connection: Channel, prefix: Uint8Array | undefined): Promise<Reply> {
  try {
    if (prefix?.length) return await sending(['STATUS', prefix])(connection)
  } catch (error) {
    if (!isUnknownForm(error)) throw error
  }
  return sending(['STATUS'])(connection)
}

/**
 * Sends a read that includes multi-master changes. A node of release 0.4.0 or earlier rejects that form, and its history
 * has no such changes. It is asked again without them, except for a change stream that would silently miss keys.
 */
async function readMultiMaster(connection: Channel, args: Argument[], database: Argument): Promise<Reply> {
  try {
    return await sending([...args, 'MULTIMASTER'])(connection)
  } catch (error) {
    if (!isUnknownForm(error)) throw error
    if (database !== 0) return sending(args)(connection)
    throw new CaskadeError(
      'CASKADE_UPGRADE_NEEDED',
      'change streams over multi-master buckets need a release after 0.4.0: upgrade all nodes, then run "caskade upgrade finish"',
    )
  }
}

/** Sends a read for which the node decides whether it includes multi-master changes. One of 0.5.0 or earlier does not. */
async function readAuto(connection: Channel, args: Argument[]): Promise<Reply> {
  try {
    return await sending([...args, 'AUTO'])(connection)
  } catch (error) {
    if (!isUnknownForm(error)) throw error
    return sending(args)(connection)
  }
}

/**
 * Sends the commands that configure and read the change history to any node. A read may long-poll, so each in-flight
 * request has its own connection, or runs through `SharedReads`.
 */
export class HistoryRequests {
  readonly #map: ClusterMap
  readonly #idle: Connection[] = []
  readonly #busy = new Set<Connection>()
  #shared: SharedReads | undefined
  #sharesFromMs = 0
  #isClosed = false

  constructor(map: ClusterMap) {
    this.#map = map
  }

  with(call: CallOptions): StoreHistory {
    return {
      set: async (settings) => {
        checkHistorySettings(settings)
        const args = settings === false ? ['OFF'] : ['ON', settings.keepMs ?? '', settings.bytesMax ?? '']
        await this.#request(sending(args), call)
      },
      status: async (prefix) =>
        JSON.parse(String(await this.#request((connection) => statusOf(connection, prefix), call))),
      read: async ({
        since,
        prefix = '',
        database = '',
        limit = '',
        waitMs = 0,
        multiMaster,
        signal = call.signal,
      }) => {
        // An empty argument means "no cursor". Send an empty `since` as a space, so that the node rejects it as a bad
        // cursor.
        const args = ['READ', since === '' ? ' ' : (since ?? ''), prefix, database, limit, Math.min(waitMs, waitMsMax)]
        const ask = (send: Send) => this.#request(send, { ...call, signal }).catch(withOldest)
        const readAll: Send = (connection) => readMultiMaster(connection, args, database)
        const isAuto = multiMaster === undefined && database === 0
        const reply = await ask(
          multiMaster ? readAll : isAuto ? (connection) => readAuto(connection, args) : sending(args),
        )
        if (!Array.isArray(reply)) return decodeHistoryPage(reply as Buffer)
        const [page, hasMultiMaster, omittedBucket] = reply as [Buffer, number, Buffer?]
        // A node of release 0.6.0 omits nested buckets, and names them.
        if (omittedBucket !== undefined)
          return { ...decodeHistoryPage((await ask(readAll)) as Buffer), hasMultiMaster: true }
        return { ...decodeHistoryPage(page), ...(hasMultiMaster === 1 && { hasMultiMaster: true }) }
      },
    }
  }

  /**
   * Sends CASKADE.HISTORY, and retries until the deadline while nodes are unavailable. All its subcommands are
   * idempotent.
   */
  async #request(send: Send, { timeoutMs = defaultTimeoutMs, signal }: CallOptions): Promise<Reply> {
    for (const deadlineMs = performance.now() + timeoutMs; ; await sleep(retryMs)) {
      signal?.throwIfAborted()
      if (this.#isClosed) throw closed()
      this.#map.refreshIfDue(performance.now())
      const isShared = this.#busy.size >= ownMax && performance.now() >= this.#sharesFromMs
      try {
        return await keepProcessAlive(isShared ? this.#sendShared(send, signal) : this.#sendAlone(send, signal))
      } catch (error) {
        signal?.throwIfAborted()
        if (!hasCode(error, 'CASKADE_UNAVAILABLE') || performance.now() >= deadlineMs) throw error
      }
    }
  }

  async #sendAlone(send: Send, signal: AbortSignal | undefined): Promise<Reply> {
    const idle = this.#idle.pop()
    const connection = idle !== undefined && idle.error === undefined ? idle : this.#open()
    const stopListening = onAbort(signal, () => connection.close(closed()))
    this.#busy.add(connection)
    try {
      return await sendOrClose(send, connection, connection)
    } finally {
      stopListening()
      this.#busy.delete(connection)
      if (this.#idle.length === ownMax) connection.close(closed())
      else if (connection.error === undefined) this.#idle.push(connection)
    }
  }

  /** After a signal, the node's read just runs out. */
  async #sendShared(send: Send, signal: AbortSignal | undefined): Promise<Reply> {
    if (this.#shared === undefined || this.#shared.connection.error !== undefined)
      this.#shared = new SharedReads(this.#open())
    const shared = this.#shared
    let stopListening!: () => void
    try {
      return await new Promise((resolve, reject) => {
        stopListening = onAbort(signal, reject)
        sendOrClose(send, shared, shared.connection).then(resolve, reject)
      })
    } finally {
      stopListening()
      if (shared.isUnsupported) this.#sharesFromMs = performance.now() + unsharedMs
    }
  }

  #open(): Connection {
    return this.#map.leaderOf(Math.floor(Math.random() * slotCount)).open(waitMsMax + replyTimeoutMs)
  }

  close(): void {
    this.#shared?.connection.close(closed())
    this.#isClosed = true
    for (const connection of [...this.#idle.splice(0), ...this.#busy]) connection.close(closed())
  }
}

/** Closes the connection if its node is unavailable, so that the retry can go to another. */
async function sendOrClose(send: Send, channel: Channel, connection: Connection): Promise<Reply> {
  try {
    return await send(channel)
  } catch (error) {
    if (hasCode(error, 'CASKADE_UNAVAILABLE')) connection.close(error as CaskadeError)
    throw error
  }
}

function withOldest(error: CaskadeError): never {
  const oldest = hasCode(error, 'CASKADE_TOO_OLD') ? /cursor (\d+-\d+)/.exec(error.message)?.[1] : undefined
  throw oldest === undefined ? error : new CursorTooOldError(oldest)
}
