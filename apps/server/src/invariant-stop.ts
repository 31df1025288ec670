import { isProcessDedicated, onBrokenInvariant } from '@caskade/engine/internal'
import type { LogEvent } from './log/event-log.js'

/**
 * Stops the node when an invariant breaks anywhere in its process, also if a `catch` block hides the error. Returns a
 * function that ends the watch.
 *
 * `caskade server` exits before another line runs, which its files survive like a `kill -9`. Inside another program,
 * `halt` must stop the node, and the error becomes an uncaught exception.
 */
export function stopOnBrokenInvariant(log: LogEvent, halt: () => Promise<void>): () => void {
  const endWatch = onBrokenInvariant((error) => {
    endWatch()
    log('invariant-broken', { err: error })
    if (isProcessDedicated()) {
      // The log may be a file, or switched off.
      console.error(`caskade: ${error.message}`)
      process.exit(1)
    }
    halt().catch((failure: unknown) => log('close-failed', { err: failure }))
    process.nextTick(() => {
      throw error
    })
  })
  return endWatch
}
