// The import of earlier releases kept its progress among the user's keys, and could leave it there.
import type { NodeClient } from '../node-client.js'
import { linesOf } from '../record-pages.js'

export const oldCheckpointPrefix = 'caskade/import/'
const pattern = /^\{"key": ("caskade\/import\/[\da-f]{16}"), "value": \{"bytes":\d+,"lines":\d+\}\}\n?$/

/** The key as JSON, if this line of an export is such a record. */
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
