interface TextFieldProps {
  label: string
  value: string
  onText: (text: string) => void
  type?: 'password'
  autocomplete?: string
  placeholder?: string
  required?: boolean
}

export const TextField = ({ label, onText, type, ...rest }: TextFieldProps) => (
  <label>
    {label}
    <input
      {...rest}
      {...(type === 'password' ? { type } : { type: 'text' })}
      autocapitalize="off"
      spellcheck={false}
      onInput={({ currentTarget }) => onText(currentTarget.value)}
    />
  </label>
)
