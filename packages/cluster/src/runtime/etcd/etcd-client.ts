import { readFileSync } from 'node:fs'
import type { EtcdKey, KeyContent, KeyResponse } from '../../coordination/etcd-key.js'
import type { Now } from '../../port/now.js'
import { GrpcConnection } from './grpc-connection.js'
import type { Fields, Message } from './protobuf.js'

export interface EtcdOptions {
  /** URLs of members of one etcd cluster, such as `https://10.0.0.1:2379`. */
  readonly endpoints: readonly string[]
  /** The key of a cluster is `PREFIX/CLUSTER_ID`. */
  readonly prefix: string
  readonly user?: string | undefined
  readonly password?: string | undefined
  /** Files in PEM format. They are read for each new connection, so renewed certificates need no restart. */
  readonly caFile?: string | undefined
  readonly certFile?: string | undefined
  readonly keyFile?: string | undefined
  /** Reads one of these files. Default: its bytes as they are. */
  readonly readPem?: (path: string) => string | undefined
  /** In place of `password`, for each new connection. */
  readonly renewedPassword?: () => string | undefined
}

// The numbers of the fields are those in etcd's `rpc.proto` and `kv.proto`.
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

/** Reads and swaps keys in etcd, one call at a time. It uses one endpoint until a call fails, then the next. */
export class EtcdClient {
  /** See `EtcdKey.name`. */
  name: string | undefined
  readonly #options: EtcdOptions
  #endpoint = 0
  #connection: GrpcConnection | undefined
  /** What was read last on this connection. While it does not change, etcd need not send it again. */
  #last: { key: string; revision: bigint; value: Uint8Array | undefined } | undefined
  #isClosed = false

  constructor(options: EtcdOptions) {
    this.#options = options
  }

  /** `input` must call its argument with the time, as an input of the node. */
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

  /** Fails only if a new connection to each endpoint has failed. On the old one, the token may have expired. */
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

  /** Compares values, not revisions: an etcd that was restored from a backup uses its revisions again. */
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
      // `reason`: the short form of an error of OpenSSL. If a name has several addresses, there is only a code.
      const { reason, message, code } = error as NodeJS.ErrnoException & { reason?: string }
      throw new Error(`${endpoint}: ${reason || message || code}`)
    }
  }

  async #connect(endpoint: string): Promise<GrpcConnection> {
    if (this.#isClosed) throw new Error('this node stops')
    const { user, caFile, certFile, keyFile, readPem = readFileSync, renewedPassword } = this.#options
    const password = renewedPassword?.() ?? this.#options.password ?? ''
    const [ca, cert, key] = [caFile, certFile, keyFile].map((path) => path && readPem(path))
    const connection = new GrpcConnection(endpoint, { ca, cert, key, allowPartialTrustChain: true })
    this.#connection = connection
    // A member that is cut off from the others then refuses at once.
    connection.metadata.hasleader = 'true'
    if (user === undefined) return connection
    try {
      const response = await connection.call('/etcdserverpb.Auth/Authenticate', credentials(user, password))
      connection.metadata.token = tokenOf(response)
    } catch (error) {
      // As with etcdctl, clients can get their passwords before etcd asks for them.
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
