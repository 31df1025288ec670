import { setTimeout as sleep } from 'node:timers/promises'
import {
  type CaskadeError,
  CursorTooOldError,
  checkHistorySettings,
  decodeHistoryPage,
  type StoreHistory,
  slotCount,
} from '@caskade/engine'
import { onAbort } from '@caskade/engine/internal'
import type { ClusterMap } from './cluster-map.js'
import { type Connection, keepProcessAlive, replyTimeoutMs } from './connection.js'
import { closed, hasCode } from './errors.js'
import { type CallOptions, defaultTimeoutMs } from './options.js'
import type { Argument, Reply } from './resp.js'
import { SharedReads } from './shared-reads.js'

const retryMs = 100
/** Maximum duration of a long poll, so that the client detects a hung node. */
const waitMsMax = 5000
/** How many requests get a connection of their own. Further ones share one. */
const ownMax = 4

type Channel = Pick<Connection, 'request'>
type Send = (connection: Channel) => Promise<Reply>

const sending =
  (args: readonly Argument[]): Send =>
  (connection) =>
    connection.request('CASKADE.HISTORY', ...args)

/**
 * Sends the commands that configure and read the change history to any node. A read may long-poll, so each in-flight
 * request has its own connection, or runs through `SharedReads`.
 */
export class HistoryRequests {
  readonly #map: ClusterMap
  readonly #idle: Connection[] = []
  readonly #busy = new Set<Connection>()
  #shared: SharedReads | undefined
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
        JSON.parse(String(await this.#request(sending(prefix?.length ? ['STATUS', prefix] : ['STATUS']), call))),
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
        const readAll = sending([...args, 'MULTIMASTER'])
        const isAuto = multiMaster === undefined && database === 0
        const reply = await ask(multiMaster ? readAll : sending(isAuto ? [...args, 'AUTO'] : args))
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
      const isShared = this.#busy.size >= ownMax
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
