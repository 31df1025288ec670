// Background tasks, for people. The admin page imports this file too, so it uses nothing of Node.
import { bytesText, countText, durationText } from '../number-text.js'
import type { TaskReport } from './cluster-schema.js'

/** The tasks of a node, and what their progress counts: docs/engine/tasks.md. */
export const taskUnits: Readonly<Record<string, 'records' | 'bytes' | undefined>> = {
  collector: 'records',
  evictor: 'records',
  'index-builder': 'records',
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
