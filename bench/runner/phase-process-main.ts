import type { PhaseMessage } from './phase.js'

const tell = (message: PhaseMessage<unknown>): Promise<unknown> => new Promise((sent) => process.send!(message, sent))

try {
  const { phase } = await import(process.argv[2]!)
  for await (const row of phase(JSON.parse(process.argv[3]!))) await tell({ row })
  await tell({ failure: null })
} catch (error) {
  await tell({ failure: String((error as Error).stack ?? error) })
}
process.kill(process.pid, 'SIGKILL')
