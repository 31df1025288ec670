import { descends } from '../multi-master/causality/version-vector.js'
import { type Context, decodeContext } from '../multi-master/record/context-format.js'

export interface PublishedValue {
  /** No two writes of a key have the same value. */
  readonly value: string
  readonly timestampMs: number
  /** 0: never. */
  readonly expiresAt: number
}

/** An event of a change stream about a multi-master key. */
export interface PublishedState {
  readonly key: string
  /** The time of the event, by the wall clocks. */
  readonly atMs: number
  /** Empty if nothing is left of a deleted key. */
  readonly context: Uint8Array
  readonly siblings: readonly PublishedValue[]
}

interface KeyPast {
  siblings: readonly PublishedValue[]
  /** The last one that was not empty. */
  context: Context | undefined
  /** Values that were replaced before they could expire, each with its timestamp. */
  readonly replaced: Set<string>
}

const nameOf = ({ value, timestampMs }: PublishedValue): string => `${value.slice(0, 60)} @${timestampMs}`

/** Checks that the events of a multi-master key never go back to an older state. Start a new one after a reset. */
export class PublishedStates {
  readonly #keys = new Map<string, KeyPast>()
  readonly #clockErrorMs: () => number

  /** Values may expire up to `clockErrorMs` before their time. */
  constructor(clockErrorMs: () => number) {
    this.#clockErrorMs = clockErrorMs
  }

  /** Takes the next event, and returns a description if it goes back. */
  add(state: PublishedState): string | undefined {
    const { key, siblings, atMs } = state
    const past = this.#keys.get(key) ?? { siblings: [], context: undefined, replaced: new Set<string>() }
    const context = state.context.length === 0 ? undefined : decodeContext(state.context)
    const live = past.siblings.filter(({ expiresAt }) => expiresAt === 0 || expiresAt > atMs + this.#clockErrorMs())
    const gone = live.filter((old) => !siblings.some(({ value }) => value === old.value))
    const problem = findProblem(past, gone, context, siblings)
    const states = `[${past.siblings.map(nameOf)}] is followed by [${siblings.map(nameOf)}] at ${atMs}`
    for (const each of gone) past.replaced.add(nameOf(each))
    this.#keys.set(key, { ...past, siblings, context: context ?? past.context })
    return problem && `the events of ${key} go back, because ${problem}: ${states}`
  }
}

/** `gone` are the values of the previous event that have not expired, and that this event lacks. */
function findProblem(
  past: KeyPast,
  gone: readonly PublishedValue[],
  context: Context | undefined,
  siblings: readonly PublishedValue[],
): string | undefined {
  if (siblings.some((each) => past.replaced.has(nameOf(each)))) return 'a replaced value returns'
  if (past.context === undefined) return undefined
  const { history, stampMs } = past.context
  const added = siblings.filter((each) => !past.siblings.some(({ value }) => value === each.value))
  if (context !== undefined && descends(context.history, history))
    return gone.length > 0 && descends(history, context.history) ? 'a value vanishes without a write' : undefined
  if (gone.length > 0) return 'a value vanishes, and the context has not seen it'
  // Only the collection of a deleted record shortens the context, and all later writes have later timestamps.
  return added.some(({ timestampMs }) => timestampMs < stampMs) ? 'an older value has an older context' : undefined
}
