import type { LogLine } from '../../log.js'
import type { Warning } from './update.js'
import { adviceByEvent, generalAdvice } from './warning-advice.js'

const warningsMax = 20
const detailsCharsMax = 300

/** Keeps the most recent distinct log warnings for the admin page, each with advice and a repeat count. */
export class RecentWarnings {
  /** Distinct warnings, oldest first. `peerId` identifies the peer that a warning is about. */
  readonly #warnings = new Map<string, Warning & { peerId: unknown }>()

  add({ level, time, event, msg, err, pid: _pid, component: _component, stack: _stack, ...fields }: LogLine): void {
    const name = `${event ?? msg}${fields.verdict === undefined ? '' : ` ${fields.verdict}`}`
    // Ignore peers that connect and close without sending anything, as `caskade doctor` and health checks do.
    if (name === 'peer-refused' && fields.reason === 'the other side has closed the connection') return
    const match = adviceByEvent.find(([pattern]) =>
      pattern.test(`${name}${level === 'error' && fields.code ? ` ${fields.code}` : ''}`),
    )
    // Keep events that have advice at any log level, because the cluster logs most of its events as `info`.
    if ((match === undefined && !['warn', 'error', 'fatal'].includes(level)) || 'suppressed' in fields) return
    const [, text = msg ?? name, advice = generalAdvice] = match ?? []
    const peerId = fields.node ?? fields.peer
    const key = `${text} ${peerId}`
    const times = (this.#warnings.get(key)?.times ?? 0) + 1
    const details = `${name} ${JSON.stringify({ ...fields, error: err?.message })}`.slice(0, detailsCharsMax)
    const isError = level === 'error' || level === 'fatal'
    this.#warnings.delete(key)
    this.#warnings.set(key, { at: Date.parse(time), times, isError, text, advice, details, peerId })
    if (this.#warnings.size > warningsMax) this.#warnings.delete(this.#warnings.keys().next().value!)
  }

  list(numberOf: (id: unknown) => number | undefined): Warning[] {
    return Array.from(this.#warnings.values(), ({ peerId, ...warning }) => ({
      ...warning,
      text: warning.text.replace('{node}', () => `node ${numberOf(peerId) ?? peerId}`),
    }))
  }
}
