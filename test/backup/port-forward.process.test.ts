import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { pipeline } from 'node:stream'
import { expect, onTestFinished, test } from 'vitest'
import { scratch } from './runner.js'
import { caskade, clusterOf } from './served.js'

async function addressOf(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

test('a forwarded Redis port is enough, and a forwarded HTTP port never leads to another database', async () => {
  const target = scratch()('target')
  const [from, to, other] = [await clusterOf(1), await clusterOf(2), await clusterOf(1)]
  await from.db.put('a', 1)
  const redis = await addressOf(
    createServer((socket) => pipeline(socket, connect(from.cluster.port, from.cluster.host), socket, () => {})),
  )
  const flags = ['--once', '--no-encryption', '--jobs', '1', '--url', `caskade://${redis}`]
  expect(await caskade('backup', 'run', target, ...flags)).toMatchObject({ code: 0 })

  // As if another database had the node's port number on this side of the tunnel.
  const tunnel = createHttpServer(async ({ url }, response) => {
    const body = await (await fetch(to.cluster.url + url)).text()
    response.end(body.replace(`"port":${to.cluster.port}`, `"port":${other.cluster.port}`))
  })
  expect(await caskade('restore', target, '--url', `http://${await addressOf(tunnel)}`)).toMatchObject({ code: 0 })
  expect([await to.db.has('a'), await other.db.has('a')]).toEqual([true, false])
})
