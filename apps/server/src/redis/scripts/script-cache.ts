import { createHash } from 'node:crypto'
import { LimitError } from '@caskade/engine'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { KeyUse } from './declared-keys-policy.js'

export interface Script {
  readonly sha: string
  /** The source, decoded as latin1. */
  readonly source: string
  /** The source without its `#!lua` shebang line. */
  readonly body: string
  /** The flags in the shebang line, or `undefined` if there is no shebang. */
  readonly flags: readonly string[] | undefined
  /**
   * Whether the script uses only its declared keys, according to static analysis (`keyUseOf`). Computed on first use,
   * and only in a cluster.
   */
  keyUse?: KeyUse
  /** The commands that the script calls, with `''` for a computed name. Found on first use by client tracking. */
  calls?: readonly string[]
  /** The number of runs in the current second, for `KeySampler`. */
  readonly runs: { sinceMs: number; count: number }
}

export const shaLength = 40
const scriptsMax = 10_000
const bytesMax = 32 * 1024 * 1024
const sourceBytesMax = 8 * 1024 * 1024
const knownFlags = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys']

export const sha1Of = (text: string): string => createHash('sha1').update(text, 'latin1').digest('hex')

/**
 * Hashes a script and parses its shebang. Throws a `RangeError` if the source is too long or the shebang is invalid.
 */
export function scriptOf(source: string): Script {
  if (source.length > sourceBytesMax)
    throw new LimitError(`a script must have at most ${sourceBytesMax} bytes, got ${source.length}`)
  const sha = sha1Of(source)
  const runs = { sinceMs: 0, count: 0 }
  if (!source.startsWith('#!')) return { sha, source, body: source, flags: undefined, runs }
  const end = source.indexOf('\n')
  if (end < 0 || end > 1024) throw new RangeError('Invalid script shebang')
  const [engine, ...options] = source.slice(0, end).trim().split(/\s+/)
  if (engine !== '#!lua') throw new RangeError(`Unexpected engine in script shebang: ${engine}`)
  const flags = options.flatMap((option) => {
    if (!option.startsWith('flags=')) throw new RangeError(`Unknown lua shebang option: ${option}`)
    return option === 'flags=' ? [] : option.slice('flags='.length).split(',')
  })
  const unknown = flags.find((flag) => !knownFlags.includes(flag))
  if (unknown !== undefined) throw new RangeError(`Unexpected flag in script shebang: ${unknown}`)
  return { sha, source, body: source.slice(end), flags, runs }
}

/**
 * A node's in-memory cache of scripts, indexed by SHA-1 and by source. When the cache is full, it evicts the oldest
 * scripts, those from EVAL before those from SCRIPT LOAD.
 */
export class ScriptCache {
  readonly bySha = new Map<string, Script>()
  readonly bySource = new Map<string, Script>()
  /** Scripts that have used undeclared keys of other partitions, and therefore run as transactions. */
  readonly spanning = new Set<Script>()
  bytes = 0
  readonly #evictFirst = new Set<Script>()
  /**
   * Direct-mapped cache of the scripts that `named` has found, indexed by a hash of the first digits of their SHA-1.
   */
  readonly #recent = new Array<Script | undefined>(1024).fill(undefined)

  /** Finds the script that an EVALSHA names, usually without allocating a string. */
  named(args: CommandArguments): Script | undefined {
    if (args.length(1) !== shaLength) return undefined
    let hash = 0
    for (let i = 0; i < 4; i++) hash = 31 * hash + args.bytes[args.start(1) + i]!
    const cell = hash % this.#recent.length
    const recent = this.#recent[cell]
    if (recent === undefined || !args.is(1, recent.sha)) this.#recent[cell] = this.bySha.get(args.text(1).toLowerCase())
    return this.#recent[cell]
  }

  add(script: Script, isLoaded: boolean): void {
    const known = this.bySha.get(script.sha)
    if (known !== undefined) {
      if (isLoaded) this.#evictFirst.delete(known)
      return
    }
    this.bytes += script.source.length
    while (this.bySha.size >= scriptsMax || this.bytes > bytesMax) {
      const [oldest] = this.#evictFirst.size > 0 ? this.#evictFirst : this.bySha.values()
      this.bySha.delete(oldest!.sha)
      this.bySource.delete(oldest!.source)
      this.#evictFirst.delete(oldest!)
      this.spanning.delete(oldest!)
      this.#recent.fill(undefined)
      this.bytes -= oldest!.source.length
    }
    this.bySha.set(script.sha, script)
    this.bySource.set(script.source, script)
    if (!isLoaded) this.#evictFirst.add(script)
  }
}
