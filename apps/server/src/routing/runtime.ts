import { randomUUID } from 'node:crypto'

/** Time and chance, for code that also runs in the simulator. */
export interface Runtime {
  /** Monotonic. */
  nowMs(): number
  /** The timer does not keep the process alive. Returns what cancels it. */
  after(ms: number, task: () => void): () => void
  /** At the end of this turn of the event loop. */
  soon(task: () => void): void
  /** No node gets the same one twice, or that of another node. */
  uniqueName(): string
}

export const realRuntime: Runtime = {
  nowMs: () => performance.now(),
  after(ms, task) {
    const timer = setTimeout(task, ms).unref()
    return () => clearTimeout(timer)
  },
  soon: (task) => void setImmediate(task),
  uniqueName: () => randomUUID(),
}

export const sleep = (runtime: Runtime, ms: number): Promise<undefined> =>
  new Promise((resolve) => runtime.after(ms, () => resolve(undefined)))
