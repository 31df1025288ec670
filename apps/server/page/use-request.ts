// The two ways in which components run requests: `useRequest` reads what they show, and `useAction` does what the user
// has asked for.

import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { type Shared, useKept } from './shared-state.js'

export interface RequestState<T> {
  value?: T
  error?: string
  /** Whether the result is still that of earlier inputs. */
  isPending: boolean
}

/**
 * Runs `request` again whenever one of `inputs` changes. The last result is shown until a newer one arrives. With
 * `kept`, the last value also outlasts errors and the component.
 */
export function useRequest<T>(
  request: () => Promise<T>,
  inputs: unknown[],
  kept?: Shared<T | undefined>,
): RequestState<T> {
  const [result, setResult] = useState<{ number: number; value?: T; error?: string }>({ number: 0 })
  const { current: sequence } = useRef({ started: 0, shown: 0 })
  const number = useMemo(() => ++sequence.started, inputs)
  useEffect(() => {
    const show = (next: { value?: T; error?: string }) => {
      if (number < sequence.shown) return
      sequence.shown = number
      if (kept !== undefined && next.error === undefined) kept.value = next.value
      setResult({ number, ...next })
    }
    request().then(
      (value) => show({ value }),
      (error: Error) => show({ error: error.message }),
    )
  }, [number])
  return { value: kept ? kept.value : result.value, error: result.error, isPending: result.number !== number }
}

export interface Outcome {
  text: string
  isError: boolean
}

/** The outcomes of actions that ended after the user had left them. */
export const useLateOutcomes = (): Shared<Outcome[]> => useKept<Outcome[]>('late outcomes', [])

export interface Action {
  isPending: boolean
  error: string | undefined
  /** Does nothing while an earlier run is pending. `work` describes its outcome, which `onDone` gets. */
  run(work: () => Promise<string>, onDone?: (outcome: string) => void, onError?: (error: Error) => void): void
  clearError(): void
}

/** `title` names the action if it fails after its component has gone. */
export function useAction(title: string): Action {
  const [state, setState] = useState<{ isPending: boolean; error?: string }>({ isPending: false })
  const { current: status } = useRef({ isPending: false, isShown: true })
  const late = useLateOutcomes()
  useLayoutEffect(
    () => () => {
      status.isShown = false
    },
    [],
  )
  const run: Action['run'] = async (work, onDone, onError) => {
    if (status.isPending) return
    status.isPending = true
    setState({ isPending: true })
    const result = await work().catch((error: Error) => error)
    const isError = typeof result !== 'string'
    status.isPending = false
    if (status.isShown) {
      setState({ isPending: false, error: isError ? result.message : undefined })
      if (isError) onError?.(result)
      else onDone?.(result)
    } else if (result !== '')
      late.value = [...late.value, { text: isError ? `${title}: ${result.message}` : result, isError }]
  }
  return {
    isPending: state.isPending,
    error: state.error,
    run,
    clearError: () => setState({ isPending: status.isPending }),
  }
}
