// Formats background task status for display. The admin page also imports this file, so it must not use Node APIs.
import { bytesText, countText, durationText } from '../number-text.js'
import type { TaskReport } from './cluster-schema.js'

/** A node's background tasks, with the unit in which each counts its progress. See docs/internals/engine/tasks.md. */
export const taskUnits: Readonly<Record<string, 'records' | 'bytes' | undefined>> = {
  collector: 'records',
  evictor: 'records',
  'index-builder': 'records',
  'replica-indexes': 'records',
  'index-readiness': undefined,
  count: 'records',
  clear: 'records',
  'range-subtask': 'records',
  trimmer: 'bytes',
  timelines: undefined,
  'clock-leads': undefined,
  scrub: 'records',
  'file-check': 'bytes',
  compaction: 'bytes',
  'expiry-scan': 'records',
  'expiry-events': 'records',
  'big-keys': 'records',
  'long-records': 'records',
}

export const taskColumns: readonly string[] = ['Task', 'State', 'Progress', 'Last success', 'Last error']

export function taskCells({ name, state, done, total, succeededAt, lastError }: TaskReport, nowMs: number): string[] {
  const ago = (ms: number) => `${durationText(nowMs - ms)} ago`
  const [amount, unit] = taskUnits[name] === 'bytes' ? [bytesText, ''] : [countText, ' records']
  return [
    name,
    state,
    done + total === 0 ? '-' : `${amount(done)}${total > done ? ` of about ${amount(total)}` : ''}${unit}`,
    succeededAt === 0 ? '-' : ago(succeededAt),
    lastError === undefined ? '-' : `${ago(lastError.at)}: ${lastError.message}`,
  ]
}
