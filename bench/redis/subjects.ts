import { freePort } from '@caskade/loadgen/testing'
import { caskadePath, MeasuredServer, nodeFlags } from './measured-server.js'

/** Each starts a server in a directory. */
export const subjects = {
  redis: async (directory: string): Promise<MeasuredServer> => {
    const port = await freePort()
    const durability = ['--appendonly', 'yes', '--appendfsync', 'everysec', '--save', '']
    return MeasuredServer.start(port, 'redis-server', ['--port', String(port), '--dir', directory, ...durability])
  },
  caskade: async (directory: string): Promise<MeasuredServer> => {
    const [resp, http] = [await freePort(), await freePort()]
    const ports = ['--resp-port', String(resp), '--http-port', String(http)]
    return MeasuredServer.start(resp, process.execPath, [
      ...nodeFlags,
      caskadePath,
      'server',
      '--data-dir',
      directory,
      ...ports,
    ])
  },
}
export type Subject = keyof typeof subjects
