/**
 * Lets `callers` concurrent loops make `count` calls in all. Returns the most calls that completed between two turns of
 * the event loop.
 */
export async function callsPerTurnMax(
  callers: number,
  count: number,
  call: (index: number) => PromiseLike<unknown>,
): Promise<number> {
  let [begun, inTurn, most] = [0, 0, 0]
  const onTurn = (): void => {
    inTurn = 0
    timer = setImmediate(onTurn)
  }
  let timer = setImmediate(onTurn)
  const loop = async (): Promise<void> => {
    while (begun < count) {
      await call(begun++)
      most = Math.max(most, ++inTurn)
    }
  }
  try {
    await Promise.all(Array.from({ length: callers }, loop))
    return most
  } finally {
    clearImmediate(timer)
  }
}
