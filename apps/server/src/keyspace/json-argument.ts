/** A value of a query as people type it, in JSON. A word that is no JSON is a string. */
export function asJson(argument: string): string {
  try {
    JSON.parse(argument)
    return argument
  } catch {
    return JSON.stringify(argument)
  }
}
