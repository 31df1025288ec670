import type { Node } from '../node.js'
import { clientOf } from './api-client.js'

const outcomeOf = (change: Promise<unknown>): Promise<string> =>
  change.then(
    () => 'ok',
    ({ code }: { code: string }) => code,
  )

/** Returns the HTTP request helpers of `clientOf`, plus helpers for multi-master buckets. */
export function bucketClient({ server }: { server: Node }) {
  const client = clientOf(server)
  const { ask } = client
  return {
    ...client,
    create: (prefix: string, settings: object = {}) =>
      ask('PUT', `/api/v1/buckets/${prefix}`, JSON.stringify({ kind: 'multi-master', ...settings })),
    drop: (prefix: string) => ask('DELETE', `/api/v1/buckets/${prefix}`),
    /** Like `create` and `drop`, but they move no keys. They resolve to `ok`, or to the code of their error. */
    createEmpty: (prefix: string) =>
      outcomeOf(server.clusterParts!.bucketSettings.put(prefix, { kind: 'multi-master' })),
    dropEmpty: (prefix: string) => outcomeOf(server.clusterParts!.bucketSettings.delete(prefix)),
    set: (key: string, value: unknown, context?: string) =>
      client.put(key, JSON.stringify({ value }), context === undefined ? {} : { 'caskade-context': context }),
    del: (key: string) => ask('DELETE', `/api/v1/kv/${key}`),
    /** Lists the keys that match `query`, following the cursor through all pages. */
    async keys(query: string): Promise<string[]> {
      const keys: string[] = []
      for (let cursor = ''; cursor !== undefined;) {
        const { body } = await ask('GET', `/api/v1/kv?${query}${cursor && `&cursor=${cursor}`}`)
        keys.push(...body.items.map(({ key }: { key: string }) => key))
        cursor = body.cursor
      }
      return keys
    },
  }
}
