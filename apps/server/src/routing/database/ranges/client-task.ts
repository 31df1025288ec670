import type { TaskRound, Tasks } from '@caskade/engine/internal'

/**
 * Runs a client's key count or bulk deletion as a task that is visible in the node's status, and resolves to the number
 * of keys processed. An error is thrown to the caller but hidden from the task scheduler. The task is never retried, so
 * the status would otherwise keep showing it as `failing`.
 */
export async function asClientTask(
  tasks: Tasks,
  name: 'count' | 'clear',
  run: (round: TaskRound) => Promise<void>,
): Promise<number> {
  let done!: Promise<number>
  await tasks.runOnce(name, 'full', async (round) => {
    done = run(round).then(() => round.done)
    await done.catch(() => {})
  })
  return done
}
