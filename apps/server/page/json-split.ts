// Parts of JSON text as they are stored. Parsed and written again, they would lose digits of long numbers.

/** The items of an array, or the names and values of an object in turn. */
export function splitJson(json: string): string[] {
  const parts: string[] = []
  for (let at = 1, start = 1, depth = 0, isInString = false; at < json.length; at++) {
    const character = json[at]!
    if (character === '\\') at++
    else if (character === '"') isInString = !isInString
    else if (isInString) continue
    else if (depth === 0 && ',:]}'.includes(character)) {
      if (at > start) parts.push(json.slice(start, at))
      start = at + 1
    } else if ('[{'.includes(character)) depth++
    else if (']}'.includes(character)) depth--
  }
  return parts
}

/** For an object without blanks between its members. */
export const memberJson = (json: string, name: string): string =>
  splitJson(json).find((_, i, parts) => i % 2 === 1 && parts[i - 1] === `"${name}"`)!
