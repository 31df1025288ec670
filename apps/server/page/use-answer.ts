import { useEffect, useRef, useState } from 'preact/hooks'

export interface Answer<T> {
  value?: T
  error?: string
}

/** Asks again whenever an input changes. The last answer stays until a newer one comes. */
export function useAnswer<T>(ask: () => Promise<T>, inputs: unknown[]): Answer<T> {
  const [answer, setAnswer] = useState<Answer<T>>({})
  const { current: numbers } = useRef({ asked: 0, shown: 0 })
  useEffect(() => {
    const number = ++numbers.asked
    const show = (next: Answer<T>) => {
      if (number < numbers.shown) return
      numbers.shown = number
      setAnswer(next)
    }
    ask().then(
      (value) => show({ value }),
      (error: Error) => show({ error: error.message }),
    )
  }, inputs)
  return answer
}
