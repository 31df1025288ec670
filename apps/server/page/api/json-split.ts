// Extracts parts of JSON text verbatim. Parsing and serialising them again would lose digits of long numbers.

/** Splits a JSON array into its items, or a JSON object into alternating names and values. */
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

/** Returns the JSON text of an object's member. The object must have no whitespace between its members. */
export const memberJson = (json: string, name: string): string =>
  splitJson(json).find((_, i, parts) => i % 2 === 1 && parts[i - 1] === `"${name}"`)!
