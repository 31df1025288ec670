import { RespClient } from '@caskade/client/internal'
import { databaseOfKey } from '@caskade/engine'
import type { Config } from '../../config/resolve-config.js'
import { withoutDatabasePrefix } from '../../keyspace/keys.js'
import { connectionError, hostOf, type NodeAccess } from '../client/node-address.js'
import type { HttpRequest, HttpResponse, NodeClient } from '../client/node-client.js'
import { CliError, exitCode } from '../exit-code.js'
import { RedisConnection } from './redis-connection.js'

const timerMsMax = 2 ** 31 - 1

/** A connection to the Redis port of the node that an HTTP client points to. */
export class RedisLink extends RedisConnection {
  readonly name = 'the Redis port'
  readonly #config: Config
  readonly #http: NodeClient
  #access!: NodeAccess
  #port = 0
  #database = 0

  constructor(config: Config, http: NodeClient, extraMs = 0) {
    super(Math.min(config.number('timeout-ms') + extraMs, timerMsMax))
    this.#config = config
    this.#http = http
  }

  /** Selects the Redis database that is encoded in a stored key's prefix, and returns the key without that prefix. */
  async select(stored: Buffer): Promise<Uint8Array> {
    const database = Math.max(0, databaseOfKey(stored))
    if (database !== this.#database) await this.call('SELECT', `${database}`)
    this.#database = database
    return withoutDatabasePrefix(database, stored)
  }

  /** Sends a request to the node's HTTP port. */
  ask(request: HttpRequest): Promise<HttpResponse> {
    return this.#http.ask(request)
  }

  /** Whether the node's HTTP port responds. */
  isNodeUp(): Promise<boolean> {
    return this.#http.ask({ path: '/livez' }).then(
      () => true,
      () => false,
    )
  }

  protected async open(): Promise<RespClient> {
    this.#access = { ...this.#http.access, ...this.#http.access.credentials?.() }
    const { url, tls, respPort } = this.#access
    this.#port = respPort ?? (await this.#http.respPort())
    return RespClient.connect(this.#port, hostOf(url), this.#config.number('timeout-ms'), tls).catch((error) => {
      throw connectionError(`caskade${tls ? 's' : ''}://${url.hostname}:${this.#port}`, error)
    })
  }

  protected async handshake(): Promise<void> {
    const { user = 'default', password, respPort } = this.#access
    // Ignore the AUTH reply: a node may need no password, and a wrong password has already failed over HTTP.
    if (password !== undefined) await this.tryPipeline([['AUTH', user, password]])
    if (respPort !== undefined) return
    // Verify that the Redis port belongs to the node that answered over HTTP. Behind a Docker port mapping or a tunnel,
    // the port number that the node reported may lead to another node.
    const { directory, pid } = await this.#http.json<{ directory: string; pid: number }>('/api/v1/status')
    const info = String(await this.call('INFO'))
    if (!info.includes(`\nprocess_id:${pid}\r`) || !info.includes(`\ndata_directory:${directory}\r`))
      throw new CliError(
        exitCode.failed,
        `the Redis port ${this.#port} belongs to a different node than the HTTP address: ` +
          'give the Redis port with --url caskade://HOST:PORT',
      )
  }
}
