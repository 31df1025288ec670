import type { TaskStatus } from '@caskade/engine/internal'
import { Counter, Gauge, type Registry } from '@prometheus-io/client'

const metrics: readonly (readonly [name: string, help: string, read: (task: TaskStatus) => number])[] = [
  ['running', '1 while a round of the background task runs.', ({ state }) => Number(state === 'running')],
  [
    'failing',
    '1 while the task has made no progress since its last error.',
    ({ state }) => Number(state === 'failing'),
  ],
  ['progress', 'Records or bytes that the current or last round of the task has processed.', ({ done }) => done],
  ['failures_total', 'Rounds of the task that failed.', ({ failures }) => failures],
  [
    'last_success_timestamp_seconds',
    'When a round of the task last succeeded, in seconds since the epoch; 0 if never.',
    ({ succeededAt }) => succeededAt / 1000,
  ],
  [
    'last_error_timestamp_seconds',
    'When a round of the task last failed, in seconds since the epoch; 0 if never.',
    ({ lastError }) => (lastError?.at ?? 0) / 1000,
  ],
]

export function addTaskMetrics(registers: Registry[], tasks: () => readonly TaskStatus[]): void {
  for (const [name, help, read] of metrics) {
    const metric: Counter<'task'> | Gauge<'task'> = new (name.endsWith('_total') ? Counter : Gauge)({
      name: `caskade_task_${name}`,
      help,
      labelNames: ['task'],
      registers,
      collect() {
        metric.reset()
        for (const task of tasks()) metric.inc({ task: task.name }, read(task))
      },
    })
  }
}
