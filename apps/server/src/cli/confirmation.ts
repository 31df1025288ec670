import { createInterface } from 'node:readline'
import type { CommandContext } from './command-context.js'

export const canPrompt = ({ input, err }: CommandContext): boolean =>
  err.isTTY === true && 'isTTY' in input && input.isTTY === true

/** Prints the warning and asks on the terminal whether to continue. The default is no. */
export async function isConfirmed({ input, err }: CommandContext, warning: string): Promise<boolean> {
  err.write(`${warning} Continue? [y/N] `)
  const lines = createInterface({ input })
  const { value = '' } = await lines[Symbol.asyncIterator]().next()
  lines.close()
  return /^y(es)?$/i.test(value.trim())
}
