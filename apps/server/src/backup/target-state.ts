import type { BackupState } from '@caskade/backup/internal'
import type { LocalMember } from '../routing/member/local-member.js'

/** A status report of a continuous backup. A runner of release 0.6.0 sends only the two times while all is well. */
export type TargetReport = Pick<BackupState, 'restorableAt' | 'provenAt'> & Partial<BackupState>

const problemsMax = 10
const reasonLengthMax = 1000

const reasonOf = (value: unknown): string => String(value).slice(0, reasonLengthMax)
const isTime = (value: unknown): boolean => typeof value === 'number' && !Number.isNaN(new Date(value).getTime())

/**
 * Holds the latest status that `caskade backup run` has reported to any node. That process reports every few seconds,
 * so the status is kept only in memory.
 */
export class TargetState {
  reported: BackupState = { restorableAt: 0, provenAt: 0, problems: [], failures: 0 }
  readonly #localMember: LocalMember | undefined

  constructor(localMember?: LocalMember) {
    this.#localMember = localMember
    localMember?.peers.handlers.set('backup-target', (report: TargetReport) => this.#adopt(report))
  }

  /** Stores a client's report and forwards it to the other nodes. Throws a `RangeError` if the report is malformed. */
  async report(report: TargetReport): Promise<void> {
    const {
      restorableAt,
      provenAt,
      multiMasterAt = 0,
      unreachableNodes = 0,
      problems = [],
      failures = 0,
      lastFailure,
    } = report
    const isValid =
      [restorableAt, provenAt, multiMasterAt, lastFailure ? lastFailure.at : 0].every(isTime) &&
      Array.isArray(problems) &&
      [failures, unreachableNodes].every((count) => Number.isSafeInteger(count) && count >= 0)
    if (!isValid) throw new RangeError('the backup status report is malformed')
    this.#adopt(report)
    await this.#localMember?.peers.callOthers({ about: 'backup-target', ...this.reported })
  }

  #adopt(report: TargetReport): true {
    const { restorableAt, provenAt, multiMasterAt, unreachableNodes, problems = [], failures = 0, lastFailure } = report
    const last = lastFailure && { lastFailure: { at: lastFailure.at, reason: reasonOf(lastFailure.reason) } }
    this.reported = {
      restorableAt,
      provenAt,
      ...(multiMasterAt !== undefined && { multiMasterAt }),
      ...(unreachableNodes !== undefined && { unreachableNodes }),
      problems: problems.slice(0, problemsMax).map(reasonOf),
      failures,
      ...last,
    }
    return true
  }
}
