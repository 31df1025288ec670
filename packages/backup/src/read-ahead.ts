/** The results in the order of the items. Up to `count` are under way or wait. */
export async function* readAhead<Item, Result>(
  items: readonly Item[],
  count: number,
  fetch: (item: Item) => Promise<Result>,
): AsyncGenerator<Result, undefined> {
  const pending: Promise<Result>[] = []
  try {
    for (let next = 0; next < items.length || pending.length > 0; ) {
      while (next < items.length && pending.length < count) {
        pending.push(fetch(items[next++]!))
        // It is awaited in its turn.
        pending.at(-1)!.catch(() => {})
      }
      yield await pending.shift()!
    }
  } finally {
    await Promise.allSettled(pending)
  }
}
