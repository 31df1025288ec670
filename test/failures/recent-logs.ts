import type { ChildProcess } from 'node:child_process'
import { subscribe } from 'node:diagnostics_channel'
import type { Readable } from 'node:stream'

/* Collects what child processes print, and what nodes in this process log from the level `info` on, also silent ones. */

const logsMax = 100
const logCharsMax = 200_000

/** The end of each log, by the name of its file. The one that has grown last comes last. */
export const recentLogs = new Map<string, { title: string; text: string }>()

function append(name: string, title: string, more: string): void {
  const text = (recentLogs.get(name)?.text ?? '') + more
  recentLogs.delete(name)
  recentLogs.set(name, { title, text: text.length > 2 * logCharsMax ? text.slice(-logCharsMax) : text })
  if (recentLogs.size > logsMax) recentLogs.delete(recentLogs.keys().next().value!)
}

/** A listener for `data` would take the output away from a test that reads it later. */
function tap(stream: Readable, { pid, spawnargs }: ChildProcess): void {
  const push = stream.push.bind(stream)
  const title = spawnargs.join(' ')
  stream.push = (chunk, encoding) => {
    if (chunk !== null) append(`process-${pid}.log`, title, String(chunk))
    return push(chunk, encoding)
  }
}

subscribe('child_process', (message) => {
  const child = (message as { process: ChildProcess }).process
  child.once('spawn', () => {
    for (const stream of [child.stdout, child.stderr]) if (stream) tap(stream, child)
  })
})

const loggerNumbers = new WeakMap<object, number>()
let loggers = 0

subscribe('tracing:pino_asJson:end', (message) => {
  const { instance, result } = message as { instance: object; result: string }
  if (!loggerNumbers.has(instance)) loggerNumbers.set(instance, ++loggers)
  append(`node-${loggerNumbers.get(instance)}.log`, 'a node in the process of the test', result)
})
