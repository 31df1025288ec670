/** Longer names get no suggestion, since the edit distance takes time and names may come from a client. */
const nameLengthMax = 64

/** The Damerau-Levenshtein distance: how many letters to insert, remove, replace or swap with their neighbour. */
function distance(a: string, b: string): number {
  let beforeLast: number[] = []
  let last = Array.from({ length: b.length + 1 }, (_, j) => j)
  for (let i = 1; i <= a.length; i++) {
    const row = [i]
    for (let j = 1; j <= b.length; j++) {
      const replace = last[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1)
      let best = Math.min(last[j]! + 1, row[j - 1]! + 1, replace)
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1])
        best = Math.min(best, beforeLast[j - 2]! + 1)
      row.push(best)
    }
    beforeLast = last
    last = row
  }
  return last[b.length]!
}

/** Returns the known name with the smallest edit distance from `name`, or `undefined` if none is within `editsMax`. */
export function nearestName(
  name: string,
  known: Iterable<string>,
  editsMax: number = Math.max(2, Math.floor(name.length / 3)),
): string | undefined {
  if (name.length > nameLengthMax) return undefined
  let best: string | undefined
  let bestDistance = editsMax + 1
  for (const candidate of known) {
    const found = distance(name.toLowerCase(), candidate.toLowerCase())
    if (found < bestDistance) {
      best = candidate
      bestDistance = found
    }
  }
  return best
}

/** Returns a suffix for a message about an unknown name: `. Did you mean "x"?`, or `otherwise` if no name is similar. */
export function didYouMean(name: string, known: Iterable<string>, otherwise = ''): string {
  const nearest = nearestName(name, known)
  return nearest === undefined ? otherwise : `. Did you mean "${nearest}"?`
}
