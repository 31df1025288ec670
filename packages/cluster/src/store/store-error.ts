/** The errors that a `ReplicaStore` may throw. The codes are the same as the engine's. */
export type StoreErrorCode = 'CASKADE_CORRUPTION' | 'CASKADE_IO' | 'CASKADE_DISK_FULL' | 'CASKADE_READ_ONLY'

/** Thrown by stores that are not the engine. */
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

/** The code of a store's error. `undefined` for other errors, which are bugs and must be thrown on. */
export function storeErrorCode(error: unknown): StoreErrorCode | undefined {
  const code = (error as { code?: unknown } | undefined)?.code
  return codes.has(code) ? (code as StoreErrorCode) : undefined
}

/** Runs `work`, and returns the code of the store's error that has ended it, if any. Other errors are thrown on. */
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
