import type { ClusterReport, TaskReport } from '../../admin/cluster-schema.js'
import { taskCells, taskColumns } from '../../admin/task-text.js'
import { Table } from '../output/table.js'
import { printable } from '../output/terminal-text.js'

type NodeTasks = Pick<ClusterReport['nodes'][number], 'node' | 'state' | 'tasks'>

/**
 * Whether `caskade status` lists a background task without `--all-tasks`. A task that has recovered from a failure
 * stays listed, because the metrics count failures but do not show their messages.
 */
const runsOrHasFailed = ({ state, failures }: TaskReport): boolean => state !== 'idle' || failures > 0

/**
 * Formats the table of background tasks for `caskade status`: first those of the responding node, then those of the
 * other live nodes. Returns an empty string if there are no rows.
 */
export function tasksText(
  { tasks = [], clockMs }: { tasks?: TaskReport[]; clockMs: number },
  { node: self, nodes }: { node: number; nodes: readonly NodeTasks[] },
  showsAll: boolean,
): string {
  const rowsOf = (reports: readonly TaskReport[], suffix: string): string[][] =>
    reports
      .filter((task) => showsAll || runsOrHasFailed(task))
      .map((task) =>
        taskCells(task, clockMs)
          .with(0, task.name + suffix)
          .map(printable),
      )
  const others = nodes.filter(({ node, state }) => node !== self && state === 'alive')
  const rows = [...rowsOf(tasks, ''), ...others.flatMap((each) => rowsOf(each.tasks ?? [], ` at node ${each.node}`))]
  if (rows.length === 0) return ''
  const columns = taskColumns.map((title) => ({ title: title.toUpperCase() }))
  const table = new Table(columns, Number.POSITIVE_INFINITY)
  table.fit(rows)
  return `\n${table.header()}${table.rows(rows)}`
}
