const listenersBySignal = new WeakMap<AbortSignal, Set<() => void>>()

function notify({ target }: Event): void {
  for (const listener of listenersBySignal.get(target as AbortSignal)!) listener()
}

/**
 * Calls `listener` when the signal aborts, and returns a function that removes it. Any number of them share one event
 * listener, because Node warns about more than ten, and takes linear time to add or remove each.
 */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal === undefined) return () => {}
  const listeners = listenersBySignal.get(signal) ?? new Set()
  listenersBySignal.set(signal, listeners)
  if (listeners.size === 0) signal.addEventListener('abort', notify)
  listeners.add(listener)
  return () => {
    if (listeners.delete(listener) && listeners.size === 0) signal.removeEventListener('abort', notify)
  }
}
