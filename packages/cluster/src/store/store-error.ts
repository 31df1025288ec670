import { type StoreErrorCode, treatmentOf } from './store-error-policy.js'

/** A store error that does not come from the engine, but uses the same codes. */
export class StoreError extends Error {
  override readonly name = 'StoreError'
  readonly code: StoreErrorCode

  constructor(code: StoreErrorCode, message: string) {
    super(message)
    this.code = code
  }
}

/** Returns the code of a storage error that a member survives, or `undefined` for an error that must be rethrown. */
export const storeErrorCode = (error: unknown): StoreErrorCode | undefined =>
  treatmentOf(error) === 'stop' ? undefined : (error as { code: StoreErrorCode }).code

/** Runs `work`, and returns the code of the store error that it throws, if any. Other errors are rethrown. */
export function storeErrorOf(work: () => void): StoreErrorCode | undefined {
  try {
    work()
    return undefined
  } catch (error) {
    const code = storeErrorCode(error)
    if (code === undefined) throw error
    return code
  }
}
