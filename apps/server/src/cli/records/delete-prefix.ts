import { percentEncode } from '../../keyspace/percent-bytes.js'
import { countOf } from '../../number-text.js'
import { NodeClient } from '../client/node-client.js'
import type { CommandContext } from '../command-context.js'
import { CliError, type ExitCode, exitCode } from '../exit-code.js'
import { createProgress } from '../output/progress.js'
import { linesOf, listPath, pageRecords } from './record-pages.js'

/**
 * Replaces the opening brace of an NDJSON line from a key scan, `{"key": …}`, to turn the line into a delete operation.
 */
const deleteLineStart = Buffer.from('{"type": "delete", ')
/** Target size of a delete request's body. Every node accepts 1 MiB, which leaves room for a long last key. */
const bodyBytesMax = 512 * 1024

interface Deletion {
  readonly client: NodeClient
  readonly prefix: Buffer
  readonly query: string
  readonly dryRun: boolean
  /** Called with the number of keys deleted so far. */
  onProgress(deleted: number): void
}

/** Implements `caskade del --prefix`. */
export async function deletePrefix(
  { config, out, err }: CommandContext,
  prefix: Buffer,
  query: string,
): Promise<ExitCode> {
  const dryRun = config.boolean('dry-run')
  const client = await NodeClient.from(config)
  const progress = await createProgress(dryRun ? 'counting' : 'deleting', err, err.isTTY === true, () =>
    performance.now(),
  )
  let deleted = 0
  const onProgress = (count: number) => {
    deleted = count
    progress.update(0, 0, count)
  }
  try {
    const deletion = { client, prefix, query, dryRun, onProgress }
    if (!(await deleteOnServer(deletion))) await deletePageByPage(deletion)
  } catch (error) {
    if (!(error instanceof CliError) || deleted === 0 || dryRun) throw error
    const advice = `${countOf(deleted, 'record')} deleted so far; run the same command again for the rest`
    throw new CliError(error.exitCode, `${error.message}\n${advice}`)
  } finally {
    progress.stop()
    client.close()
  }
  if (deleted === 0 && prefix.includes('*'))
    throw new CliError(
      exitCode.usage,
      'no key has this prefix. --prefix is not a pattern: give only the text before the *',
    )
  out.write(
    config.text('output') === 'table'
      ? `${dryRun ? 'would delete' : 'deleted'} ${countOf(deleted, 'record')}\n`
      : `${JSON.stringify({ deleted, dryRun })}\n`,
  )
  return exitCode.ok
}

/**
 * Asks the node to delete all keys with the prefix in one request. Returns false if the user has no
 * permission for that.
 */
async function deleteOnServer({ client, prefix, query, dryRun, onProgress }: Deletion): Promise<boolean> {
  let last: { deleted: number; isDone?: boolean; error?: { code: string; message: string } } = { deleted: 0 }
  const { status } = await client.ask({
    method: 'POST',
    path: `/api/v1/kv/batch/clear?prefix=${percentEncode(prefix)}&dryRun=${dryRun}${query && `&${query}`}`,
    accept: [403],
    onLine(line) {
      try {
        last = JSON.parse(line)
        onProgress(last.deleted)
      } catch {
        // Ignore a truncated line. The response then has no line with `isDone`, so it is reported as incomplete below.
      }
    },
  })
  if (status !== 200 || last.isDone) return status === 200
  throw new CliError(
    exitCode.failed,
    last.error
      ? `${last.error.message} (${last.error.code})`
      : 'the response of the node is incomplete: run the same command again',
  )
}

async function deletePageByPage({ client, prefix, query, dryRun, onProgress }: Deletion): Promise<void> {
  const list = (cursor: string | undefined) =>
    client.ask({ path: listPath(prefix, pageRecords, cursor, false), headers: { accept: 'application/x-ndjson' } })
  for (let page = await list(undefined), deleted = 0; ;) {
    const cursor = page.headers['caskade-cursor'] as string | undefined
    // Fetch the next page of keys before deleting the current page. If the current page ends with a long key, its
    // cursor is valid only while that key exists.
    const next = cursor === undefined ? undefined : await list(cursor)
    const lines = linesOf(page.body)
    while (lines.length > 0) {
      let bytes = 0
      let count = 0
      while (count < lines.length && bytes < bodyBytesMax) bytes += lines[count++]!.length
      const batch = lines.splice(0, count)
      if (!dryRun) await deleteListed(client, batch, query)
      deleted += batch.length
      onProgress(deleted)
    }
    if (next === undefined) return
    page = next
  }
}

/**
 * Deletes the keys on these NDJSON lines. If deleting their secondary index entries too makes the batch too large for
 * the node, the batch is split in half.
 */
async function deleteListed(client: NodeClient, lines: readonly Buffer[], query: string): Promise<void> {
  const body = Buffer.concat(lines.flatMap((line) => [deleteLineStart, line.subarray(1)]))
  const { status } = await client.writeLines(body, lines.length > 1 ? [413] : [], query)
  if (status !== 413) return
  await deleteListed(client, lines.slice(0, lines.length >> 1), query)
  await deleteListed(client, lines.slice(lines.length >> 1), query)
}
