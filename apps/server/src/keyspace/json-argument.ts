/** Converts an index query value typed by a user to JSON. Text that is not valid JSON becomes a JSON string. */
export function asJson(argument: string): string {
  try {
    JSON.parse(argument)
    return argument
  } catch {
    return JSON.stringify(argument)
  }
}
