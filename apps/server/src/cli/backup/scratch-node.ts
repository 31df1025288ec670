import { randomBytes } from 'node:crypto'
import type { VerifyOptions } from '@caskade/backup'
import { connect } from '@caskade/client'
import { startNode } from '../../node.js'

/**
 * Starts the temporary node into which `backup verify --restore` restores multi-master buckets. Only this process knows
 * its password.
 */
export const startScratchNode: NonNullable<VerifyOptions['startNode']> = async (dataDir, encryption) => {
  const password = randomBytes(24).toString('hex')
  const ports = { respPort: 0, httpPort: 0, peerPort: 0 }
  const node = await startNode({ dataDir, encryption, password, ...ports, partitions: 16, replicas: 1, drainMs: 0 })
  try {
    const database = await connect(`caskade://:${password}@${node.resp.host}:${node.resp.port}`)
    return { database, close: () => database.close().finally(() => node.close()) }
  } catch (error) {
    await node.close()
    throw error
  }
}
