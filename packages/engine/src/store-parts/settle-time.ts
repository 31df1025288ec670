import { versionMin, wallMsOf } from '../bytes/hybrid-time.js'
import { CaskadeError } from '../errors/errors.js'
import type { Store, StoreClock } from '../interface/store.js'
import { recordIs } from '../keys/spaces.js'
import { storedExpiryOf } from '../tools/clock-steps.js'
import { clockStepMinMs } from '../tools/store-time.js'
import type { ExpiryClock } from './expiry-clock.js'

/** After a power loss, commit timestamps resume this far ahead of the clock. */
const reservedLeadMs = 3000

/**
 * Lets the time of a standalone store that has just been opened continue from the latest time in its data. See
 * docs/internals/engine/clock-format.md#held-time.
 */
export async function settleTime(store: Store, onFailure: (reason: string) => void): Promise<void> {
  const clock = store.clock as ExpiryClock
  const { time } = clock
  const committedMs = wallMsOf(store.catalog?.latest ?? 0) - reservedLeadMs
  const reachedMs = Math.max(clock.now(), committedMs > wallMsOf(versionMin) ? committedMs : 0)
  const leadMs = Math.ceil(reachedMs - clock.readClock())
  const isStuck = time.isHeld && leadMs > clockStepMinMs
  if (isStuck)
    try {
      await postponeExpiries(store, leadMs)
    } catch (error) {
      if (!(error instanceof CaskadeError)) throw error
      return onFailure(error.message)
    }
  const clockMs = clock.readClock()
  time.raise(isStuck ? clockMs + leadMs : reachedMs, clockMs)
}

/** Lets a new store, into which records are copied, continue from the time of their source. */
export function copyTime(source: Pick<StoreClock, 'now' | 'steps'>, target: Store): void {
  if (source.steps.length > 0)
    (target.clock as ExpiryClock).time.resume({ timeMs: source.now(), steps: source.steps, isExact: true })
}

/**
 * Adds `leadMs` to every expiry. Each may have meant a moment by the clock, and would otherwise come that much early.
 * If this is interrupted and repeated, some records only expire later.
 */
async function postponeExpiries(store: Store, leadMs: number): Promise<void> {
  for await (const listed of store.scan({ keysOnly: true })) {
    const entry = listed.expiresAt === 0 || recordIs('derived', listed) ? undefined : store.getEntry(listed.key)
    if (entry === undefined) continue
    const { key, value, tag, version, writtenAt } = entry
    const expiresAt = storedExpiryOf(leadMs, entry.expiresAt)
    store.putSync(key, value, { expiresAt, tag, ...(version < versionMin ? { writtenAt } : { version }) })
    await store.backpressure()
  }
  await store.sync()
}
