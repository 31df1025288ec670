import { useLateOutcomes } from '../use-request.js'
import { VisibleText } from './visible-text.js'

/** Reports the actions that ended after the user had left them, until the user dismisses them. */
export function LateOutcomes() {
  const outcomes = useLateOutcomes()
  const dismiss = (index: number) => {
    outcomes.value = outcomes.value.toSpliced(index, 1)
  }
  return outcomes.value.map(({ text, isError }, index) => (
    <div key={index} class={`notice row spread ${isError ? 'bad' : 'good'}`} role="alert">
      <VisibleText text={text} />
      <button type="button" onClick={() => dismiss(index)}>
        Dismiss
      </button>
    </div>
  ))
}
