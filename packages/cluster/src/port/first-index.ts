/** Binary search: returns the index of the first item for which `goesBefore` is false. */
export function firstIndex<T>(sorted: ArrayLike<T>, goesBefore: (item: T) => boolean): number {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (goesBefore(sorted[middle]!)) low = middle + 1
    else high = middle
  }
  return low
}
