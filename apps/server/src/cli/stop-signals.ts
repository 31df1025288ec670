import { CliError, exitCode } from './exit-code.js'

/** Resolves on the first SIGTERM or SIGINT. Calls `again` on each later signal, with the number of earlier signals. */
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

/**
 * Returns a signal that aborts with `message` on SIGINT or SIGTERM, so that the command can clean up. A second SIGINT
 * or SIGTERM exits the process.
 */
export function stopSignal(message: string): AbortSignal {
  const stopped = new AbortController()
  void onStopSignal(() => process.exit(exitCode.failed)).then(() =>
    stopped.abort(new CliError(exitCode.failed, message)),
  )
  return stopped.signal
}

/**
 * Exits on SIGTERM and SIGINT, unless a command has installed its own handler. This is needed because PID 1 in a
 * container receives only the signals that it handles.
 */
export function endOnStopSignals(code: (signal: 'SIGTERM' | 'SIGINT') => number): void {
  // Run before all other listeners, so that `listenerCount` still includes a command's `once` listener, which is
  // removed when it fires.
  for (const signal of ['SIGTERM', 'SIGINT'] as const)
    process.prependListener(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(code(signal))
    })
}
