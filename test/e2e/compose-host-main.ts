import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { Cluster, Redis } from 'ioredis'

// Acts as the host of deploy/compose.yaml: forwards the published ports as Docker does, and runs clients against them.
const [containers, caFile, password]: [{ address: string; ports: string[] }[], string, string] = JSON.parse(
  process.argv[2]!,
)

for (const { address, ports } of containers)
  for (const [host, outer, inner] of ports.map((each) => each.split(':'))) {
    const forwarder = createServer((socket) => pipeline(socket, connect(Number(inner), address), socket, () => {}))
    await once(forwarder.listen(Number(outer), host), 'listening')
  }

const tls = { ca: readFileSync(caFile) }
const seed = { host: '127.0.0.1', port: 9379 }
const sentinels = [seed]
const viaSentinel = new Redis({
  sentinels,
  name: 'mymaster',
  password,
  sentinelPassword: password,
  tls,
  sentinelTLS: tls,
  enableTLSForSentinelMode: true,
  retryStrategy: () => null,
})
const cluster = new Cluster([seed], { redisOptions: { password, tls }, clusterRetryStrategy: () => null })
const keys = Array.from({ length: 30 }, (_, i) => `host:${i}`)
await Promise.all(keys.map((key) => cluster.set(key, 'v')))
const listed = await Promise.all(cluster.nodes('master').map((node) => node.keys('host:*')))
const others = (await viaSentinel.call('SENTINEL', 'SENTINELS', 'mymaster')) as string[][]
const addresses = [
  { host: seed.host, port: viaSentinel.stream.remotePort },
  ...others.map((fields) => ({ host: fields[3], port: Number(fields[5]) })),
]
const ids = await Promise.all(addresses.map((each) => new Redis({ ...each, password, tls }).cluster('MYID')))
console.log(
  JSON.stringify({ read: await viaSentinel.exists(keys), listed: listed.flat().length, sentinels: new Set(ids).size }),
)
process.exit(0)
