/*
 * Decides which work is owed: so far behind that `open` waits for it, because the process may end before background work
 * does. docs/engine/lsm.md#short-lived-processes
 */
import { chooseCompaction, chooseSmallBelow } from './compaction-policy.js'
import { bytesOf, type CompactionChoice, type Levels, type PolicyOptions, runBytesOf } from './policy-tables.js'
import { smallLevel0Tables } from './small-table-policy.js'

/** A writer at full speed has up to three memtables. */
const owedMemtables = 4

/** `wasIdle`: the last process wrote nothing, and still ended before it had flushed the `replayed` memtables. */
export const owesFlushes = (replayed: number, wasIdle: boolean): boolean => replayed >= (wasIdle ? 1 : owedMemtables)

/** A writer at full speed leaves tables of about a memtable's size, and is throttled long before it reaches these limits. */
function isFarBehind(levels: Levels, options: PolicyOptions): boolean {
  const level0 = levels[0]!
  const small = level0.filter(({ fileBytes }) => fileBytes < options.baseBytes / 8)
  return (
    small.length >= smallLevel0Tables(options) ||
    level0.length >= 4 * options.level0Tables ||
    runBytesOf(levels) > bytesOf(levels.at(-1)!)
  )
}

/** As `chooseCompaction`, but only while a compaction is owed. */
export const chooseOwed: typeof chooseCompaction = (levels, busy, options, ...others): CompactionChoice | undefined =>
  (isFarBehind(levels, options) ? chooseCompaction(levels, busy, options, ...others) : undefined) ??
  chooseSmallBelow(levels, busy, options)
