import type { EvictionSettings } from '@caskade/engine'
import { evicts, type SourceContents } from '@caskade/engine/internal'
import type { NodeClient } from '../node-client.js'

/** What import and export need to know of a node. */
export interface ServerInfo {
  /** The same after a restart, also on another port. */
  identity: string
  clockMs: number
  /** `undefined`: a node of an earlier release does not tell. */
  valueBytesMax: number | undefined
  keysEstimate: number
  /** Only then a listing by prefix is cheap. */
  isOrdered: boolean
  isCache?: boolean
}

export async function fetchServerInfo(client: NodeClient): Promise<ServerInfo> {
  const { directory, clockMs, valueBytesMax, store, eviction } = await client.json<{
    directory: string
    clockMs?: number
    valueBytesMax?: number
    eviction?: EvictionSettings
    store: { keysEstimate: number; details: object }
  }>('/api/v1/status')
  const identity = `${client.url.hostname} ${directory}`
  const isOrdered = Object.keys(store.details).some((name) => name.startsWith('lsm.'))
  const isCache = eviction !== undefined && evicts(eviction)
  return {
    identity,
    clockMs: clockMs ?? Date.now(),
    valueBytesMax,
    keysEstimate: store.keysEstimate,
    isOrdered,
    isCache,
  }
}

/** The prefixes of the buckets that keep siblings, as latin1. */
export async function siblingPrefixes(client: NodeClient): Promise<string[]> {
  const { status, body } = await client.ask({ path: '/api/v1/buckets', accept: [403, 404, 409] })
  const buckets: { prefix: string; rule?: string }[] = status === 200 ? JSON.parse(body.toString()).buckets : []
  return buckets.filter(({ rule }) => rule === 'siblings').map(({ prefix }) => Buffer.from(prefix).toString('latin1'))
}

/** What the database has besides its records, as far as this user may see it. */
export async function fetchSourceContents(client: NodeClient): Promise<SourceContents> {
  /** An earlier release answers 404, and a store without the feature 409. */
  async function field<T>(route: string, name = route): Promise<T | 'unknown' | undefined> {
    return client
      .ask({ path: `/api/v1/${route}`, accept: [404, 409] })
      .then(({ body }) => JSON.parse(body.toString())[name])
      .catch(() => 'unknown')
  }
  const users = await field<{ name: string }[]>('users')
  const eviction = await field<object>('status', 'eviction')
  return {
    eviction: eviction !== 'unknown' && eviction,
    indexes: await field<{ name: string }[]>('indexes'),
    history: await field<boolean>('history', 'isOn'),
    users: users === 'unknown' ? users : users?.filter(({ name }) => name !== 'default'),
    buckets: await field<{ prefix: string }[]>('buckets'),
  }
}
