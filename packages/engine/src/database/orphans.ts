import type { Collector } from './collections/collector.js'
import type { DatabaseEnv } from './database-env.js'
import { deleteDroppedEntries } from './indexes/index-builder.js'

/**
 * Deletes the internal records that background tasks would delete later: the entries of dropped indexes, and the pages
 * of deleted collections. Until then they count as live, so a compaction on request calls this first.
 */
export async function deleteOrphans(
  env: DatabaseEnv,
  collector: Collector | undefined,
  signal?: AbortSignal,
): Promise<void> {
  const { catalog } = env
  if (catalog?.indexCount !== undefined)
    await env.tasks.runOnce('compaction', 'full', (round) => deleteDroppedEntries(env, catalog, round), signal)
  await collector?.collectNow(signal)
}
