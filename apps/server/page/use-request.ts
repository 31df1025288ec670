import { useEffect, useRef, useState } from 'preact/hooks'

export interface RequestState<T> {
  value?: T
  error?: string
}

/** Runs `request` again whenever one of `inputs` changes. The last result is kept until a newer one arrives. */
export function useRequest<T>(request: () => Promise<T>, inputs: unknown[]): RequestState<T> {
  const [state, setState] = useState<RequestState<T>>({})
  const { current: sequence } = useRef({ started: 0, shown: 0 })
  useEffect(() => {
    const number = ++sequence.started
    const show = (next: RequestState<T>) => {
      if (number < sequence.shown) return
      sequence.shown = number
      setState(next)
    }
    request().then(
      (value) => show({ value }),
      (error: Error) => show({ error: error.message }),
    )
  }, inputs)
  return state
}
