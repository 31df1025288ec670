import { readFileSync } from 'node:fs'
import type { Location } from '@stryker-mutator/api/core'

/** What Stryker's processes need to know of a run. They work in the copy of the checkout, and read it from `jobFile`. */
export interface StrykerJob {
  /** The ids of the mutants, in the order in which to try them. */
  readonly order: readonly string[]
  /** The compiled test files for each mutated file, nearest first. */
  readonly tests: Readonly<Record<string, readonly string[]>>
  /** The time that the tests of one mutant may take together, in milliseconds. */
  readonly testMsMax: number
}

export const jobFile = 'stryker-job.json'

export const readJob = (): StrykerJob => JSON.parse(readFileSync(jobFile, 'utf8'))

/** Identifies a mutant across Stryker's processes. Stryker's own ids depend on which code it instruments. */
export const mutantId = (compiled: string, { start, end }: Location, replacement: string): string =>
  `${compiled}:${start.line}:${start.column}-${end.line}:${end.column} ${replacement}`
