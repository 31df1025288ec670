// Imports of earlier releases stored their progress as a record among the user's keys, and could leave it behind.
import type { NodeClient } from '../client/node-client.js'
import { linesOf } from '../records/record-pages.js'

export const oldCheckpointPrefix = 'caskade/import/'
const pattern = /^\{"key": ("caskade\/import\/[\da-f]{16}"), "value": \{"bytes":\d+,"lines":\d+\}\}\n?$/

/**
 * If an NDJSON line holds the progress record that an import of an earlier release left behind, returns the record's
 * key as JSON.
 */
export const oldCheckpointKey = (line: Buffer): string | undefined =>
  line.length < 120 && line[16] === 0x2f ? pattern.exec(line.toString('latin1'))?.[1] : undefined

export async function deleteOldCheckpoints(client: NodeClient): Promise<void> {
  const { body } = await client.ask({
    path: `/api/v1/kv?prefix=${oldCheckpointPrefix}`,
    headers: { accept: 'application/x-ndjson' },
  })
  const deletions = linesOf(body)
    .flatMap((line) => oldCheckpointKey(line) ?? [])
    .map((key) => `{"type":"delete","key":${key}}\n`)
  if (deletions.length > 0) await client.writeLines(deletions.join(''))
}
