// A node of the measured cluster. Its parent asks over the IPC channel for what no client can see.
import { writeFileSync } from 'node:fs'
import { Session } from 'node:inspector/promises'
import { startNode } from '@caskade/server'
import { cpuUsOf } from '../redis/measured-server.js'

const [dataDir, join, name] = process.argv.slice(2) as [string, string, string]
const node = await startNode({
  dataDir,
  respPort: 0,
  httpPort: 0,
  peerPort: 0,
  join: join === '' ? [] : [join],
  machine: name,
})

export interface NodeFacts {
  /** Time of all threads. */
  cpuUs: number
  mainThreadUs: number
  rssBytes: number
  /** Each partition has all its copies, and no change is under way. */
  isSettled: boolean
  framesSent: number
}

let session: Session | undefined
/** Starts a profile, or ends it and writes it to this path. */
async function toggleProfile(path: string): Promise<void> {
  if (session === undefined) {
    session = new Session()
    session.connect()
    await session.post('Profiler.enable')
    await session.post('Profiler.start')
  } else {
    const { profile } = await session.post('Profiler.stop')
    writeFileSync(path, JSON.stringify(profile))
    session.disconnect()
    session = undefined
  }
}

function facts(): NodeFacts {
  const topology = node.partitions?.node.topology
  const { user, system } = process.cpuUsage()
  const isSettled = topology?.rows.every((rows) => rows.length === 1 && rows[0]!.settled && rows[0]!.owners.length >= 3)
  return {
    cpuUs: user + system,
    mainThreadUs: cpuUsOf(`/proc/self/task/${process.pid}`),
    rssBytes: process.memoryUsage.rss(),
    isSettled: isSettled === true && topology!.moves.length === 0,
    framesSent: node.partitions?.node.framesSent ?? 0,
  }
}

process.on('message', async ({ profile }: { profile?: string }) => {
  if (profile !== undefined) await toggleProfile(profile)
  process.send!(facts())
})
process.on('disconnect', () => process.exit())
process.send!({ resp: node.resp.port, http: node.http.port, peers: node.peers!.port })
