import { spawn, spawnSync } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import type { Address } from '@caskade/cluster'
import { Queue, Worker } from 'bullmq'
import { Redis } from 'ioredis'
import { createSentinel } from 'redis'

/* Real clients in Sentinel mode, with the settings of the table in docs/reference/redis-clients.md. */

export interface Target {
  readonly sentinels: Address[]
  /** A Redis port, if `sentinels` are Sentinel ports. */
  readonly publishAt?: Address
  readonly login?: { username: string; password: string }
  /** With it, they use TLS. */
  readonly caFile?: string
}

export interface Client {
  /** One piece of work with this key. It may fail while the cluster changes. */
  work(key: string): Promise<unknown>
  close(): unknown
}

const name = 'mymaster'
/** Debian's, which finds its package python3-redis. */
export const python = '/usr/bin/python3'
const hasRedisPy: boolean = spawnSync(python, ['-c', 'import redis']).status === 0
const ignore = (): void => {}

function ioredisOptions({ sentinels, login, caFile }: Target) {
  const tls = caFile === undefined ? undefined : { ca: readFileSync(caFile) }
  return {
    sentinels,
    name,
    connectTimeout: 500,
    sentinelCommandTimeout: 1000,
    socketTimeout: 2000,
    ...(login && { ...login, sentinelUsername: login.username, sentinelPassword: login.password }),
    ...(tls && { tls, sentinelTLS: tls, enableTLSForSentinelMode: true }),
  }
}

function connectNodeRedis({ sentinels, login, caFile }: Target) {
  const socket = { connectTimeout: 500, ...(caFile && { tls: true as const, ca: readFileSync(caFile) }) }
  return createSentinel({
    name,
    sentinelRootNodes: sentinels,
    nodeClientOptions: { ...login, socket },
    sentinelClientOptions: { ...login, pingInterval: 500, socket: { ...socket, socketTimeout: 1500 } },
  })
    .on('error', ignore)
    .connect()
}

/** Publishes at the last Sentinel, which does not fail. Messages are lost while the subscriber has no connection. */
function publisherTo(channel: string, heard: ReadonlySet<string>, target: Target, close: () => unknown): Client {
  const { tls } = ioredisOptions(target)
  const redis = new Redis({ ...(target.publishAt ?? target.sentinels.at(-1)), ...target.login, tls })
  return {
    async work(key) {
      await redis.publish(channel, key)
      await redis.ping()
      if (!heard.has(key)) throw new Error('the message has not come')
    },
    close: () => Promise.all([redis.disconnect(), close()]),
  }
}

/** A client in another language. `file` is in this folder. */
export function programClient(interpreter: string, file: string, target: Target, ...args: string[]): Client {
  const program = fileURLToPath(new URL(`../../sentinel/${file}`, import.meta.url))
  const child = spawn(interpreter, [program, JSON.stringify(target), ...args], { stdio: ['pipe', 'pipe', 'inherit'] })
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  return {
    async work(key) {
      child.stdin.write(`${key}\n`)
      const { value } = await lines.next()
      if (value !== 'ok') throw new Error(value)
    },
    close: () => child.kill(),
  }
}

export const clients: Record<string, (target: Target) => Promise<Client>> = {
  async ioredis(target) {
    const redis = new Redis(ioredisOptions(target)).on('error', ignore)
    return { work: (key) => redis.set(key, 'ioredis'), close: () => redis.disconnect() }
  },

  async 'ioredis subscriber'(target) {
    const detecting = { socketTimeout: undefined, failoverDetector: true, sentinelReconnectStrategy: () => 1000 }
    const [redis, heard] = [new Redis({ ...ioredisOptions(target), ...detecting }), new Set<string>()]
    redis.on('error', ignore).on('end', () => redis.connect().catch(ignore))
    await redis.on('message', (_, text) => heard.add(text)).subscribe('app:ioredis')
    return publisherTo('app:ioredis', heard, target, () => redis.removeAllListeners('end').disconnect())
  },

  async 'node-redis'(target) {
    const redis = await connectNodeRedis(target)
    return { work: (key) => redis.set(key, 'node-redis'), close: () => redis.destroy() }
  },

  async 'node-redis subscriber'(target) {
    const [redis, heard] = [await connectNodeRedis(target), new Set<string>()]
    await redis.subscribe('app:node-redis', (text) => heard.add(text))
    return publisherTo('app:node-redis', heard, target, () => redis.destroy())
  },

  'redis-py': async (target) => programClient(python, 'redis-py.py', target),

  /** A job is added, and run by a worker that has waited in a blocking command. */
  async BullMQ(target) {
    const options = { connection: ioredisOptions(target), prefix: 'app:{jobs}' }
    const ran = new EventEmitter()
    const queue = new Queue('queue', options).on('error', ignore)
    const reconnectOnError = ({ message }: Error): 2 | false => /^(TRYAGAIN|UNCERTAIN)/.test(message) && 2
    const connection = { ...options.connection, socketTimeout: 11_000, reconnectOnError }
    const worker = new Worker('queue', async (job) => ran.emit(job.name), { ...options, connection }).on(
      'error',
      ignore,
    )
    return {
      work: (key) => Promise.all([once(ran, key), queue.add(key, {})]),
      close: () => Promise.all([worker.close(true), queue.close()]),
    }
  },
}

/** Those that this machine has. */
export const clientNames: string[] = Object.keys(clients).filter((each) => each !== 'redis-py' || hasRedisPy)
