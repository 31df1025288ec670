import { restore } from '@caskade/backup'
import { connect } from '@caskade/client'
import { createTestCluster } from '@caskade/server/testing'
import { expectSame } from './contents.js'

/** A value of a multi-master key, as HTTP shows it. */
export interface HttpValue {
  readonly value?: unknown
  readonly encoding?: string
  readonly timestamp: number
  readonly expiresAt?: number
}

/** A record or an event. Only those of multi-master keys have a context. */
export interface HttpRecord extends HttpValue {
  readonly key: string
  readonly context?: string
  readonly siblings?: readonly HttpValue[]
}

export type BucketContents = ReadonlyMap<string, readonly HttpValue[]>

/** Values that expire within this time may do so between two reads, and are not compared. */
const expiryMarginMs = 300_000

export const valuesOf = (record: HttpRecord): readonly HttpValue[] => record.siblings ?? [record]
export const textOf = ({ value, encoding }: HttpValue): string => JSON.stringify([value, encoding])

/** Lists the multi-master keys through the node with this URL. */
export async function bucketContents(url: string): Promise<BucketContents> {
  const contents = new Map<string, readonly HttpValue[]>()
  let cursor: string | undefined = ''
  while (cursor !== undefined) {
    const response: Response = await fetch(`${url}/api/v1/kv?limit=1000${cursor && `&cursor=${cursor}`}`)
    if (!response.ok) throw new Error(`the listing has failed: ${await response.text()}`)
    const page = (await response.json()) as { items: HttpRecord[]; cursor?: string | null }
    for (const item of page.items) if (item.context !== undefined) contents.set(item.key, valuesOf(item))
    cursor = page.cursor ?? undefined
  }
  return contents
}

/** Returns the values and their expiry times, in an order that does not depend on timestamps. */
export function comparable(contents: BucketContents): Map<string, string[]> {
  const lasts = ({ expiresAt }: HttpValue): boolean => (expiresAt ?? Infinity) > Date.now() + expiryMarginMs
  const describe = (each: HttpValue): string => `${textOf(each)} until ${each.expiresAt}`
  const entries = Array.from(contents, ([key, values]) => [key, values.filter(lasts).map(describe).sort()] as const)
  return new Map(entries.filter(([, values]) => values.length > 0))
}

/** Restores the newest recovery point of a backup into a new cluster. */
export async function expectRestoredBuckets(target: string, expected: BucketContents): Promise<void> {
  await using cluster = await createTestCluster({ partitions: 2, config: { requestTimeoutMs: 60_000 } })
  await using client = await connect(`caskade://${cluster.host}:${cluster.port}`, {}, { timeoutMs: 60_000 })
  await restore(target, client, { jobs: 1 })
  const restored = await bucketContents(cluster.url)
  expectSame('a restore differs from the buckets', comparable(restored), comparable(expected))
}
