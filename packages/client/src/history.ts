import { setTimeout as sleep } from 'node:timers/promises'
import {
  CaskadeError,
  CursorTooOldError,
  checkHistorySettings,
  decodeHistoryPage,
  type HistoryPage,
  type StoreHistory,
  slotCount,
} from '@caskade/engine'
import type { ClusterMap } from './cluster-map.js'
import { type Connection, keepProcessAlive, replyTimeoutMs } from './connection.js'
import { closed, hasCode, isUnknownForm } from './errors.js'
import type { OmittedBuckets } from './omitted-buckets.js'
import { type CallOptions, defaultTimeoutMs } from './options.js'
import type { Argument, Reply } from './resp.js'

const retryMs = 100
/** Maximum duration of a long poll, so that the client detects a hung node. */
const waitMsMax = 5000
const idleMax = 4

type Send = (connection: Connection) => Promise<Reply>

const sending =
  (args: readonly Argument[]): Send =>
  (connection) =>
    connection.request('CASKADE.HISTORY', ...args)

/** A node of release 0.5.0 or earlier takes no prefix. It is asked again without, and reports the lag of all buckets. */
async function statusOf(connection: Connection, prefix: Uint8Array | undefined): Promise<Reply> {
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
async function readMultiMaster(connection: Connection, args: Argument[], database: Argument): Promise<Reply> {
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
async function readAuto(connection: Connection, args: Argument[]): Promise<Reply> {
  try {
    return await sending([...args, 'AUTO'])(connection)
  } catch (error) {
    if (!isUnknownForm(error)) throw error
    return sending(args)(connection)
  }
}

/**
 * Sends the commands that configure and read the change history to any node. A read may long-poll, so each in-flight
 * request has its own connection.
 */
export class HistoryRequests {
  readonly #map: ClusterMap
  readonly #omissions: OmittedBuckets
  readonly #idle: Connection[] = []
  readonly #busy = new Set<Connection>()
  #isClosed = false

  constructor(map: ClusterMap, omissions: OmittedBuckets) {
    this.#omissions = omissions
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
        const send: Send = (connection) => {
          if (multiMaster) return readMultiMaster(connection, args, database)
          return multiMaster === undefined && database === 0 ? readAuto(connection, args) : sending(args)(connection)
        }
        return this.#pageOf(await this.#request(send, { ...call, signal }).catch(withOldest))
      },
    }
  }

  #pageOf(reply: Reply): HistoryPage {
    if (!Array.isArray(reply)) return decodeHistoryPage(reply as Buffer)
    const [page, hasMultiMaster, ...omitted] = reply as [Buffer, number, ...Buffer[]]
    for (const prefix of omitted) this.#omissions.add(prefix)
    return { ...decodeHistoryPage(page), ...(hasMultiMaster === 1 && { hasMultiMaster: true }) }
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
      const connection = this.#connection()
      const abort = () => connection.close(closed())
      this.#busy.add(connection)
      signal?.addEventListener('abort', abort)
      try {
        return await keepProcessAlive(send(connection))
      } catch (error) {
        signal?.throwIfAborted()
        if (!hasCode(error, 'CASKADE_UNAVAILABLE')) throw error
        // Close the connection, so that the retry can go to another node.
        abort()
        if (performance.now() >= deadlineMs) throw error
      } finally {
        signal?.removeEventListener('abort', abort)
        this.#busy.delete(connection)
        if (this.#idle.length === idleMax) abort()
        else if (connection.error === undefined) this.#idle.push(connection)
      }
    }
  }

  #connection(): Connection {
    const idle = this.#idle.pop()
    if (idle !== undefined && idle.error === undefined) return idle
    return this.#map.leaderOf(Math.floor(Math.random() * slotCount)).open(waitMsMax + replyTimeoutMs)
  }

  close(): void {
    this.#isClosed = true
    for (const connection of [...this.#idle.splice(0), ...this.#busy]) connection.close(closed())
  }
}

function withOldest(error: CaskadeError): never {
  const oldest = hasCode(error, 'CASKADE_TOO_OLD') ? /cursor (\d+-\d+)/.exec(error.message)?.[1] : undefined
  throw oldest === undefined ? error : new CursorTooOldError(oldest)
}
