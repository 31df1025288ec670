import { setFlagsFromString } from 'node:v8'
import { isNode } from '../../node-flags.js'

/**
 * How far the heap of a busy and of a quiet process may grow after a full GC, as a percentage of the surviving data.
 */
const [busyPercent, quietPercent] = [200, 50]
/** A process counts as quiet after this time without a full GC. */
const quietAfterMs = 60_000

const setGrowth = (percent: number) => setFlagsFromString(`--heap-growing-percent=${percent}`)

/**
 * Lets a busy node's heap grow a lot between full GCs, so that they are rare. A quiet node's heap grows less, because
 * its memory would otherwise rise for a quarter of an hour and look like a leak. See docs/internals/design.md.
 */
export function adaptHeapGrowth(set = setGrowth, afterMs = quietAfterMs): void {
  if (!isNode) return
  // Disable pretenuring. With it, V8 allocates some per-request objects in the old generation, because their allocation
  // site once created long-lived objects. Each such object keeps its entire request alive, which makes young GCs ten
  // times as slow.
  setFlagsFromString('--no-allocation-site-pretenuring')
  const quiet = setTimeout(() => set(quietPercent), afterMs).unref()
  // Detect full GCs with a `FinalizationRegistry`, whose callback runs only after a full GC.
  const onCollection = () => {
    set(busyPercent)
    quiet.refresh()
    registry.register({}, undefined)
  }
  const registry = new FinalizationRegistry(onCollection)
  registries.push(registry)
  onCollection()
}

/** Keeps each `FinalizationRegistry` alive, because a garbage-collected registry runs no callbacks. */
const registries: FinalizationRegistry<undefined>[] = []
