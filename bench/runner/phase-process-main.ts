import type { PhaseMessage } from './phase.js'

const send = (message: PhaseMessage<unknown>): Promise<unknown> => new Promise((sent) => process.send!(message, sent))

try {
  const { phase } = await import(process.argv[2]!)
  for await (const row of phase(JSON.parse(process.argv[3]!))) await send({ row })
  await send({ failure: null })
} catch (error) {
  await send({ failure: String((error as Error).stack ?? error) })
}
process.kill(process.pid, 'SIGKILL')
