import { useId, useRef, useState } from 'preact/hooks'
import { ErrorNotice } from './card.js'

interface ConfirmProps {
  label: string
  variant?: 'danger' | 'primary'
  question: string
  consequence: string
  action: () => Promise<unknown>
}

/** A button that asks for confirmation before it runs a destructive action. */
export function ConfirmButton({ label, variant = 'danger', question, consequence, action }: ConfirmProps) {
  const dialog = useRef<HTMLDialogElement>(null)
  const id = useId()
  const [error, setError] = useState<string>()
  const close = () => dialog.current?.close()
  return (
    <>
      <button type="button" class={variant} onClick={() => dialog.current!.showModal()}>
        {label}
      </button>
      <dialog ref={dialog} aria-label={question} aria-describedby={id} onClose={() => setError(undefined)}>
        <div class="stack">
          <h2>{question}</h2>
          <p id={id}>{consequence}</p>
          <ErrorNotice text={error} />
          <div class="row">
            <button type="button" onClick={close}>
              Cancel
            </button>
            <button
              type="button"
              class="primary bad"
              onClick={() => action().then(close, ({ message }) => setError(message))}
            >
              {label}
            </button>
          </div>
        </div>
      </dialog>
    </>
  )
}
