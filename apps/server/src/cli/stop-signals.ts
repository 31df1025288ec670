import { CliError, exitCode } from './exit-code.js'

/** Resolves on the first SIGTERM or SIGINT. Calls `again` on each later one, with how many came before it. */
export function onStopSignal(again: (earlier: number) => void): Promise<void> {
  return new Promise((resolve) => {
    let signals = 0
    const listener = () => {
      if (signals === 0) resolve()
      else again(signals)
      signals++
    }
    process.on('SIGTERM', listener).on('SIGINT', listener)
  })
}

/** Aborts on SIGINT and SIGTERM with this message, so that what was begun can be ended. A second signal ends the process. */
export function stopSignal(message: string): AbortSignal {
  const stopped = new AbortController()
  void onStopSignal(() => process.exit(exitCode.failed)).then(() =>
    stopped.abort(new CliError(exitCode.failed, message)),
  )
  return stopped.signal
}

/**
 * The first process of a container gets only the signals that it handles. This ends it on SIGTERM and SIGINT, as any other
 * process, unless a command has its own handler by then.
 */
export function endOnStopSignals(code: (signal: 'SIGTERM' | 'SIGINT') => number): void {
  // Before those that were added with `once` are gone.
  for (const signal of ['SIGTERM', 'SIGINT'] as const)
    process.prependListener(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(code(signal))
    })
}
