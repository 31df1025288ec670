import { useLayoutEffect, useState } from 'preact/hooks'

/** State that outlives the components that show it. */
export class Shared<T> {
  readonly listeners = new Set<() => void>()
  #value: T

  constructor(value: T) {
    this.#value = value
  }

  get value(): T {
    return this.#value
  }

  set value(value: T) {
    this.#value = value
    for (const listener of this.listeners) listener()
  }
}

/** Returns the current value, and renders the component again when it changes. */
export function useShared<T>(shared: Shared<T>): T {
  const [, setCount] = useState(0)
  useLayoutEffect(() => {
    const listener = () => setCount((count) => count + 1)
    shared.listeners.add(listener)
    return () => void shared.listeners.delete(listener)
  }, [shared])
  return shared.value
}

const kept = new Map<string, Shared<unknown>>()

/** Returns the state of a view that is kept under this name until the session ends, so that Back finds it again. */
export function useKept<T>(name: string, initial: T): Shared<T> {
  if (!kept.has(name)) kept.set(name, new Shared<unknown>(initial))
  const shared = kept.get(name) as Shared<T>
  useShared(shared)
  return shared
}

export const forgetKept = (): void => kept.clear()

/** Whether the browser tab is hidden. Streams are closed meanwhile, so that they cause no load. */
export const isHidden: Shared<boolean> = new Shared(document.hidden)
document.addEventListener('visibilitychange', () => {
  isHidden.value = document.hidden
})
