import { setFlagsFromString } from 'node:v8'
import { isNode } from '../node-flags.js'

/** How far the heap may grow after a full collection, in percent of what has survived it. */
const [busyPercent, quietPercent] = [200, 50]
/** A process is quiet if it has had no full collection for so long. */
const quietAfterMs = 60_000

const setGrowth = (percent: number) => setFlagsFromString(`--heap-growing-percent=${percent}`)

/**
 * Lets the heap of a busy node grow far between full collections, so that they are rare. The heap of a quiet node grows
 * less: otherwise its memory would rise for a quarter of an hour and look like a leak. See docs/design.md.
 */
export function adaptHeapGrowth(set = setGrowth, afterMs = quietAfterMs): void {
  if (!isNode) return
  // Else V8 puts some objects of each request into the old generation, because the same line of code has made long-lived ones
  // before. They keep the whole request alive, and each young collection takes ten times as long.
  setFlagsFromString('--no-allocation-site-pretenuring')
  const quiet = setTimeout(() => set(quietPercent), afterMs).unref()
  // Only a full collection reports that a registered object is gone.
  const onCollection = () => {
    set(busyPercent)
    quiet.refresh()
    registry.register({}, undefined)
  }
  const registry = new FinalizationRegistry(onCollection)
  registries.push(registry)
  onCollection()
}

/** A registry that is collected itself reports nothing. */
const registries: FinalizationRegistry<undefined>[] = []
