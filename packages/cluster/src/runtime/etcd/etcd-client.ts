import { readFileSync } from 'node:fs'
import type { EtcdKey, KeyContent, KeyResponse } from '../../coordination/etcd-key.js'
import type { Now } from '../../port/now.js'
import { GrpcConnection } from './grpc-connection.js'
import type { Fields, Message } from './protobuf.js'

export interface EtcdOptions {
  /** URLs of the members of one etcd cluster, such as `https://10.0.0.1:2379`. */
  readonly endpoints: readonly string[]
  /** Key prefix in etcd. A cluster's topology is stored under `PREFIX/CLUSTER_ID`. */
  readonly prefix: string
  /** User name for etcd's password authentication. If absent, no password is sent. */
  readonly user?: string | undefined
  readonly password?: string | undefined
  /**
   * Path of the PEM file with the certificate authority. Like `certFile` and `keyFile`, it is read for each new
   * connection, so renewed certificates need no restart.
   */
  readonly caFile?: string | undefined
  /** Path of the PEM file with the client certificate. */
  readonly certFile?: string | undefined
  /** Path of the PEM file with the client certificate's private key. */
  readonly keyFile?: string | undefined
  /** Reads `caFile`, `certFile` or `keyFile`. By default, the file's bytes are used unchanged. */
  readonly readPem?: (path: string) => string | undefined
  /**
   * Returns the current password, and is called for each new connection. If it returns `undefined`, `password` is used.
   */
  readonly renewedPassword?: () => string | undefined
}

// Builders for etcd requests. The field numbers are those in etcd's `rpc.proto` and `kv.proto`.
const hasRevision = (key: string, revision: bigint): Fields => ({ 2: 2n, 3: key, 6: revision })
const hasValue = (key: string, value: Uint8Array): Fields => ({ 2: 3n, 3: key, 7: value })
const get = (key: string): Fields => ({ 1: { 1: key } })
const put = (key: string, value: Uint8Array): Fields => ({ 2: { 1: key, 2: value } })
const remove = (key: string): Fields => ({ 3: { 1: key } })
const transaction = (condition: Fields, ifTrue: Fields | undefined, ifFalse: Fields): Fields =>
  ifTrue === undefined ? { 1: condition, 3: ifFalse } : { 1: condition, 2: ifTrue, 3: ifFalse }
const credentials = (user: string, password: string): Fields => ({ 1: user, 2: password })
const tokenOf = (response: Message) => response.bytes(2).toString()

function outcomeOf(response: Message) {
  const record = response.message(3).message(1).message(2)
  const revision = record.number(3)
  const found = { revision, value: revision === 0n ? undefined : record.bytes(5) }
  return { etcdId: response.message(1).number(1), succeeded: response.number(2) === 1n, found }
}

const absent = { revision: 0n, value: undefined }

/**
 * Minimal etcd client that reads and swaps keys, one call at a time. It uses one endpoint until a call fails, then
 * moves to the next.
 */
export class EtcdClient {
  /** Name of the etcd: its cluster id in hex, a colon and the key prefix. Each response updates it. */
  name: string | undefined
  readonly #options: EtcdOptions
  #endpoint = 0
  #connection: GrpcConnection | undefined
  /** The last result read on this connection. While the key's revision is unchanged, etcd does not resend the value. */
  #last: { key: string; revision: bigint; value: Uint8Array | undefined } | undefined
  #isClosed = false

  constructor(options: EtcdOptions) {
    this.#options = options
  }

  /**
   * Returns the `EtcdKey` that stores the topology of this cluster. For each etcd response, `input` is called with a
   * callback. It must run that callback with the current time, as one more event of the node's state machine.
   */
  keyOf(clusterId: string, input: (call: (now: Now) => void) => void): EtcdKey {
    const response = async (request: Promise<KeyContent>, reply: (response: KeyResponse, now: Now) => void) => {
      const response = await request.catch(({ message }: Error) => ({ failure: message }))
      if (!this.#isClosed) input((now) => reply(response, now))
    }
    return {
      name: this.name,
      read: (reply) => void response(this.read(clusterId), reply),
      swap: (expected, next, reply) => void response(this.swap(clusterId, expected, next), reply),
    }
  }

  /**
   * Reads the etcd key with the cluster's topology. It fails only after trying a new connection to every endpoint. A
   * failure on the existing connection is not conclusive, because its auth token may merely have expired.
   */
  async read(clusterId: string): Promise<KeyContent> {
    const { prefix, endpoints } = this.#options
    const key = `${prefix}/${clusterId}`
    const failures: string[] = []
    for (let tries = endpoints.length + (this.#connection ? 1 : 0); tries > 0; tries--) {
      const last = this.#last?.key === key ? this.#last : absent
      try {
        const { name, succeeded, found } = await this.#run(
          transaction(hasRevision(key, last.revision), undefined, get(key)),
        )
        this.#last = { key, ...(succeeded ? last : found) }
        return { name, value: this.#last.value }
      } catch (error) {
        failures.push((error as Error).message)
      }
    }
    throw new Error(failures.slice(-endpoints.length).sort().join('; '))
  }

  /**
   * Compare-and-swap on the cluster's key. It compares values rather than revisions, because an etcd that was restored
   * from a backup reuses revisions.
   */
  async swap(clusterId: string, expected: Uint8Array | undefined, next: Uint8Array | undefined): Promise<KeyContent> {
    const key = `${this.#options.prefix}/${clusterId}`
    const condition = expected === undefined ? hasRevision(key, 0n) : hasValue(key, expected)
    const change = next === undefined ? remove(key) : put(key, next)
    const { name, succeeded, found } = await this.#run(transaction(condition, change, get(key)))
    return { name, value: succeeded ? next : found.value }
  }

  async #run(request: Fields) {
    const { endpoints, prefix } = this.#options
    const endpoint = endpoints[this.#endpoint % endpoints.length]!
    try {
      const connection = this.#connection ?? (await this.#connect(endpoint))
      const outcome = outcomeOf(await connection.call('/etcdserverpb.KV/Txn', request))
      this.name = `${outcome.etcdId.toString(16)}:${prefix}`
      return { name: this.name, ...outcome }
    } catch (error) {
      this.#disconnect()
      this.#endpoint++
      // `reason` is the short form of an OpenSSL error. If the host name has several addresses, the error has only a
      // code.
      const { reason, message, code } = error as NodeJS.ErrnoException & { reason?: string }
      throw new Error(`${endpoint}: ${reason || message || code}`)
    }
  }

  async #connect(endpoint: string): Promise<GrpcConnection> {
    if (this.#isClosed) throw new Error('this node is shutting down')
    const { user, caFile, certFile, keyFile, readPem = readFileSync, renewedPassword } = this.#options
    const password = renewedPassword?.() ?? this.#options.password ?? ''
    const [ca, cert, key] = [caFile, certFile, keyFile].map((path) => path && readPem(path))
    const connection = new GrpcConnection(endpoint, { ca, cert, key, allowPartialTrustChain: true })
    this.#connection = connection
    // With this header, an etcd member that is partitioned from its leader rejects requests immediately.
    connection.metadata.hasleader = 'true'
    if (user === undefined) return connection
    try {
      const response = await connection.call('/etcdserverpb.Auth/Authenticate', credentials(user, password))
      connection.metadata.token = tokenOf(response)
    } catch (error) {
      // Continue if etcd has authentication disabled, as etcdctl does. An operator can then configure the clients'
      // passwords before enabling authentication.
      if (!(error as Error).message.includes('authentication is not enabled')) throw error
    }
    return connection
  }

  #disconnect(): void {
    this.#connection?.close()
    this.#connection = undefined
    this.#last = undefined
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#disconnect()
  }
}
