/** Work between two pauses, while other threads want the core and while none does. */
const [contendedSliceMs, uncontendedSliceMs] = [0.4, 8]
/** A pause takes about 0.06 ms on an idle core. A longer one shows that another thread has run. */
const idlePauseMsMax = 0.2

/** The time until the next pause, after one of `pauseMs`. It grows slowly, because requests come in bursts. */
const nextSliceMs = (sliceMs: number, pauseMs: number): number =>
  pauseMs > idlePauseMsMax ? contendedSliceMs : Math.min(uncontendedSliceMs, 1.03 * sliceMs)

let sleeper: Int32Array | undefined
let sliceMs = contendedSliceMs
let pausesAtMs = 0

/** Makes `yieldCpu` take effect in this thread. */
export function enableCpuYield(): void {
  sleeper = new Int32Array(new SharedArrayBuffer(4))
}

/**
 * Long jobs call this often. Linux lets even a thread of low priority keep its core until the next timer tick, which is up to 4 ms
 * away. A short sleep lets the main thread run at once, and does not lower this thread's share: docs/design.md#tail-latency.
 */
export function yieldCpu(): void {
  if (sleeper === undefined) return
  const nowMs = performance.now()
  if (nowMs < pausesAtMs) return
  Atomics.wait(sleeper, 0, 0, 0.005)
  const resumedMs = performance.now()
  sliceMs = nextSliceMs(sliceMs, resumedMs - nowMs)
  pausesAtMs = resumedMs + sliceMs
}
