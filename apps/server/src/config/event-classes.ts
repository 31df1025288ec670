/** The keyspace event classes that the letter `A` stands for. */
const all = 'g$lshzxetd'

export const invalidClasses = "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."

/**
 * Normalises a `notify-keyspace-events` value: expands `A`, and sorts the letters in Redis's order. Returns `undefined`
 * if a letter is unknown.
 */
export function readEventClasses(text: string): string | undefined {
  if (!/^[Ag$lshzxeKEtmdn]*$/.test(text)) return undefined
  const isEnabled = (letter: string) => text.includes(letter) || (all.includes(letter) && text.includes('A'))
  return [...`${all}nKEm`].filter(isEnabled).join('')
}

/** Formats event classes for CONFIG GET, abbreviating the full set to `A`. */
export const formatEventClasses = (classes: string): string => classes.replace(all, 'A')
