import { CaskadeError } from '@caskade/engine'

const limitMs = 60_000
/** A slow function gets at least this many attempts. */
const conflictsMin = 10

/** The way out for each call that retries after a conflict. */
const advice = {
  'embedded update': 'pass a synchronous function, which must not write the key itself',
  'embedded transaction': 'use atomic(), or await nothing but the reads of tx, and write only through tx',
  update: 'make its function faster, and do not write the key in it. For a hot key, use INCR or a script',
  transaction: 'read fewer keys, and write only through tx. For hot keys, use a script',
  expire: 'pass the ttl with the writes of the key',
}

/** Counts the conflicts of one call, and ends its retries after a minute of them. */
export class Conflicts {
  count = 0
  readonly #call: keyof typeof advice
  #sinceMs: number | undefined

  constructor(call: keyof typeof advice) {
    this.#call = call
  }

  /** @throws `CASKADE_TOO_MANY_CONFLICTS` instead of allowing a further attempt. */
  add(): void {
    const nowMs = performance.now()
    this.#sinceMs ??= nowMs
    if (++this.count < conflictsMin || nowMs - this.#sinceMs < limitMs) return
    throw new CaskadeError(
      'CASKADE_TOO_MANY_CONFLICTS',
      `${this.#call.replace('embedded ', '')}() wrote nothing, because other writes conflicted with all its ` +
        `${this.count} attempts, for over a minute: ${advice[this.#call]}`,
    )
  }

  /** Restarts the minute, after the call has waited for earlier ones. */
  restart(): void {
    this.#sinceMs = undefined
  }
}
