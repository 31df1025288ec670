import { InvariantError } from '../errors/invariant.js'
import { takeBrokenInvariants } from './broken-invariants.js'

/** Takes the invariants that have broken, like `takeBrokenInvariants`, and returns their rules. */
export const takeBrokenRules = (): string[] => takeBrokenInvariants().map(({ rule }) => rule)

/** Runs `check`, and returns the rule of the `InvariantError` that it throws, or `undefined` if it passes. */
export function ruleBrokenBy(check: () => unknown): string | undefined {
  try {
    check()
    return undefined
  } catch (error) {
    if (!(error instanceof InvariantError)) throw error
    takeBrokenInvariants()
    return error.rule
  }
}
