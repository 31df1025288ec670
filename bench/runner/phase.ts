import { fork } from 'node:child_process'
import { once } from 'node:events'
import { endWithBench } from './clean-up.js'

export type PhaseMessage<Row> = { row: Row } | { failure: string | null }

/**
 * Calls the function `phase` of the module at a URL in a new process, so that memory and compiled code are its own, and
 * collects what it yields. The process is then killed: a store that is still open stays on disk as after a crash.
 * With `cgroup`, the process starts in that directory's cgroup.
 */
export async function runPhase<Request, Row>(
  url: string,
  request: Request,
  execArgv: string[] = [],
  cgroup?: string,
): Promise<Row[]> {
  const entry = new URL('phase-process-main.js', import.meta.url)
  const enter = ['-c', 'echo $$ >"$0/cgroup.procs" && exec "$@"', `${cgroup}`, process.execPath, ...execArgv]
  const options = cgroup === undefined ? { execArgv } : { execPath: '/bin/sh', execArgv: enter }
  const child = endWithBench(fork(entry, [url, JSON.stringify(request)], options))
  const rows: Row[] = []
  let failure: string | null = 'its process ended early'
  child.on('message', (message: PhaseMessage<Row>) => {
    if ('row' in message) rows.push(message.row)
    else failure = message.failure
  })
  await once(child, 'close')
  if (failure !== null) throw new Error(failure, { cause: request })
  return rows
}
