import { setTimeout as sleep } from 'node:timers/promises'

const timeoutMs = 90_000

export async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  for (const startMs = performance.now(); !(await holds()); await sleep(5))
    if (performance.now() - startMs > timeoutMs) throw new Error(`it has waited in vain until ${what}`)
}
