// Attributes each slow request to what held up the node's main thread.

export const latencyMsMax = 10
export const sampleMs = 1

/** All times are on one clock. */
export interface Request {
  readonly dueMs: number
  readonly sentMs: number
  readonly answeredMs: number
}

/** `sample`: what runs on the node's core. `sleep` and `wake` are those of the main thread. */
export interface CoreEvent {
  readonly kind: 'sample' | 'sleep' | 'wake'
  readonly atMs: number
  readonly thread: 'main' | 'worker' | 'foreign'
  /** Function names, innermost first. Those of JavaScript begin with "JS:". */
  readonly stack: readonly string[]
}

/** Time in which the main thread did not serve requests. */
interface Delay {
  readonly endMs: number
  readonly ms: number
  readonly cause: string
  readonly where: string
}

const idle = 'waiting for the stand-ins'
const patterns: [cause: string, frame: RegExp][] = [
  ['garbage collection', /CollectGarbage|IncrementalMarking|Sweeper/],
  ['page fault', /exc_page_fault|do_page_fault|faultin_page/],
  ['timer', /RunTimers/],
]
const causeIn = (stack: readonly string[]): string | undefined =>
  patterns.find(([, pattern]) => stack.some((frame) => pattern.test(frame)))?.[0]

/** The innermost system call, collection and JavaScript function. */
const locationOf = (stack: readonly string[]): string =>
  [/_sys_\w+|Heap::(Scavenge|MarkCompact)|IncrementalMarking|PipelineCompilationJob/, /^JS:.*(file:|worker)/]
    .flatMap(
      (pattern) =>
        stack.find((frame) => pattern.test(frame))?.replace(/^JS:\W?|v8::internal::|file:.*\/|\(.*/g, '') ?? [],
    )
    .join(' in ') ||
  (stack[0] ?? '')

export function delaysOf(events: Iterable<CoreEvent>): Delay[] {
  const delays: Delay[] = []
  let sleep: Pick<Delay, 'cause' | 'where'> | undefined
  let last = { atMs: Number.NaN, where: '' }
  for (const { kind, atMs, thread, stack } of events) {
    const where = locationOf(stack)
    if (kind === 'sleep') {
      const isPolling = stack.some((frame) => frame.includes('epoll'))
      sleep = isPolling
        ? { cause: idle, where: '' }
        : { cause: causeIn(stack) ?? 'blocking call', where: `asleep: ${where}` }
    } else if (kind === 'wake' || thread === 'main') sleep = undefined
    if (kind !== 'sample') continue
    const ms = atMs - last.atMs || sampleMs
    const ofMain = (): string | undefined =>
      causeIn(stack) ?? (ms > 2 * sampleMs ? 'host' : where === last.where ? 'long turn' : undefined)
    const cause = sleep?.cause ?? (thread === 'main' ? ofMain() : thread === 'worker' ? 'worker' : 'other process')
    if (cause !== undefined) delays.push({ endMs: atMs, ms, cause, where: sleep?.where ?? where })
    last = { atMs, where }
  }
  return delays
}

class Totals extends Map<string, number> {
  add(name: string, amount: number): void {
    this.set(name, (this.get(name) ?? 0) + amount)
  }

  get descending(): [string, number][] {
    return [...this].sort((a, b) => b[1] - a[1])
  }
}

export interface TailCause {
  readonly cause: string
  readonly requests: number
  /** Where the time went, most first. */
  readonly places: string[]
}

/**
 * A request also waits for the queue that an earlier delay has left. So its cause is the largest delay since the last fast
 * request, if that explains a third of its latency. Otherwise it is the queue itself.
 */
export function tailCauses(requests: readonly Request[], delays: readonly Delay[]): TailCause[] {
  const counts = new Totals()
  const places = new Map<string, Totals>()
  let sinceFast = new Totals()
  let next = 0
  for (const { dueMs, sentMs, answeredMs } of requests.toSorted((a, b) => a.dueMs - b.dueMs)) {
    const latencyMs = answeredMs - dueMs
    if (latencyMs < latencyMsMax / 2) {
      sinceFast = new Totals()
      while (next < delays.length && delays[next]!.endMs < dueMs) next++
    }
    if (latencyMs <= latencyMsMax) continue
    for (; next < delays.length && delays[next]!.endMs <= answeredMs; next++) {
      const { cause, where, ms } = delays[next]!
      sinceFast.add(cause, ms)
      places
        .set(cause, places.get(cause) ?? new Totals())
        .get(cause)!
        .add(where, ms)
    }
    const [cause, ms] = sinceFast.descending[0] ?? ['', 0]
    counts.add(sentMs - dueMs > latencyMs / 3 ? 'sender' : ms > latencyMs / 3 ? cause : 'queue', 1)
  }
  return counts.descending.map(([cause, requests]) => ({
    cause,
    requests,
    places: places.get(cause)?.descending.map(([where, ms]) => `${Math.round(ms)} ms ${where}`) ?? [],
  }))
}
