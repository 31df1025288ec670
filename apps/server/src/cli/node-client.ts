import { Agent, type IncomingHttpHeaders, type OutgoingHttpHeaders, request } from 'node:http'
import { Agent as TlsAgent } from 'node:https'
import { createInterface } from 'node:readline'
import type { Config } from '../config/resolve-config.js'
import { CliError, exitCode } from './exit-code.js'
import { connectionError, hostOf, type NodeAccess, nodeAccess, portOf } from './node-address.js'

export interface HttpResponse {
  status: number
  headers: IncomingHttpHeaders
  body: Buffer
}

export interface HttpRequest {
  method?: 'GET' | 'PUT' | 'DELETE' | 'POST'
  /** Sent unchanged. (`fetch` would resolve a key named `..`.) */
  path: string
  headers?: OutgoingHttpHeaders
  body?: Uint8Array | string
  /** Statuses from 400 that do not throw. */
  accept?: readonly number[]
  signal?: AbortSignal
  /** Gets each line of a successful answer when it arrives. The answer then has no `body`. */
  onLine?: (line: string) => void
}

const basic = (user: string, password: string) => `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`

/** The HTTP API of one node. Its errors are messages for the user. */
export class NodeClient {
  readonly url: URL
  readonly #agent: Agent
  readonly #timeoutMs: number
  readonly access: NodeAccess
  #password: string | undefined
  /** For a node that refuses the login, because it has not joined the cluster of this user yet. */
  readonly #newNodeAuthorization: string | undefined
  #hasResponded = false

  constructor(options: NodeAccess & { timeoutMs: number; connections?: number; newNodePassword?: string | undefined }) {
    this.url = options.url
    this.#timeoutMs = options.timeoutMs
    const pool = { keepAlive: true, maxSockets: options.connections ?? 8 }
    this.#agent =
      this.url.protocol === 'https:' ? new TlsAgent({ ...pool, allowPartialTrustChain: true }) : new Agent(pool)
    const { password, newNodePassword } = options
    this.access = options
    this.#password = password
    this.#newNodeAuthorization = newNodePassword === undefined ? undefined : basic('default', newNodePassword)
  }

  static async from(config: Config, connections?: number): Promise<NodeClient> {
    return new NodeClient({ ...(await nodeAccess(config)), timeoutMs: config.number('timeout-ms'), connections })
  }

  /** Throws a `ConnectionError` if no answer came, and a `CliError` with the node's message for statuses from 400. */
  async ask(httpRequest: HttpRequest): Promise<HttpResponse> {
    const { method = 'GET', path, headers, body, accept = [], signal, onLine } = httpRequest
    const { user, tls, credentials } = this.access
    const password = this.#password
    const httpResponse = await new Promise<HttpResponse>((resolve, reject) => {
      const sent = request(
        {
          ...(tls && (credentials?.().tls ?? tls)),
          agent: this.#agent,
          protocol: this.url.protocol,
          host: hostOf(this.url),
          port: portOf(this.url),
          method,
          path,
          signal,
          timeout: this.#timeoutMs,
          headers: {
            host: this.url.host,
            ...((user ?? password) === undefined ? {} : { authorization: basic(user ?? 'default', password ?? '') }),
            ...(body === undefined ? {} : { 'content-length': Buffer.byteLength(body) }),
            ...headers,
          },
        },
        (response) => {
          this.#hasResponded = true
          const chunks: Buffer[] = []
          let joined = 0
          // A proxy may cut the answer into tiny chunks. The engine's `pushChunk` would slow down the start of each command.
          const onChunk = (chunk: Buffer): void => {
            if (chunks.push(chunk) - joined === 256) chunks.push(Buffer.concat(chunks.splice(joined++)))
          }
          if (onLine !== undefined && response.statusCode === 200)
            createInterface(response)
              .on('line', onLine)
              .on('error', () => {})
          else response.on('data', onChunk)
          response.on('error', (error) => reject(connectionError(this.url.origin, error, !this.#hasResponded)))
          response.on('end', () =>
            resolve({ status: response.statusCode ?? 0, headers: response.headers, body: Buffer.concat(chunks) }),
          )
        },
      )
      sent.on('timeout', () => sent.destroy(new Error(`no answer within ${this.#timeoutMs} ms (--timeout-ms)`)))
      sent.on('error', (error) => reject(connectionError(this.url.origin, error, !this.#hasResponded)))
      sent.end(body)
    })
    if (httpResponse.status === 401 && credentials !== undefined) {
      this.#password = credentials().password
      if (this.#password !== password) return this.ask(httpRequest)
    }
    if (httpResponse.status === 401 && this.#newNodeAuthorization !== undefined && headers?.authorization === undefined)
      return this.ask({ ...httpRequest, headers: { ...headers, authorization: this.#newNodeAuthorization } })
    if (httpResponse.status >= 400 && !accept.includes(httpResponse.status))
      throw new CliError(exitCode.failed, this.refusal(httpResponse))
    return httpResponse
  }

  /** A GET, or a POST of `body`. Throws as `ask` does. */
  async json<T>(path: string, body?: object): Promise<T> {
    const post = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    } as const
    return JSON.parse((await this.ask({ path, ...(body && post) })).body.toString())
  }

  /** The node's Redis port: that with TLS, if this client uses TLS. */
  async respPort(): Promise<number> {
    const { resp, tls } = await this.json<{ resp: { port: number }; tls?: { ports: { resp: number } } }>(
      '/api/v1/status',
    )
    if (this.url.protocol !== 'https:') return resp.port
    if (tls !== undefined) return tls.ports.resp
    throw new CliError(
      exitCode.failed,
      `the node behind ${this.url.origin} has no Redis port with TLS: name one with caskades://`,
    )
  }

  /** Does the operations of these lines of NDJSON. In a cluster, each partition does all of its own or none. */
  writeLines(
    body: Buffer | string,
    accept: readonly number[] = [],
    query = '',
    extraHeaders: OutgoingHttpHeaders = {},
  ): Promise<HttpResponse> {
    const path = `/api/v1/kv/batch/write?atomic=false${query && `&${query}`}`
    return this.ask({
      method: 'POST',
      path,
      headers: { 'content-type': 'application/x-ndjson', ...extraHeaders },
      body,
      accept,
    })
  }

  /** Passes on the data of server-sent events until the node ends them. Throws as `ask` does. */
  async listen(path: string, signal: AbortSignal, onData: (data: string) => void): Promise<void> {
    await this.ask({ path, signal, onLine: (line) => line.startsWith('data: ') && onData(line.slice(6)) })
  }

  /** The message for an answer with a status from 400. */
  refusal({ status, body }: HttpResponse): string {
    if (status === 401)
      return `${this.url.origin} needs a password: give it with --password-file FILE, and its user with --user NAME`
    try {
      const { error } = JSON.parse(body.toString()) as { error: { code: string; message: string } }
      return `${error.message} (${error.code})`
    } catch {
      return `${this.url.origin} answered ${status}: is a Caskade node there?`
    }
  }

  close(): void {
    this.#agent.destroy()
  }
}
