import type { EvictionSettings } from '@caskade/engine'
import { evicts, type SourceContents } from '@caskade/engine/internal'
import type { NodeClient } from '../client/node-client.js'
import { CliError, exitCode } from '../exit-code.js'
import { type DatabaseLayout, type ExportedBucket, exportedBuckets } from './export-header-format.js'
import type { Failover } from './failover.js'

/** The properties of a node that import and export depend on. */
export interface ServerInfo {
  /** Identifies the node by host and data directory, so it survives a restart and a change of port. */
  identity: string
  clockMs: number
  valueBytesMax: number
  keysEstimate: number
  /** Whether the store keeps keys in order, which makes listing by prefix cheap. */
  isOrdered: boolean
  /** Whether eviction is enabled. */
  isCache?: boolean
}

export async function fetchServerInfo(client: NodeClient): Promise<ServerInfo> {
  const { directory, clockMs, valueBytesMax, store, eviction } = await client.json<{
    directory: string
    clockMs: number
    valueBytesMax: number
    eviction?: EvictionSettings
    store: { keysEstimate: number; details: object }
  }>('/api/v1/status')
  const identity = `${client.url.hostname} ${directory}`
  const isOrdered = Object.keys(store.details).some((name) => name.startsWith('lsm.'))
  const isCache = eviction !== undefined && evicts(eviction)
  return {
    identity,
    clockMs,
    valueBytesMax,
    keysEstimate: store.keysEstimate,
    isOrdered,
    isCache,
  }
}

export async function fetchBuckets(failover: Failover): Promise<ExportedBucket[]> {
  const { status, body } = await failover.read({ path: '/api/v1/buckets', accept: [409] })
  return status === 200 ? exportedBuckets(JSON.parse(body.toString()).buckets) : []
}

/** Fetches the buckets and indexes. Throws if the user may not list them. */
export async function fetchLayout(failover: Failover): Promise<DatabaseLayout> {
  const response = await failover.read({ path: '/api/v1/indexes', accept: [403, 409] })
  if (response.status === 403)
    throw new CliError(
      exitCode.failed,
      `the indexes cannot be exported: ${failover.leaders.fallback.refusal(response)}. To export without buckets and ` +
        'indexes, use --records-only',
    )
  const indexes = response.status === 200 ? JSON.parse(response.body.toString()).indexes : []
  return { buckets: await fetchBuckets(failover), indexes }
}

/** Fetches what the database holds that no export can carry, as far as this user may see it. */
export async function fetchProtections(client: NodeClient): Promise<SourceContents> {
  /**
   * Fetches one field of an API endpoint's response. Returns `undefined` on 409 (a store without the feature),
   * and `'unknown'` on other failures.
   */
  async function field<T>(route: string, name = route): Promise<T | 'unknown' | undefined> {
    return client
      .ask({ path: `/api/v1/${route}`, accept: [409] })
      .then(({ body }) => JSON.parse(body.toString())[name])
      .catch(() => 'unknown')
  }
  const users = await field<{ name: string }[]>('users')
  const eviction = (await field<object>('status', 'eviction')) ?? (await field<object>('status', 'bucketLimits'))
  return {
    eviction: eviction !== 'unknown' && eviction,
    history: await field<boolean>('history', 'isOn'),
    users: users === 'unknown' ? users : users?.filter(({ name }) => name !== 'default'),
  }
}
