import { JsonScanner, type JsonSlice, storedDepthMax } from './json-scanner.js'

const objectOpen = 0x7b

/**
 * Finds the value at a path such as `customer.id`, in the JSON object at `bytes[start, end)`. A dot separates nested
 * fields, or is part of a field's name. If both readings find a value, the longer name wins. Of members with the same
 * name the last counts, as in `JSON.parse`.
 *
 * @throws `JsonSyntaxError` unless the object is JSON, in which `NaN` and `Infinity` may stand for numbers.
 */
export function findField(bytes: Buffer, path: string, start = 0, end: number = bytes.length): JsonSlice | undefined {
  const scanner = new JsonScanner(bytes, start, end)
  scanner.allowsNonFinite = true
  const members = new Map<string, JsonSlice>()
  scanner.object((name) => {
    const slice = scanner.value(storedDepthMax + 2)
    if (name === path || (path.startsWith(name) && path[name.length] === '.')) members.set(name, slice)
  })
  for (const [name, slice] of [...members].sort(([a], [b]) => b.length - a.length)) {
    if (name === path) return slice
    if (bytes[slice.start] !== objectOpen) continue
    const inner = findField(bytes, path.slice(name.length + 1), slice.start, slice.end)
    if (inner !== undefined) return inner
  }
  return undefined
}
