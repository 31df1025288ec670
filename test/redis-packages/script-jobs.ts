import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import type { BucketKind } from '@caskade/server/bucket-kinds'
import fastifyRateLimit from '@fastify/rate-limit'
import { RedisStore as SessionStore } from 'connect-redis'
import { rateLimit } from 'express-rate-limit'
import Fastify from 'fastify'
import { Redis } from 'ioredis'
import { RedisStore as LimitStore, type RedisReply } from 'rate-limit-redis'
import { RateLimiterRedis, RateLimiterRes } from 'rate-limiter-flexible'
import { createClient } from 'redis'
import { Mutex } from 'redis-semaphore'
import { expect, onTestFinished } from 'vitest'

// These packages have no types.
const require = createRequire(import.meta.url)
const express = require('express')
const session = require('express-session')
const Redlock = require('redlock')

/** The work of several instances of an application. Each uses another port. */
export interface Job {
  /** One instance does something for a user. It may fail while a node is dead. */
  step(instance: number, user: string): Promise<void>
  /** All nodes live, and no step runs: checks what has happened, and that the package still works for the user. */
  check(user: string): Promise<void>
}

type StartJob = (ports: readonly number[], kind: BucketKind) => Promise<Job>

const hourMs = 3_600_000
const limit = 12
const increment = (counts: Map<string, number>, user: string) => counts.set(user, (counts.get(user) ?? 0) + 1)

function ioredis(port: number): Redis {
  const client = new Redis(port, { maxRetriesPerRequest: 0, retryStrategy: () => 100 }).on('error', () => {})
  onTestFinished(() => client.disconnect())
  return client
}

async function nodeRedis(port: number) {
  const client = createClient({ socket: { host: '127.0.0.1', port, reconnectStrategy: 100 } }).on('error', () => {})
  onTestFinished(() => client.destroy())
  return await client.connect()
}

/** Returns the URL of an Express application. */
async function serve(middleware: unknown, route: RequestListener): Promise<string> {
  const server = createServer(express().use(middleware).get('/', route)).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
}

function isAllowedBy(status: number): boolean {
  if (status !== 200 && status !== 429) throw new Error(`status ${status}`)
  return status === 200
}

/** `start` gives a function that tells whether a request of a user is allowed. */
const limitJob =
  (start: (port: number) => Promise<(user: string) => Promise<boolean>>): StartJob =>
  async (ports) => {
    const instances = await Promise.all(ports.map(start))
    const [allowed, failed] = [new Map<string, number>(), new Map<string, number>()]
    return {
      async step(instance, user) {
        const isAllowed = await instances[instance]!(user).catch((error: unknown) => {
          increment(failed, user)
          throw error
        })
        if (isAllowed) increment(allowed, user)
      },
      async check(user) {
        let count = allowed.get(user) ?? 0
        while (count <= limit && (await instances[count % ports.length]!(user))) count++
        expect(count).toBeLessThanOrEqual(limit)
        // A failed request may have been counted, and rate-limit-redis sends it twice.
        expect(count).toBeGreaterThanOrEqual(limit - 2 * (failed.get(user) ?? 0))
      },
    }
  }

/** Tries to get a lock for an hour. Gives a function that releases it. */
type TryLock = (name: string) => Promise<(() => Promise<unknown>) | undefined>

const lockJob =
  (start: (client: Redis, kind: BucketKind) => TryLock): StartJob =>
  async (ports, kind) => {
    const instances = ports.map((port) => start(ioredis(port), kind))
    const held = new Set<string>()
    const heldTwice: string[] = []
    /** Locks that stay held until the check. */
    const kept = new Map<string, () => Promise<unknown>>()
    const take = async (instance: number, name: string) => {
      const release = await instances[instance]!(name)
      if (release !== undefined && held.has(name)) heldTwice.push(name)
      if (release !== undefined) held.add(name)
      return release
    }
    return {
      async step(instance, user) {
        const releaseLater = await take(instance, `kept:${user}`)
        if (releaseLater !== undefined) kept.set(user, releaseLater)
        const release = await take(instance, user)
        if (release === undefined) return
        await delay(10)
        held.delete(user)
        await release()
      },
      async check(user) {
        expect(heldTwice).toEqual([])
        expect(await instances[0]!(`kept:${user}`)).toBeUndefined()
        await kept.get(user)!()
        expect(await instances[1]!(`kept:${user}`)).toBeDefined()
      },
    }
  }

const sessionJob: StartJob = async (ports) => {
  const start = async (port: number) => {
    const store = new SessionStore({ client: await nodeRedis(port) })
    return serve(session({ store, secret: 'secret', resave: false, saveUninitialized: false }), (request, response) => {
      const data = (request as unknown as { session: { visits?: number; save(done: (error: unknown) => void): void } })
        .session
      data.visits = (data.visits ?? 0) + 1
      data.save((error) => response.writeHead(error ? 500 : 200).end(String(data.visits)))
    })
  }
  const urls = await Promise.all(ports.map(start))
  const browsers = new Map<string, { cookie: string; visits: number }>()
  const lost: string[] = []
  const visit = async (instance: number, browser: string) => {
    const { cookie, visits } = browsers.get(browser) ?? { cookie: '', visits: 0 }
    const response = await fetch(urls[instance]!, { headers: { cookie } })
    const counted = Number(await response.text())
    if (!response.ok) throw new Error(`status ${response.status}`)
    if (counted <= visits) lost.push(browser)
    browsers.set(browser, { cookie: response.headers.get('set-cookie')?.split(';')[0] ?? cookie, visits: counted })
  }
  return {
    step: (instance, user) => visit(instance, `${user} ${instance}`),
    async check(user) {
      for (const instance of urls.keys()) await visit((instance + 1) % urls.length, `${user} ${instance}`)
      expect(lost).toEqual([])
    },
  }
}

/** By the name of the package. */
export const scriptJobs: Record<string, StartJob> = {
  redlock: lockJob((client, kind) => {
    const redlock = new Redlock([client], { retryCount: 0 })
    return async (name) => {
      // Two resources are in different partitions.
      const resources = kind.differs('scripts') ? [`first:${name}`] : [`first:${name}`, `second:${name}`]
      const lock = await redlock.lock(resources, hourMs).catch(() => undefined)
      await lock?.extend(hourMs)
      return lock && (() => lock.unlock())
    }
  }),
  'redis-semaphore': lockJob((client) => async (name) => {
    const options = { lockTimeout: hourMs, acquireAttemptsLimit: 1, refreshInterval: 0 }
    const mutex = new Mutex(client, name, options)
    if (!(await mutex.tryAcquire())) return undefined
    // This one renews the lock with a script.
    const renewed = new Mutex(client, name, { ...options, identifier: mutex.identifier, acquiredExternally: true })
    await renewed.acquire()
    return () => renewed.release()
  }),
  'rate-limiter-flexible': limitJob(async (port) => {
    const limiter = new RateLimiterRedis({ storeClient: ioredis(port), points: limit, duration: hourMs / 1000 })
    return (user) =>
      limiter.consume(user).then(
        () => true,
        (refusal: unknown) => (refusal instanceof RateLimiterRes ? false : Promise.reject(refusal)),
      )
  }),
  'rate-limit-redis': limitJob(async (port) => {
    const client = await nodeRedis(port)
    const store = new LimitStore({ sendCommand: (...words: string[]) => client.sendCommand<RedisReply>(words) })
    const limiter = rateLimit({ store, limit, windowMs: hourMs, keyGenerator: ({ headers }) => headers.user })
    const url = await serve(limiter, (_, response) => response.end())
    return async (user) => isAllowedBy((await fetch(url, { method: 'HEAD', headers: { user } })).status)
  }),
  '@fastify/rate-limit': limitJob(async (port) => {
    const app = Fastify()
    const options = { redis: ioredis(port), max: limit, timeWindow: hourMs }
    await app.register(fastifyRateLimit, { ...options, keyGenerator: ({ headers }) => String(headers.user) })
    app.get('/', async () => 'Hello')
    return async (user) => isAllowedBy((await app.inject({ url: '/', headers: { user } })).statusCode)
  }),
  'connect-redis': sessionJob,
}
