import { type Violation, violations } from './verifier.js'

/** Maximum number of error categories. Further ones are counted as `other`, so that memory stays bounded. */
const errorKindsMax = 64

/** A phase's counters, other than latencies. They include the warm-up. */
export class RunTally {
  readonly errors = new Map<string, number>()
  /** The first error message of each category. */
  readonly errorMessages = new Map<string, string>()
  readonly violations = new Map<Violation, number>(violations.map((violation) => [violation, 0]))
  readonly violationExamples: string[] = []
  errorCount = 0
  violationCount = 0
  /** Reads that found no record. */
  absent = 0
  /** Measured operations that started more than a millisecond after their scheduled time. */
  late = 0
  /** Values that the verifier checked. */
  verified = 0
  disconnects = 0
  /** Time of the reply to the last measured operation. */
  lastMeasuredMs = 0

  error(kind: string, message: string, count = 1): void {
    const countedKind = this.errors.has(kind) || this.errors.size < errorKindsMax ? kind : 'other'
    this.errors.set(countedKind, (this.errors.get(countedKind) ?? 0) + count)
    if (!this.errorMessages.has(countedKind)) this.errorMessages.set(countedKind, message)
    this.errorCount += count
  }

  violation(violation: Violation, describe: () => string): void {
    this.violations.set(violation, this.violations.get(violation)! + 1)
    this.violationCount++
    if (this.violationExamples.length < 10) this.violationExamples.push(`${violation}: ${describe()}`)
  }
}
