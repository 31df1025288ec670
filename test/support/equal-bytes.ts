import { expect } from 'vitest'

/** vitest compares bytes one by one as properties, which takes seconds for a MiB. It still decides all other cases. */
function haveEqualBytes(a: unknown, b: unknown): true | undefined {
  const areBytes = a instanceof Uint8Array && b instanceof Uint8Array && a.constructor === b.constructor
  return (areBytes && Buffer.compare(a, b) === 0) || undefined
}

expect.addEqualityTesters([haveEqualBytes])
