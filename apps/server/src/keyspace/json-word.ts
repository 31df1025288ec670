/** A value of a query as people type it, in JSON. A word that is no JSON is a string. */
export function asJson(word: string): string {
  try {
    JSON.parse(word)
    return word
  } catch {
    return JSON.stringify(word)
  }
}
