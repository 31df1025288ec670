/** What a user has written and read. Reads of the session never go back behind it. */
export class Session {
  /** Of all slots. */
  readonly #initialVersion: number
  readonly #bySlot = new Map<number, number>()
  #latest: number

  /** `token`: of an earlier session, perhaps of another process. */
  constructor(token = '0') {
    this.#initialVersion = this.#latest = /^[0-9a-z]+$/.test(token) ? Number.parseInt(token, 36) : Number.NaN
    if (typeof token !== 'string' || !Number.isSafeInteger(this.#initialVersion))
      throw new TypeError('this is not the token of a session')
  }

  get token(): string {
    return this.#latest.toString(36)
  }

  /** An owner must have the partition up to this version to answer. */
  since(slot: number): number {
    return this.#bySlot.get(slot) ?? this.#initialVersion
  }

  saw(slot: number, version: number): void {
    if (version > this.since(slot)) this.#bySlot.set(slot, version)
    this.#latest = Math.max(this.#latest, version)
  }
}
