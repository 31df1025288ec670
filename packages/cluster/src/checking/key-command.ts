/** The value of a key, or `null` if the key is absent. */
export type KeyValue = string | null

/** A command on one key. The comment on each variant gives its result. */
export type KeyCommand =
  /** Reads the key. The result is its value. */
  | { readonly kind: 'get' }
  /** Sets the key. The result is always true. */
  | { readonly kind: 'set'; readonly value: string }
  /** Sets the key only if it is absent, and returns whether it did. */
  | { readonly kind: 'setIfAbsent'; readonly value: string }
  /** Sets the key to `to` only if its value is `from`. The result is whether the key was set. */
  | { readonly kind: 'compareAndSet'; readonly from: KeyValue; readonly to: string }
  /** Deletes the key. The result is whether the key existed. */
  | { readonly kind: 'delete' }
  /** Adds `by` to the value. The result is the new value, or null if the old or the new value is not a safe integer. */
  | { readonly kind: 'increment'; readonly by: number }
  /** Appends to the value. The result is the value's new length. */
  | { readonly kind: 'append'; readonly value: string }

export type CommandResult = string | number | boolean | null

/** The sequential model of a key: applies a command to a value, and returns the next value and the command's result. */
export function execute(
  value: KeyValue,
  command: KeyCommand,
): { readonly next: KeyValue; readonly result: CommandResult } {
  switch (command.kind) {
    case 'get':
      return { next: value, result: value }
    case 'set':
      return { next: command.value, result: true }
    case 'setIfAbsent':
      return { next: value ?? command.value, result: value === null }
    case 'compareAndSet':
      return { next: value === command.from ? command.to : value, result: value === command.from }
    case 'delete':
      return { next: null, result: value !== null }
    case 'increment': {
      const sum = /^(0|-?[1-9]\d*)$/.test(value ?? '0') ? Number(value) + command.by : Number.NaN
      return Number.isSafeInteger(sum) ? { next: String(sum), result: sum } : { next: value, result: null }
    }
    case 'append': {
      const next = (value ?? '') + command.value
      return { next, result: next.length }
    }
  }
}

/** Whether a command that returned this result left the key unchanged, whatever its value was. */
export function isRead({ kind }: KeyCommand, result: CommandResult | undefined): boolean {
  return kind === 'get' || result === false || (kind === 'increment' && result === null)
}

/** Stands for an unknown value, which is consistent with any result. */
export const anyValue = Symbol('any value')

/**
 * Infers a key's value after a command from the result alone. Returns `anyValue` if the result does not determine it.
 */
export function valueAfter(command: KeyCommand, result: CommandResult | undefined): KeyValue | typeof anyValue {
  switch (command.kind) {
    case 'get':
      return result === undefined ? anyValue : (result as KeyValue)
    case 'set':
      return command.value
    case 'setIfAbsent':
      return result === true ? command.value : anyValue
    case 'compareAndSet':
      return result === true ? command.to : anyValue
    case 'delete':
      return null
    case 'increment':
      return typeof result === 'number' ? String(result) : anyValue
    case 'append':
      return anyValue
  }
}
