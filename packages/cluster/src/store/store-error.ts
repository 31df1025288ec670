/** The errors that a `ReplicaStore` may throw. The codes are the same as the engine's. */
export type StoreErrorCode = 'CASKADE_CORRUPTION' | 'CASKADE_IO' | 'CASKADE_DISK_FULL' | 'CASKADE_READ_ONLY'

/** A store error that does not come from the engine, but uses the same codes. */
export class StoreError extends Error {
  override readonly name = 'StoreError'
  readonly code: StoreErrorCode

  constructor(code: StoreErrorCode, message: string) {
    super(message)
    this.code = code
  }
}

const codes: ReadonlySet<unknown> = new Set<StoreErrorCode>([
  'CASKADE_CORRUPTION',
  'CASKADE_IO',
  'CASKADE_DISK_FULL',
  'CASKADE_READ_ONLY',
])

/** Returns the code of a store error, or `undefined` for any other error, which is a bug and must be rethrown. */
export function storeErrorCode(error: unknown): StoreErrorCode | undefined {
  const code = (error as { code?: unknown } | undefined)?.code
  return codes.has(code) ? (code as StoreErrorCode) : undefined
}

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
