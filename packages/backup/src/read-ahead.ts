/** Yields the results of `fetch` in the order of `items`, with up to `count` of them in flight or buffered. */
export async function* readAhead<Item, Result>(
  items: readonly Item[],
  count: number,
  fetch: (item: Item) => Promise<Result>,
): AsyncGenerator<Result, undefined> {
  const pending: Promise<Result>[] = []
  try {
    for (let next = 0; next < items.length || pending.length > 0;) {
      while (next < items.length && pending.length < count) {
        pending.push(fetch(items[next++]!))
        // Prevent an unhandled rejection. The error is thrown when the promise is awaited below.
        pending.at(-1)!.catch(() => {})
      }
      yield await pending.shift()!
    }
  } finally {
    await Promise.allSettled(pending)
  }
}
