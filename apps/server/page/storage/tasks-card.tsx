import type { TaskReport } from '../../src/admin/cluster-schema.js'
import { taskCells, taskColumns } from '../../src/admin/task-text.js'
import { Card } from '../parts/card.js'
import { VisibleText } from '../parts/visible-text.js'

export function TasksCard({ tasks, at }: { tasks: TaskReport[]; at: number }) {
  return (
    <Card title="Background tasks" hint="What the node does besides serving clients. A task that fails tries again.">
      <table>
        <thead>
          <tr>
            {taskColumns.map((title) => (
              <th key={title}>{title}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {tasks.map((task) => (
            <tr key={task.name}>
              {taskCells(task, at).map((text, i) =>
                i === 0 ? (
                  <th key={taskColumns[i]}>{text}</th>
                ) : (
                  <td key={taskColumns[i]}>
                    <VisibleText text={text} />
                  </td>
                ),
              )}
            </tr>
          ))}
        </tbody>
      </table>
    </Card>
  )
}
