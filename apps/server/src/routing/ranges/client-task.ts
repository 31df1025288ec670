import type { TaskRound, Tasks } from '@caskade/engine/internal'

/** Shows a client's request as a task, and resolves to its progress. An error goes only to the client: no retry would end the state `failing`. */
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
