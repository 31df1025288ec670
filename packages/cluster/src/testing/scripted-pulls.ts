import type { DeletedValueRemover, PullFindings } from '../multi-master/convergence/deleted-value-remover.js'
import { PullScheduler, type PullSource } from '../multi-master/convergence/pull-scheduler.js'
import type { ReplicaRig } from './replica-rig.js'

interface OpenPull {
  readonly text: string
  readonly done: (isComplete: boolean) => void
  readonly findings: PullFindings | undefined
}

/** A `PullScheduler` that only notes its pulls. The test says how they end. */
export class ScriptedPulls extends PullScheduler {
  readonly #open: OpenPull[] = []

  constructor({ deps, trees }: ReplicaRig) {
    super(deps, trees, {} as DeletedValueRemover, () => true, 0)
  }

  /** The purpose, partition and sources of each pull that has not ended. */
  get open(): string[] {
    return this.#open.map(({ text }) => text)
  }

  override pull(
    partition: number,
    from: readonly PullSource[],
    purpose: string,
    done: OpenPull['done'],
    findings?: PullFindings,
  ): void {
    this.#open.push({ text: `${purpose} ${partition} from ${from.map(({ member }) => member)}`, done, findings })
  }

  /** Ends all open pulls, after `find` has added to their findings. */
  end(isComplete: boolean, find?: (findings: PullFindings) => unknown): void {
    for (const { done, findings } of this.#open.splice(0)) {
      find?.(findings!)
      done(isComplete)
    }
  }
}
