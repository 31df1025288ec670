import { Agent, type IncomingHttpHeaders, type IncomingMessage, type OutgoingHttpHeaders, request } from 'node:http'
import { Agent as TlsAgent } from 'node:https'
import type { Config } from '../../config/resolve-config.js'
import { CliError, exitCode } from '../exit-code.js'
import { connectionError, hostOf, type NodeAccess, nodeAccess, portOf } from './node-address.js'
import { streamLines } from './stream-lines.js'

export interface HttpResponse {
  status: number
  headers: IncomingHttpHeaders
  body: Buffer
}

export interface HttpRequest {
  method?: 'GET' | 'PUT' | 'DELETE' | 'POST'
  /** The request path, sent unchanged. (`fetch` would normalise away a key named `..`.) */
  path: string
  headers?: OutgoingHttpHeaders
  body?: Uint8Array | string
  /** Error statuses (400 and above) that are returned instead of thrown. */
  accept?: readonly number[]
  signal?: AbortSignal
  /** Called for each line of a successful response as it arrives. The returned `body` is then empty. */
  onLine?: (line: string) => void
}

async function readLines(response: IncomingMessage, onLine: (line: string) => void): Promise<void> {
  for await (const line of streamLines(response)) onLine(line)
}

const basic = (user: string, password: string) => `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`

/**
 * HTTP client for one node's API, used by most commands that need a running node. It owns a pool of keep-alive
 * connections, which `close` releases. Its errors are `CliError`s with messages for the user. It resends a request only
 * after a 401, if it has another password to try.
 */
export class NodeClient {
  readonly url: URL
  readonly #agent: Agent
  readonly #timeoutMs: number
  readonly access: NodeAccess
  #password: string | undefined
  /**
   * Authorization header for the user `default`, to try after a 401. It is for a node that is about to join a cluster,
   * and so does not know the cluster's users yet.
   */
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

  /**
   * Sends a request. Throws a `ConnectionError` if no response arrives, and a `CliError` with the node's message for an
   * error status that is not in `accept`.
   */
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
          // Concatenate every 256 chunks into one buffer, because a proxy may split the response into tiny chunks. The
          // engine has a helper for this (`pushChunk`), but importing the engine would slow every CLI command's
          // startup.
          const onChunk = (chunk: Buffer): void => {
            if (chunks.push(chunk) - joined === 256) chunks.push(Buffer.concat(chunks.splice(joined++)))
          }
          const finish = () =>
            resolve({ status: response.statusCode ?? 0, headers: response.headers, body: Buffer.concat(chunks) })
          response.on('error', (error) => reject(connectionError(this.url.origin, error, !this.#hasResponded)))
          if (onLine !== undefined && response.statusCode === 200) readLines(response, onLine).then(finish, reject)
          else response.on('data', onChunk).on('end', finish)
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

  /** Sends a GET, or a POST if `body` is given, and parses the JSON response. Throws as `ask` does. */
  async json<T>(path: string, body?: object): Promise<T> {
    const post = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    } as const
    return JSON.parse((await this.ask({ path, ...(body && post) })).body.toString())
  }

  /** Returns the node's Redis port, or its Redis TLS port if this client uses TLS. */
  async respPort(): Promise<number> {
    const { resp, tls } = await this.json<{ resp: { port: number }; tls?: { ports: { resp: number } } }>(
      '/api/v1/status',
    )
    if (this.url.protocol !== 'https:') return resp.port
    if (tls !== undefined) return tls.ports.resp
    throw new CliError(
      exitCode.failed,
      `the node at ${this.url.origin} does not advertise a Redis port with TLS: ` +
        'give that port with --url caskades://HOST:PORT',
    )
  }

  /** Sends NDJSON write operations as one batch. In a cluster, the batch is atomic only within each partition. */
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

  /** Calls `onData` for each server-sent event until the node ends the stream. Throws as `ask` does. */
  async listen(path: string, signal: AbortSignal, onData: (data: string) => void): Promise<void> {
    await this.ask({ path, signal, onLine: (line) => line.startsWith('data: ') && onData(line.slice(6)) })
  }

  /** Returns the message to show for an error response. */
  refusal({ status, body }: HttpResponse): string {
    const { user } = this.access
    if (status === 401 && user?.includes(':'))
      return `the user ${user} cannot log in over HTTP, because its name has a colon: use another user`
    if (status === 401 && this.#password === undefined)
      return `${this.url.origin} needs a password: give it with --password-file FILE, and its user with --user NAME`
    if (status === 401)
      return (
        `${this.url.origin} rejected the password for the user ${user ?? 'default'}: ` +
        'the password is wrong, or the user is unknown or disabled (--user NAME)'
      )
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

  [Symbol.dispose](): void {
    this.close()
  }
}
