import { type InvariantError, onBrokenInvariant } from '../errors/invariant.js'

/** Bounds the memory of programs that import this module and never take the errors. */
const errorsMax = 100
const errors: InvariantError[] = []
onBrokenInvariant((error) => void (errors.length < errorsMax && errors.push(error)))

/**
 * Returns and forgets the invariants that broke in this thread since the last call. A test that breaks one on purpose
 * must call this, because any that remain fail the test.
 */
export const takeBrokenInvariants = (): InvariantError[] => errors.splice(0)
