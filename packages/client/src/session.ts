/**
 * Tracks the versions that one user has written and read, to provide read-your-writes and monotonic reads. Pass it as
 * the `session` option of each call. Any replica that has caught up with the session can then serve its reads.
 * @example
 * ```ts
 * import { Session } from '@caskade/client'
 *
 * const session = new Session()
 * await client.write([{ type: 'put', key: 'cart:1', value: 'book' }], { session })
 * console.log(await client.get('cart:1', { session }))
 * ```
 */
export class Session {
  /**
   * The version from the session token given to the constructor. It applies to every hash slot without an entry in
   * `#bySlot`.
   */
  readonly #initialVersion: number
  readonly #bySlot = new Map<number, number>()
  #latest: number

  /**
   * Starts a new session, or continues an earlier one from its `token`, even in another process.
   * @throws `TypeError` if `token` is not a session token.
   */
  constructor(token = '0') {
    this.#initialVersion = this.#latest = /^[0-9a-z]+$/.test(token) ? Number.parseInt(token, 36) : Number.NaN
    if (typeof token !== 'string' || !Number.isSafeInteger(this.#initialVersion))
      throw new TypeError('invalid session token: pass the token of a Session unchanged')
  }

  /** A short alphanumeric string that encodes the latest version this session has seen. Pass it to `new Session`. */
  get token(): string {
    return this.#latest.toString(36)
  }

  /** Returns the version that a replica must have reached to serve this session's reads of a hash slot. */
  since(slot: number): number {
    return this.#bySlot.get(slot) ?? this.#initialVersion
  }

  /** Records that the session has read or written `version` in a hash slot. The client calls this for each response. */
  saw(slot: number, version: number): void {
    if (version > this.since(slot)) this.#bySlot.set(slot, version)
    this.#latest = Math.max(this.#latest, version)
  }
}
