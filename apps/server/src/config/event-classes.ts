/** What `A` stands for. */
const all = 'g$lshzxetd'

export const invalidClasses = "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."

/** The letters of `notify-keyspace-events` in Redis's order, with `A` spelled out. `undefined`: one is unknown. */
export function readEventClasses(text: string): string | undefined {
  if (!/^[Ag$lshzxeKEtmdn]*$/.test(text)) return undefined
  const isEnabled = (letter: string) => text.includes(letter) || (all.includes(letter) && text.includes('A'))
  return [...`${all}nKEm`].filter(isEnabled).join('')
}

/** For CONFIG GET. */
export const formatEventClasses = (classes: string): string => classes.replace(all, 'A')
