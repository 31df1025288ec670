import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { endWithBench, temporaryDirectory } from '../runner/index.js'
import { cores } from './cores.js'
import { type CoreEvent, sampleMs } from './tail-causes.js'

/** With these flags, Node tells perf the names of JavaScript functions. */
export const traceFlags: string[] = [
  '--perf-basic-prof-only-functions',
  '--no-logfile-per-isolate',
  '--logfile=/dev/null',
]

/** One event in the output of `perf script`. `originMs`: the monotonic time at which `performance.now()` was 0. */
function parseEvent(text: string, nodePid: number, originMs: number): CoreEvent | undefined {
  const [head, ...frames] = text.trim().split('\n')
  const [, pid, tid, core, seconds, name] = /(-?\d+)\/(-?\d+) +\[(\d+)] +([\d.]+): +(\S+)/.exec(head!) ?? []
  const kind = name?.includes('switch') ? 'sleep' : name?.includes('waking') ? 'wake' : 'sample'
  if (kind === 'sample' && Number(core) !== Number(cores.measured)) return undefined
  return {
    kind,
    atMs: 1000 * Number(seconds) - originMs,
    thread: Number(tid) === nodePid ? 'main' : Number(pid) === nodePid ? 'worker' : 'foreign',
    stack: frames.map((frame) => frame.replace(/^\s*\w+ /, '')),
  }
}

/** Records with perf what the core of a node does while `run` runs. Needs the right to trace all processes. */
export async function traceCore(pid: number, run: () => Promise<unknown>): Promise<CoreEvent[]> {
  using directory = temporaryDirectory()
  const file = join(directory.path, 'perf.data')
  const perf = (...args: string[]) =>
    endWithBench(spawn('chrt', ['--idle', '0', 'perf', ...args], { stdio: ['ignore', 'pipe', 'inherit'] }))
  const recorder = perf(
    ...`record -q -N -B --no-bpf-event -m 16M -a -g -k mono -e cpu-clock/period=${sampleMs * 1e6}/`.split(' '),
    ...['-e', 'sched:sched_switch', '--filter', `prev_pid == ${pid} && prev_state & 3`],
    ...['-e', 'sched:sched_waking/max-stack=1/', '--filter', `pid == ${pid}`, '-o', file],
  )
  await delay(2000)
  if (recorder.exitCode !== null) throw new Error('perf cannot record')
  await run()
  recorder.kill('SIGINT')
  await once(recorder, 'exit')

  const originMs = Number(process.hrtime.bigint()) / 1e6 - performance.now()
  const events: CoreEvent[] = []
  let rest = ''
  for await (const chunk of perf('script', '-i', file, '--no-inline', '-F', 'pid,tid,cpu,time,event,ip,sym').stdout) {
    const texts = (rest + chunk).split('\n\n')
    rest = texts.pop()!
    events.push(...texts.flatMap((text) => parseEvent(text, pid, originMs) ?? []))
  }
  return events
}
