/** Time slice between two pauses, when the CPU core is contended and when it is not. */
const [contendedSliceMs, uncontendedSliceMs] = [0.4, 8]
/** A longer pause means that another thread ran on this core. On an idle core, a pause takes about 0.06 ms. */
const idlePauseMsMax = 0.2

/**
 * Returns this thread's next time slice: how long it may run before it yields the CPU again. A long last pause
 * (`pauseMs`) shows that the core is contended, and resets the slice to its minimum. The slice then grows only slowly,
 * because client requests come in bursts.
 */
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
 * Sleeps briefly if this thread's time slice is used up. Long jobs call this often, because Linux lets even a
 * low-priority thread keep its core until the next timer tick, up to 4 ms away. The sleep lets the main thread run
 * immediately, without reducing this thread's CPU share. See docs/internals/design.md#tail-latency.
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

/** Like `yieldCpu`, for step `index` of a loop whose steps are too short to read the clock in each. */
export function yieldCpuAt(index: number): void {
  if ((index & 1023) === 1023) yieldCpu()
}
