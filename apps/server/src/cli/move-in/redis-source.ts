import { hash } from 'node:crypto'
import type { Socket } from 'node:net'
import { connectTo, RespClient } from '@caskade/client/internal'
import { passwordFrom } from '../../config/load-config.js'
import { readPems } from '../../config/pem-files.js'
import { type Credentials, renewedCredentials } from '../../config/renewed-files.js'
import type { Config } from '../../config/resolve-config.js'
import { tlsFailureOf } from '../../tls/failure-advice.js'
import { authCommand, hostOf } from '../client/node-address.js'
import { CliError, ConnectionError, exitCode } from '../exit-code.js'
import { RedisConnection, RedisError, type RedisReply } from '../files/redis-connection.js'
import { parseInfoMap } from './value-pages.js'

interface Access {
  readonly user: string | undefined
  readonly credentials: () => Credentials
  readonly timeoutMs: number
}

/** A connection to a Redis or Valkey server that is imported from or compared with. */
export class RedisSource extends RedisConnection {
  readonly name: string
  readonly #isInCluster: boolean
  readonly #host: string
  readonly #port: number
  readonly #access: Access

  private constructor(host: string, port: number, access: Access, isInCluster = false) {
    super(access.timeoutMs)
    this.#host = host
    this.#port = port
    this.#access = access
    this.#isInCluster = isInCluster
    this.name = `the source ${host}:${port}`
  }

  /** Returns the server at this URL, or all masters if it belongs to a Redis Cluster. */
  static async all(text: string, config: Config): Promise<RedisSource[]> {
    const url = URL.canParse(text) ? new URL(text) : undefined
    if (
      url === undefined ||
      !/^(?:redis|valkey)s?:$/.test(url.protocol) ||
      url.hostname === '' ||
      /[^/]/.test(url.pathname)
    )
      throw new CliError(
        exitCode.usage,
        'the source must be an address such as redis://HOST:6379 or rediss://USER:PASSWORD@HOST, without a database',
      )
    const [caFile, certFile, keyFile] = (['ca', 'cert', 'key'] as const).map((name) =>
      config.optionalText(`from-${name}-file`),
    )
    const isTls = /(?:redis|valkey)s:/.test(url.protocol)
    if (!isTls && (caFile ?? certFile ?? keyFile) !== undefined)
      throw new CliError(exitCode.usage, 'the TLS flags need a source that begins with rediss://')
    const first = {
      password: (await passwordFrom(config, 'from-password')) ?? (decoded(url.password) || undefined),
      tls: isTls ? readPems({ caFile, certFile, keyFile }, '--from') : undefined,
    }
    const access = {
      user: decoded(url.username) || undefined,
      credentials: renewedCredentials(first, config, 'from-password', { caFile, certFile, keyFile }),
      timeoutMs: config.number('timeout-ms'),
    }
    const seed = new RedisSource(hostOf(url), Number(url.port || 6379), access)
    try {
      if (!(await seed.#hasCluster())) return [new RedisSource(seed.#host, seed.#port, access)]
      const masters = new Map<string, RedisSource>()
      const ranges = (await seed.call('CLUSTER', 'SLOTS')) as [number, number, [Buffer | null, number]][]
      for (const [, , [host, port]] of ranges.sort(([a], [b]) => a - b)) {
        const master = new RedisSource(host?.toString().replace('?', '') || seed.#host, port, access, true)
        if (!masters.has(master.name)) masters.set(master.name, master)
      }
      if (masters.size === 0)
        throw new CliError(exitCode.failed, `${seed.name} belongs to a Redis Cluster that has no assigned slots`)
      return [...masters.values()]
    } finally {
      seed.close()
    }
  }

  /** Whether the server runs in cluster mode. If INFO is forbidden, this uses HELLO, which every user may call. */
  async #hasCluster(): Promise<boolean> {
    const { cluster_enabled } = await this.info('cluster')
    if (cluster_enabled !== undefined) return cluster_enabled === '1'
    const [hello] = await this.tryPipeline([['HELLO', '2']])
    return Array.isArray(hello) && `${parseInfoMap(hello).mode}` === 'cluster'
  }

  /**
   * Returns a fingerprint of this Redis master's hash slots, with which the import detects resharding. Without that
   * check, a key that moves between masters could be missed, or deleted after it has been imported.
   */
  async slots(): Promise<string> {
    if (!this.#isInCluster) return 'all'
    const line = /^\S+ \S+ myself,.*/m.exec(`${await this.call('CLUSTER', 'NODES')}`)?.[0] ?? ''
    const slots = line.split(' ').slice(8).join()
    if (slots.includes('[')) throw new ConnectionError(`${this.name} is being resharded`)
    return hash('sha256', slots).slice(0, 16)
  }

  get auth(): string[] | undefined {
    return authCommand({ user: this.#access.user, password: this.#access.credentials().password })
  }

  /** Opens a separate raw connection, without a handshake. */
  socket(): Socket {
    return connectTo({ host: this.#host, port: this.#port, tls: this.#access.credentials().tls })
  }

  protected async open(): Promise<RespClient> {
    const { timeoutMs, credentials } = this.#access
    return RespClient.connect(this.#port, this.#host, timeoutMs, credentials().tls).catch((error: Error) => {
      const reason = tlsFailureOf(error)?.replaceAll('--tls-', '--from-') ?? error.message
      throw new ConnectionError(`cannot reach ${this.name}: ${reason}`)
    })
  }

  protected async handshake(): Promise<void> {
    const [reply] = await this.tryPipeline([this.auth ?? ['PING']])
    this.#checkReady(reply!)
    if (reply instanceof RedisError && !reply.message.startsWith('NOPERM'))
      throw new CliError(
        exitCode.failed,
        `${this.name} answers: ${reply.message}. Give the user and password in the URL, or use ` +
          '--from-password-file',
      )
  }

  /** Returns the fields of an INFO section, or an empty object if the user may not run INFO. */
  async info(section: string): Promise<Record<string, string>> {
    const [reply] = await this.tryPipeline([['INFO', section]])
    this.#checkReady(reply!)
    return infoFields(reply!)
  }

  #checkReady(reply: RedisReply): void {
    if (reply instanceof RedisError && isNotReady(reply.message))
      throw new ConnectionError(`${this.name} answers: ${reply.message}`)
  }
}

/** Whether a Redis error means that the server is temporarily unavailable. */
export const isNotReady = (message: string): boolean => /^(?:LOADING|BUSY|NOMASTERLINK|MASTERDOWN) /.test(message)

function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    throw new CliError(exitCode.usage, 'the user and password in a URL must be percent-encoded: write % as %25')
  }
}

const infoFields = (reply: RedisReply): Record<string, string> =>
  Object.fromEntries(
    Array.from(
      Buffer.isBuffer(reply) ? reply.toString().matchAll(/^([^#:\r\n]+):(.*)\r$/gm) : [],
      ([, name, value]) => [name, value],
    ),
  )
