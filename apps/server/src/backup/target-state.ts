import type { Partitions } from '../routing/partitions.js'

/** In milliseconds since the epoch. 0: no runner has told one. */
export interface TargetTimes {
  /** The newest moment that can be restored. */
  readonly restorableAt: number
  /** When `caskade backup verify --restore` has last succeeded. */
  readonly provenAt: number
}

/** What `caskade backup run` has reported to any node. It reports every few seconds, so a node keeps it only in memory. */
export class TargetState {
  times: TargetTimes = { restorableAt: 0, provenAt: 0 }
  readonly #partitions: Partitions | undefined

  constructor(partitions?: Partitions) {
    this.#partitions = partitions
    partitions?.topics.set('backup-target', (times: TargetTimes) => this.#adopt(times))
  }

  async report(times: TargetTimes): Promise<void> {
    this.#adopt(times)
    await this.#partitions?.askOthers({ about: 'backup-target', ...times })
  }

  #adopt({ restorableAt, provenAt }: TargetTimes): true {
    this.times = { restorableAt, provenAt }
    return true
  }
}
