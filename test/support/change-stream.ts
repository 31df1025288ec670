import assert from 'node:assert'
import { Readable } from 'node:stream'
import { streamLines } from '@caskade/server/processes'

/** A line of `GET /api/v1/changes`. */
export interface StreamedChange {
  readonly type: string
  readonly key?: string
  readonly value?: unknown
  readonly cursor: string
  readonly last: boolean
}

/** The changes after a cursor, up to the first one of `lastKey`. It asks over HTTP, so the node may run any release. */
export async function changesUpTo(
  httpPort: number,
  since: string,
  lastKey: string,
  { multiMaster }: { multiMaster?: boolean } = {},
): Promise<StreamedChange[]> {
  const query = `since=${since}${multiMaster === undefined ? '' : `&multiMaster=${multiMaster}`}`
  const response = await fetch(`http://127.0.0.1:${httpPort}/api/v1/changes?${query}`)
  if (!response.ok) assert.fail(await response.text())
  const input = Readable.fromWeb(response.body!)
  const changes: StreamedChange[] = []
  for await (const line of streamLines(input)) {
    const change: StreamedChange = JSON.parse(line)
    assert.notEqual(change.type, 'error', line)
    if (change.type !== 'progress') changes.push(change)
    if (change.key === lastKey) break
  }
  input.destroy()
  return changes
}

/** The cursor after which only future changes come. */
export async function newestCursor(httpPort: number): Promise<string> {
  const status = await (await fetch(`http://127.0.0.1:${httpPort}/api/v1/history`)).text()
  return JSON.parse(status).newest ?? assert.fail(status)
}
