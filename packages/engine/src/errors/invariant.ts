import { CaskadeError } from './errors.js'

/**
 * The code has reached a state that its design excludes, so it has a bug. The code is `CASKADE_INTERNAL`. Never retry
 * after this error, and never treat it as a fault of the disk, a peer or the client.
 */
export class InvariantError extends CaskadeError {
  override readonly name = 'InvariantError'
  /** The rule that was broken, with the values that broke it. */
  readonly rule: string

  constructor(rule: string) {
    super('CASKADE_INTERNAL', `broken invariant: ${rule}. This is a bug in Caskade: please report it with this message`)
    this.rule = rule
  }
}

type Value = number | string | boolean | undefined

const listeners = new Set<(error: InvariantError) => void>()

/**
 * Calls `listener` for each invariant that breaks in this thread, before the error is thrown, so that no `catch` block
 * can hide it. Returns a function that removes the listener.
 */
export function onBrokenInvariant(listener: (error: InvariantError) => void): () => void {
  listeners.add(listener)
  return () => void listeners.delete(listener)
}

/** Creates the error for a broken rule, and reports it to the listeners. */
export function brokenInvariant(rule: string): InvariantError {
  const error = new InvariantError(rule)
  for (const listener of [...listeners]) listener(error)
  return error
}

/**
 * Throws an `InvariantError` unless `holds`. Call it before the state changes. Data from disks, peers and clients must
 * never be able to break the rule: reject such input earlier, with its ordinary error.
 *
 * The values replace the `%s` in `rule` only if the check fails, so a check that passes allocates nothing. They appear
 * in logs, so they must not be keys or values of users.
 *
 * For example: `invariant(commit <= last, 'commit index %s must not exceed the last entry %s', commit, last)`.
 */
export function invariant(holds: boolean, rule: string, a?: Value, b?: Value, c?: Value, d?: Value): asserts holds {
  if (!holds) fail(rule, [a, b, c, d])
}

function fail(rule: string, values: Value[]): never {
  throw brokenInvariant(rule.replaceAll('%s', () => String(values.shift())))
}
