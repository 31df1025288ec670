/** Respells what `date`, `git` and databases print as ISO 8601, such as `2027-01-31 9:02:07 UTC` or `… +0100`. */
const respelled = (text: string): string =>
  text
    .trim()
    .replace(/\s+/g, ' ')
    .replace(/ (?=\d:)/, ' 0')
    .replace(/(?<=\.\d{9})\d+|(?<=[+-]\d{4}) \w+$| ?(?:UTC?|GMT) ?(?=[+-])| (?=[+-]|Z$)/gi, '')
    .replace(/ ?(?:UTC?|GMT)$/i, 'Z')

/** Parses an ISO 8601 time with its zone into Unix milliseconds. Returns `undefined` if it is none, or does not exist. */
export function instantOf(text: string): number | undefined {
  const iso = respelled(text)
  // ISO 8601 calls the end of a day 24:00, which `Temporal` does not read.
  const withinDay = iso.replace(/(?<=[T ])24(?=:00(?::00(?:\.0+)?)?[Z+-])/i, '00')
  try {
    return Temporal.Instant.from(withinDay).add({ hours: withinDay === iso ? 0 : 24 }).epochMilliseconds
  } catch {
    return undefined
  }
}

/** Like `instantOf`, but a date alone means midnight, and a time without a zone is in UTC. */
export function looseInstantOf(text: string): { ms: number; hasZone: boolean } | undefined {
  const iso = respelled(text)
  const [, day, time, zone] = /^(\d{4}-\d\d-\d\d)(?:[T ]([\d:.,]+)|(Z))?$/i.exec(iso) ?? []
  const ms = instantOf(day === undefined ? iso : `${day}T${time ?? '00'}Z`)
  return ms === undefined ? undefined : { ms, hasZone: day === undefined || zone !== undefined }
}

/** Returns a sentence to append to the refusal of a time, if a word at its end is the cause. */
export function timeAdvice(text: string): string {
  const [, word] = /:\d\d(?:[.,]\d+)? *([a-z]{2,5})$/i.exec(respelled(text)) ?? []
  if (word === undefined) return ''
  return /^[ap]m$/i.test(word)
    ? `. Write the hour from 00 to 23, without ${word}`
    : `. Zone names such as ${word} are ambiguous: write the offset, as in -06:00`
}
