import type { HistoryWrite } from '../../port/history-journal.js'
import type { Now } from '../../port/now.js'
import type { CommandView } from '../journal/command-view.js'
import { keyText } from '../journal/pending-writes.js'
import { type AttemptId, readResult } from '../journal/transaction-format.js'
import type { StepSender } from './step-sender.js'

const timeoutMs = 5000

/**
 * Implements `HistoryJournal.appendHistory`. The step that commits the writes has only their id. If it is forwarded to a
 * new leader, or runs after its timeout, it finds no writes, and so cannot put an old state behind a newer one.
 */
export class HistoryAppends {
  readonly #steps: StepSender
  readonly #leadsSince: (partition: number) => number
  readonly #pending = new Map<string, { readonly term: number; readonly writes: readonly HistoryWrite[] }>()

  constructor(steps: StepSender, leadsSince: (partition: number) => number) {
    this.#steps = steps
    this.#leadsSince = leadsSince
  }

  append(
    partition: number,
    term: number,
    writes: readonly HistoryWrite[],
    now: Now,
    done: (isCommitted: boolean) => void,
  ): void {
    const id = this.#steps.newId()
    const name = keyText(id, 0, id.length)
    this.#pending.set(name, { term, writes })
    this.#steps.now = now
    this.#steps.send(partition, { kind: 'publish', id }, now.monotonicMs + timeoutMs, (outcome, reply) => {
      this.#pending.delete(name)
      done(outcome === 'ok' && readResult(reply).result === 'done')
    })
  }

  /** Runs the `publish` step at the leader. Returns whether it has written. */
  readonly run = (view: CommandView, id: AttemptId): boolean => {
    const pending = this.#pending.get(keyText(id, 0, id.length))
    if (pending?.term !== this.#leadsSince(view.partition) || !view.hasHistory) return false
    view.writeHistory(pending.writes)
    return true
  }
}
