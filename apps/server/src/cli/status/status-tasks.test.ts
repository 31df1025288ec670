import { expect, test } from 'vitest'
import type { TaskReport } from '../../admin/cluster-schema.js'
import { tasksText } from './status-tasks.js'

const idle: TaskReport = { name: 'collector', state: 'idle', done: 5, total: 0, succeededAt: 1, failures: 0 }
const notable: TaskReport[] = [
  { ...idle, name: 'scrub', state: 'running' },
  { ...idle, name: 'evictor', state: 'failing', failures: 1 },
  { ...idle, name: 'trimmer', failures: 1 },
]

function textOf(tasks: TaskReport[], showsAll: boolean): string {
  const nodes = (['alive', 'alive', 'dead'] as const).map((state, i) => ({ node: i + 1, state, tasks }))
  return tasksText({ tasks, clockMs: 2 }, { node: 1, nodes }, showsAll)
}

test.each([
  [false, ['scrub', 'evictor', 'trimmer']],
  [true, ['collector', 'scrub', 'evictor', 'trimmer']],
])('with --all-tasks=%s, status lists %j for each live node', (showsAll, names) => {
  const listed = textOf([idle, ...notable], showsAll).match(/^\S+( at node \d)?/gm)
  expect(listed).toEqual(['TASK', ...names, ...names.map((name) => `${name} at node 2`)])
})

test('status has no task table if nothing runs or has failed', () => {
  expect(textOf([idle], false)).toBe('')
})
