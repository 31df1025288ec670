import type { SeededRandom } from '@caskade/engine/testing'
import type { RemoteDatabase } from 'caskade'
import type { Step } from './order-check.js'

/** The response for one key. Without a `reply`, the step has run, but its result is not known. */
export type Answer =
  | 'refused'
  | 'unknown'
  | { readonly reply?: string | undefined; readonly version?: number | undefined; readonly kind?: Step['kind'] }

/** A request, or a pipeline. */
export interface Call {
  /** The commands, routes and methods that it uses. */
  readonly names: readonly string[]
  readonly steps: readonly Step[]
  /** Resolves to an answer for each step. Rejects if a response is none that the request may get. */
  send(): Promise<readonly Answer[]>
}

export interface Found {
  readonly value: string
  readonly version: number
}

export interface RecordWrite {
  readonly key: string
  /** `null` for a deletion. */
  readonly value: string | null
  readonly ttlMs: number
  /** A version, which is 0 for a missing key, or that the key exists. */
  readonly condition?: number | 'exists' | undefined
}

/** The ways to a cluster, simulated or real. Each request goes to any node. Values and replies are latin1 text. */
export interface Ports {
  /** Sends a pipeline on one key, or a single command. A reply is `undefined` if it never comes. */
  redis(commands: readonly (readonly string[])[]): Promise<readonly (string | undefined)[]>
  /** Resolves to the reply of `EXEC`. */
  exec(commands: readonly (readonly string[])[]): Promise<string | undefined>
  /** HTTP. These and the package's calls reject with an error that has a `code`. */
  read(keys: readonly string[], isBatch: boolean): Promise<readonly (Found | null)[]>
  /** Resolves to false if a condition fails. */
  write(writes: readonly RecordWrite[], isBatch: boolean): Promise<boolean>
  /** Whether nodes find the script of an `EVALSHA`, which simulated ones do not. */
  readonly hasScriptCache?: boolean
  /** Absent in the simulator, which has no sockets. */
  readonly database?: (() => RemoteDatabase<string>) | undefined
}

/** Times to live are multiples of this, so that replies about them do not depend on any node's clock. */
export const ttlUnitMs = 1e9

/** What the generators of calls share. */
export interface CallSource {
  readonly ports: Ports
  readonly random: SeededRandom
  /** The time at which the models run. */
  readonly startMs: number
  /** The version that a read has last returned for each key. */
  readonly versions: ReadonlyMap<string, number>
  /** How often a rare Redis command of each kind has been drawn. They take turns, so that a short run has all. */
  readonly turns: Record<Step['kind'], number>
  /** Returns a number that has not been used yet, from 1. */
  unique(): number
  /** Returns an expiry in Unix milliseconds, which may pass during the run. */
  expiry(): number
}

/** A number, so that it can be incremented, which is far from all others. */
export const newValue = (source: CallSource): string => `${source.unique()}000`

/** Classifies an error's code or text, or returns `undefined` if it is no failure of the cluster. */
export function failureOf(text: string): 'refused' | 'unknown' | undefined {
  if (/^(-|-ERR )?(CASKADE_)?UNCERTAIN/.test(text)) return 'unknown'
  return /^(-|-ERR )?(CASKADE_)?(TRYAGAIN|UNAVAILABLE|OVERLOADED|NOSCRIPT)/.test(text) ? 'refused' : undefined
}
