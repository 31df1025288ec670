import { useId, useRef } from 'preact/hooks'
import { useAction } from '../use-request.js'
import { Button } from './button.js'
import { ErrorNotice } from './card.js'

interface ConfirmProps {
  label: string
  variant?: 'danger' | 'primary'
  /** The action as an imperative, such as "Delete user:1". */
  title: string
  consequence: string
  /** Resolves with a description of the outcome, which `onDone` gets. */
  action: () => Promise<string>
  onDone?: (outcome: string) => void
  /** Returns true if the caller shows this error itself, which closes the dialog. */
  takesError?: (error: Error) => boolean
}

/** A button that asks for confirmation. Once confirmed, the action cannot be cancelled, so the dialog waits for it. */
export function ConfirmButton(props: ConfirmProps) {
  const { label, variant = 'danger', title, consequence, action, onDone, takesError } = props
  const dialog = useRef<HTMLDialogElement>(null)
  const id = useId()
  const { isPending, error, run, clearError } = useAction(title)
  const close = () => dialog.current!.close()
  const succeed = (outcome: string): void => {
    close()
    onDone?.(outcome)
  }
  const confirm = () => run(action, succeed, (failure) => takesError?.(failure) && close())
  return (
    <>
      <button type="button" class={variant} onClick={() => dialog.current!.showModal()}>
        {label}
      </button>
      <dialog
        ref={dialog}
        aria-label={`${title}?`}
        aria-describedby={id}
        onCancel={(event) => isPending && event.preventDefault()}
        // A browser closes the dialog at the second Escape, even if that is prevented.
        onClose={() => (isPending ? dialog.current?.showModal() : clearError())}
      >
        <div class="stack">
          <h2>{title}?</h2>
          <p id={id}>{consequence}</p>
          <ErrorNotice text={error} />
          {isPending && (
            <p class="notice" role="status">
              Waiting for the node. This can no longer be cancelled.
            </p>
          )}
          <div class="row">
            <Button isDisabled={isPending} onClick={close}>
              {error === undefined ? 'Cancel' : 'Close'}
            </Button>
            <Button class="primary bad" isDisabled={isPending} onClick={confirm}>
              {label}
            </Button>
          </div>
        </div>
      </dialog>
    </>
  )
}
