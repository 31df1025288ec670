import type { ComponentChildren } from 'preact'

interface ButtonProps {
  type?: 'button' | 'submit'
  class?: string
  isDisabled: boolean
  onClick?: () => void
  children: ComponentChildren
}

/** A button that keeps the keyboard's focus while it is disabled, which the attribute `disabled` would drop. */
export const Button = ({ type = 'button', isDisabled, onClick, ...rest }: ButtonProps) => (
  <button
    {...rest}
    type={type}
    aria-disabled={isDisabled}
    onClick={(event) => (isDisabled ? event.preventDefault() : onClick?.())}
  />
)
