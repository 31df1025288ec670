import { presentMembers } from '@caskade/cluster/internal'
import { CaskadeError } from '@caskade/engine'
import { storedExpiryOf } from '@caskade/engine/internal'
import { RequestError } from '../keyspace/request-error.js'
import type { LogEvent } from '../log/event-log.js'
import type { Router } from '../routing/router.js'
import { rawPage } from './raw-listing.js'
import { loadRecords, putOf } from './raw-load.js'

/**
 * Lets a cluster of one node continue from the time at which an earlier release has left it standing still, as
 * `settleTime` does for a standalone store. It rewrites records, so call it before clients can connect.
 */
export async function resumeStuckTime(router: Router, log: LogEvent): Promise<void> {
  const node = router.localMember?.node
  const stuckMs = node?.stuckMs ?? 0
  if (node === undefined || stuckMs === 0 || presentMembers(node.topology!).size > 1) return
  const { time, now } = node.clusterClock
  try {
    await postponeExpiries(router, Math.ceil(stuckMs - now()))
    node.strong!.syncJournals()
    await Promise.all([node.records.sync(), node.syncState()])
    time.raise(stuckMs, now() - time.offsetMs)
  } catch (error) {
    if (!(error instanceof RequestError || error instanceof CaskadeError)) throw error
    log('time-not-resumed', { reason: error.message })
  }
}

async function postponeExpiries(router: Router, leadMs: number): Promise<void> {
  for (let after: Uint8Array | undefined = new Uint8Array(); after !== undefined;) {
    const { entries, last } = await rawPage(router, after, true)
    const puts = entries
      .map((entry) => entry.siblings ?? [entry])
      .filter((values) => values.some(({ expiresAt }) => expiresAt !== 0))
      .flat()
      .map(({ key, value, tag, expiresAt }) =>
        putOf(Buffer.from(key), Buffer.from(value), tag, storedExpiryOf(leadMs, expiresAt)),
      )
    if (puts.length > 0) await loadRecords(router, puts)
    after = last
  }
}
